"""Reports a numerical failure of the estimator as a configuration error if extreme priors explain it."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

import numpy as np

from dgorl.configuration import Priors
from dgorl.errors import ConfigurationError, DgorlError

NARROW_FACTOR, WIDE_FACTOR = 1e-6, 20.0
"""A prior is extreme beyond these multiples of its listed default. The wide one is a speed error of 100 %."""


@contextmanager
def explain_divergence(priors: Priors) -> Iterator[None]:
    """Turn a numerical error into a ConfigurationError that names the extreme priors, if there are any.

    Such priors cannot be refused in advance, because they work if the log determines their parameters.
    """
    extreme = [
        f"`priors.{name}` is {sigma:g}"
        for name, sigma in vars(priors).items()
        if getattr(Priors, name) and not NARROW_FACTOR < sigma / getattr(Priors, name) < WIDE_FACTOR
    ]
    try:
        with np.errstate(all="ignore") if extreme else nullcontext():
            yield
    except (ArithmeticError, ValueError, np.linalg.LinAlgError) as error:
        if not extreme or isinstance(error, DgorlError):
            raise
        raise ConfigurationError(
            f"the estimate diverges on these data with extreme priors: {', '.join(extreme)}; "
            "leave them out, or give values near the defaults that `dgorl config` prints"
        ) from error
