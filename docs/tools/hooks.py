"""MkDocs hooks that add files from outside docs/ and the generated references to the site, and render formulas.

Pages must also be readable in the repository, so their links are relative file paths. Linked files outside docs/ are
published below project/, and README.md becomes the home page.
"""

import html
import posixpath
import re
import runpy
from pathlib import Path
from typing import Any

from latex2mathml.converter import convert
from mkdocs.structure.files import File, Files

ROOT = Path(__file__).parents[2]
PAGES = ("ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "benchmarks/README.md", "benchmarks/RESULTS.md")
REFERENCE = runpy.run_path(str(ROOT / "docs/tools/reference.py"))
LINK = re.compile(r"(\]\()([^)\s#]+)((?:#[^)]*)?\))")
FORMULA = re.compile(r'<div class="arithmatex">\\\[(.*?)\\\]</div>', re.DOTALL)
TAG = re.compile(r"\\tag\{(.+?)\}")


def on_files(files: Files, config: Any) -> Files:
    """Add the pages outside docs/, every file outside docs/ that a page links to, and the generated pages."""
    files.append(File.generated(config, "index.md", abs_src_path=str(ROOT / "README.md")))
    pages = ["README.md", *PAGES, *(source(file.src_uri) for file in files.documentation_pages())]
    linked = {name for page in pages for name in targets(page) if not name.startswith("docs/") and name != "README.md"}
    for name in sorted({*PAGES, *linked}):
        if (ROOT / name).is_file():
            files.append(File.generated(config, f"project/{name}", abs_src_path=str(ROOT / name)))
    for uri, generate in REFERENCE["PAGES"].items():
        files.append(File.generated(config, uri, content=generate()))
    return files


def targets(page: str) -> list[str]:
    """Return the repository paths of the files that a page links to."""
    found = LINK.findall((ROOT / page).read_text(encoding="utf-8"))
    return [
        posixpath.normpath(posixpath.join(posixpath.dirname(page), target))
        for _, target, _ in found
        if ":" not in target
    ]


def source(uri: str) -> str:
    """Return the repository path of a page of the site."""
    if uri == "index.md":
        return "README.md"
    return uri.removeprefix("project/") if uri.startswith("project/") else f"docs/{uri}"


def address(name: str) -> str:
    """Return the site path of a file in the repository."""
    if name == "README.md":
        return "index.md"
    return name.removeprefix("docs/") if name.startswith("docs/") else f"project/{name}"


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Rewrite links between repository files as links between site pages, and append the tables of settings."""
    here = page.file.src_uri

    def rewrite_link(match: re.Match[str]) -> str:
        target = match[2]
        if ":" in target:
            return match[0]
        name = posixpath.normpath(posixpath.join(posixpath.dirname(source(here)), target))
        return match[1] + posixpath.relpath(address(name), posixpath.dirname(here) or ".") + match[3]

    if here == "reference/configuration.md":
        markdown += "\n" + REFERENCE["settings_section"]()
    return LINK.sub(rewrite_link, markdown)


def on_page_content(content: str, **_: Any) -> str:
    """Convert display formulas to MathML, which browsers render without a script, and keep their numbers."""

    def render_formula(match: re.Match[str]) -> str:
        formula = html.unescape(match[1])
        number = TAG.search(formula)
        math = convert(TAG.sub("", formula).strip(), display="block")
        tag = f'<span class="number" id="eq-{number[1]}">({number[1]})</span>' if number else ""
        return f'<div class="formula">{math}{tag}</div>'

    return FORMULA.sub(render_formula, content)
