"""Downloads public recordings, and converts them to logs and to range errors. Run ``make data``."""

from platformdirs import user_cache_path

FOLDER = user_cache_path("dgorl-benchmark")
"""The default folder. It is outside the repository, because the recordings have their own licenses."""
PLATFORMS_FOLDER, RADIOS_FOLDER = "platforms", "radios"
"""The subfolders with the log folders PLATFORM/RUN, and with the range errors RADIO/LINK.csv."""
TEAMS_FOLDER = "teams"
"""The subfolder with the log folders TEAM/RUN of whole teams."""
