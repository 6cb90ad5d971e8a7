"""Fuzz tests of the message decoders, the bag readers and the journal reader."""
