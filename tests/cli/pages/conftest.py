"""All page tests share one browser."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from tests.cli.pages.browser import chromium

if TYPE_CHECKING:
    from playwright.sync_api import Browser


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    with chromium() as started:
        yield started
