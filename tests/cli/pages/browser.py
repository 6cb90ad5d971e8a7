"""Open pages in Chromium, and fail the test on any console error or warning."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

DESKTOP, PHONE = (1440, 900), (390, 844)
TIMEOUT_MS = 600_000
"""Only a page that hangs reaches this. A page needs seconds of CPU time, and gets a small share of a busy machine."""


@contextmanager
def chromium() -> Iterator[Browser]:
    """Start Chromium. If it is not installed, skip the test, except in CI."""
    path = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
    if path is None and not os.environ.get("DGORL_CHROMIUM_NEEDED"):
        pytest.skip("Chromium is not installed (Debian: apt-get install chromium)")
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=["--no-sandbox"])
        yield browser
        browser.close()


@contextmanager
def opened(
    browser: Browser, address: str, size: tuple[int, int] = DESKTOP, scheme: str = "light", *, offline: bool = True
) -> Iterator[Page]:
    """Open a page. On exit, raise AssertionError if it logged any error or warning."""
    phone = size == PHONE
    context = browser.new_context(
        viewport={"width": size[0], "height": size[1]},
        color_scheme=scheme,  # type: ignore[arg-type]
        has_touch=phone,
        is_mobile=phone,
        offline=offline,
    )
    problems: list[str] = []
    page = context.new_page()
    page.set_default_timeout(TIMEOUT_MS)
    page.on("console", lambda message: problems.append(message.text) if message.type in ("error", "warning") else None)
    page.on("pageerror", lambda error: problems.append(str(error)))
    with context:
        page.goto(address)
        yield page
    assert not problems
