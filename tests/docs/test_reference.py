"""The reference pages agree with the code."""

from __future__ import annotations

import re
import runpy

import pytest

import dgorl
from tests.docs.pages import ROOT

REFERENCE = ROOT / "docs" / "reference"


@pytest.mark.parametrize("name", ["commands.md", "configuration.md"])
def test_generated_page_is_current(name: str) -> None:
    generate = runpy.run_path(str(ROOT / "docs" / "tools" / "reference.py"))["PAGES"][name]
    assert (REFERENCE / name).read_text("utf-8") == generate(), "run: python docs/tools/reference.py"


def test_python_reference_lists_exactly_the_public_names() -> None:
    first_cells = re.findall(r"^\| (`[^|]+)", (REFERENCE / "python-api.md").read_text("utf-8"), re.MULTILINE)
    listed = [name for cell in first_cells for name in re.findall(r"`(\w+)", cell)]
    assert set(listed) == {*dgorl.__all__, "open"}
