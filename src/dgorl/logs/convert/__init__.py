"""Writes logs in other formats. ``targets`` lists the formats, and ``parts`` handles data that a format cannot hold."""
