"""The error with which a launch is refused."""


class BringupError(RuntimeError):
    """A launch argument, a file that it names, or the installed Nav2 cannot be used."""
