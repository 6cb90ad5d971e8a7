"""Console output for the commands. Text is printed literally, with control characters escaped."""

from contextlib import AbstractContextManager, nullcontext

from rich.console import Console
from rich.live import Live
from rich.text import Text

from dgorl.io.text import counted, printable


def terminal(*, stderr: bool = False, width: int | None = None) -> Console:
    """Return a console for stdout or stderr. Markup and emoji codes are off, because names may contain them."""
    return Console(stderr=stderr, width=width, highlight=False, markup=False, emoji=False)


def show_activity(activity: str, console: Console) -> AbstractContextManager[object]:
    """Return a context that shows a temporary status line during a slow step, if the console is a terminal."""
    if not console.is_terminal:
        return nullcontext()
    return Live(
        plain_text(f"{activity} …"),
        console=console,
        transient=True,
        auto_refresh=False,  # A refresh thread would distort the CPU time that is measured meanwhile.
        redirect_stdout=False,
        redirect_stderr=False,
    )


def plain_text(text: str, style: str = "") -> Text:
    """Return untrusted text in a form that is safe to print: control characters are escaped and markup is ignored."""
    return Text(printable(text), style=style)


def print_line(console: Console, text: str) -> None:
    """Print untrusted text as one line. It is not wrapped, so that paths in it can be copied."""
    console.print(plain_text(text), soft_wrap=True)


def describe_team(robots: int, tags: int) -> str:
    """Return the size of a team in words."""
    return counted(robots, "robot") + (f" and {counted(tags, 'tag')}" if tags else "")
