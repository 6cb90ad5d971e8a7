"""Provides the features of Python 3.11 that Python 3.10 lacks, with the same behavior in both."""

from __future__ import annotations

import sys

__all__ = ["StrEnum", "parse_iso_datetime", "parse_iso_time"]

if sys.version_info >= (3, 11):
    from datetime import datetime, time
    from enum import StrEnum

    parse_iso_datetime = datetime.fromisoformat
    parse_iso_time = time.fromisoformat
else:
    # The parsers of Python 3.10 reject most of ISO 8601, such as `Z` and fractions of two digits.
    from backports.datetime_fromisoformat import datetime_fromisoformat as parse_iso_datetime
    from backports.datetime_fromisoformat import time_fromisoformat as parse_iso_time
    from backports.strenum import StrEnum
