"""The measurements behind the pages of results. Run them with ``make results``; ``results`` is the entry point."""

import os

os.environ["DGORL_STRICT"] = "1"  # An internal error of the estimator must not pass for a poor result.
