"""Serve the live page from a background thread. The page is read-only and protected by a token in its URL."""

import asyncio
import hmac
import json
import logging
import secrets
import socket
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import contextmanager
from dataclasses import asdict
from threading import Thread
from typing import TYPE_CHECKING, Any

from dgorl.errors import DgorlError, MissingExtraError, pip_install
from dgorl.tools.plotting.page.html import inline_assets
from dgorl.tools.plotting.page.site_map import SiteMap

if TYPE_CHECKING:
    from bokeh.server.server import Server

POLL_INTERVAL_MS = 350
"""Interval at which each browser session checks for a new snapshot."""
SESSION_LIFETIME_MS = 5000
"""Time after which the session of a closed tab is discarded."""
SHUTDOWN_TIMEOUT_S = 5.0
"""Time to wait for the server thread to stop."""
LOOPBACK = "127.0.0.1"
WILDCARD_HOSTS = "0.0.0.0", "::", ""
"""Addresses that listen on all interfaces. For these, the URL contains the machine's host name."""


class LivePage:
    """A live page at ``url``. Only requests that carry the token in this URL are answered."""

    def __init__(self, site_map: SiteMap | None = None) -> None:
        self.url = ""
        self._site_map = json.dumps(site_map and asdict(site_map))
        self._token = secrets.token_urlsafe(16)
        self._number, self._text = 0, ""
        self.watched = 0
        """Number of open browser sessions."""

    def show(self, snapshot: Mapping[str, Any]) -> None:
        """Replace the data that the page displays. Open browsers receive it within ``POLL_INTERVAL_MS``."""
        self._text = json.dumps(snapshot, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        self._number += 1

    async def serve(self, host: str, port: int, started: Future[Callable[[], None]]) -> None:
        """Run the server. Once it listens, ``started`` receives a function that stops it."""
        from bokeh.server.server import Server

        end, loop = asyncio.Event(), asyncio.get_running_loop()
        try:
            _check_address(host, port)
            server = Server(
                self._open,
                address=host,
                port=port,
                allow_websocket_origin=None if host == LOOPBACK else ["*"],  # Sessions are signed.
                auth_provider=_auth(self._token),
                secret_key=secrets.token_bytes(32),
                sign_sessions=True,
                check_unused_sessions_milliseconds=SESSION_LIFETIME_MS,
                unused_session_lifetime_milliseconds=SESSION_LIFETIME_MS,
            )
        except (OSError, ValueError) as error:  # A malformed host name raises ValueError.
            cause = getattr(error, "strerror", None) or error
            message = f"{host}:{port}: the live page cannot be served there: {cause}. Choose another address or port."
            started.set_exception(DgorlError(message))
            return
        server.start()
        self.url = _url(server, host, self._token)
        started.set_result(lambda: _set_from_other_thread(loop, end))
        await end.wait()
        server.stop()

    def _open(self, document: Any) -> None:  # Bokeh evaluates this annotation, and is imported late.
        """Set up a new browser session, with a one-row data source that carries the latest snapshot."""
        from bokeh.models import ColumnDataSource
        from jinja2 import Environment

        feed = ColumnDataSource(data={"snapshot": [self._text]}, name="feed")
        document.add_root(feed)
        document.title = "DGORL live"
        document.template = Environment(autoescape=False).from_string(inline_assets("live.html"))
        document.template_variables["site_map"] = self._site_map
        seen = [self._number]

        def poll() -> None:
            if seen[0] != self._number:
                seen[0] = self._number
                feed.data = {"snapshot": [self._text]}

        self.watched += 1
        document.on_session_destroyed(self._closed)
        document.add_periodic_callback(poll, POLL_INTERVAL_MS)

    def _closed(self, _: object) -> None:
        self.watched -= 1


@contextmanager
def served(host: str = LOOPBACK, port: int = 0, site_map: SiteMap | None = None) -> Iterator[LivePage]:
    """Serve a live page for the duration of the ``with`` block. Port 0 selects any free port.

    Raises MissingExtraError if Bokeh is not installed, and DgorlError if the address cannot be used.
    """
    try:
        import bokeh.server.server  # noqa: F401
    except ImportError as error:
        raise MissingExtraError(f"the live page needs Bokeh: {pip_install('bokeh')}") from error
    for name in ("bokeh", "tornado"):  # Keep request logs out of the terminal.
        logging.getLogger(name).setLevel(logging.CRITICAL)
    page, started = LivePage(site_map), Future[Callable[[], None]]()

    def run() -> None:
        try:
            asyncio.run(page.serve(host, port, started))
        except Exception as error:
            if started.done():
                raise
            started.set_exception(error)

    thread = Thread(target=run, daemon=True, name="live page")
    thread.start()
    end = started.result()
    try:
        yield page
    finally:
        end()
        thread.join(SHUTDOWN_TIMEOUT_S)


def _check_address(host: str, port: int) -> None:
    """Raise OSError if the address cannot be bound. Bokeh would leak a socket in that case."""
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((host, port))


def _set_from_other_thread(loop: asyncio.AbstractEventLoop, event: asyncio.Event) -> None:
    """Set an event that belongs to the event loop of another thread."""
    loop.call_soon_threadsafe(event.set)


def _url(server: Server, host: str, token: str) -> str:
    if host in WILDCARD_HOSTS:
        host = socket.gethostname()
    name = "localhost" if host == LOOPBACK else f"[{host}]" if ":" in host else host
    return f"http://{name}:{server.port}/?token={token}"


def _auth(token: str) -> Any:
    """Return a Bokeh authentication provider that refuses HTTP requests without the token.

    WebSocket requests need no token, because Bokeh checks the signed session that the page received.
    """
    from bokeh.server.auth_provider import AuthProvider
    from tornado.web import HTTPError, RequestHandler
    from tornado.websocket import WebSocketHandler

    def user(handler: RequestHandler) -> str:
        supplied = handler.get_query_argument("token", "")
        if isinstance(handler, WebSocketHandler) or hmac.compare_digest(supplied.encode(), token.encode()):
            return "watcher"
        raise HTTPError(403)

    class Token(AuthProvider):
        """Token authentication in the form that Bokeh expects."""

        @property
        def get_user(self) -> Any:
            """Return the function that authenticates a request."""
            return user

        @property
        def login_url(self) -> str:
            """Return a placeholder. Bokeh requires a login URL, but requests without the token are refused."""
            return "/"

    return Token()
