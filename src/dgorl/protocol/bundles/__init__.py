"""The numbered, signed bundles in which robots exchange measurements.

``bundle`` defines a bundle, and ``bundler`` packs a robot's own measurements into bundles. ``wire`` encodes them, and
``envelope`` and ``keys`` sign and verify them. ``docs/method/live-protocol.md`` describes the format.
"""
