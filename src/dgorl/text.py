"""The pickles of releases up to 0.3.0 restore their read-only mappings through this path."""

from dgorl.io.text import read_only

__all__ = ["read_only"]
