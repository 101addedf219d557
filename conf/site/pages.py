#!/usr/bin/env python3
"""Prepares the README and the manual for Zensical: pages.py FOLDER [SOURCE_URL]

The navigation comes from the manual's index. A link to any other file of the repository leads below SOURCE_URL, or becomes that file's path."""
import json
import os
import re
import shutil
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
INDEX = "broker/docs/README.md"
FOLDERS = ("broker/docs", "client/docs")
OTHER_PAGES = ("README.md", "conf/mirrormaker/README.md", "conf/packages/INSTALL.md")
LINK = re.compile(r"(?<!RULE:)\[([^][]+)\]\(([\w./-]+)(#[^)]*)?\)")


def target(page: str, link: re.Match[str]) -> str:
    return os.path.normpath(os.path.join(os.path.dirname(page), link[2]))


def navigation() -> list[dict[str, Any]]:
    sections: list[dict[str, Any]] = [{"Home": "README.md"}, {"Contents": INDEX}]
    for section in (ROOT / INDEX).read_text(encoding="utf-8").split("\n## ")[1:]:
        sections.append({section.splitlines()[0]: [{link[1]: target(INDEX, link)} for link in LINK.finditer(section)]})
    return sections


def with_source_links(page: str, text: str, source_url: str) -> str:
    def replace(link: re.Match[str]) -> str:
        path = target(page, link)
        if path in OTHER_PAGES or path.startswith(FOLDERS):
            return link[0]
        return f"[{link[1]}]({source_url}/{path}{link[3] or ''})" if source_url else f"{link[1]} (`{path}` in the source tree)"

    return LINK.sub(replace, text)


def with_wide_lists(text: str) -> str:
    """Zensical wants the contents of a list item indented by four spaces, and a blank line between a further paragraph and the next item."""
    lines, padding, in_code, has_paragraphs = [], "", False, False
    for line in text.splitlines():
        if not line:
            has_paragraphs = True
        elif not in_code and not line.startswith(" "):
            marker = re.match(r"- |\d+\. ", line)
            if marker and padding and has_paragraphs:
                lines.append("")
            padding, has_paragraphs = " " * (4 - marker.end()) if marker else "", False
        in_code ^= line.lstrip().startswith("```")
        lines.append(padding + line if line.startswith(" ") else line)
    return "\n".join(lines) + "\n"


def main(folder: Path, source_url: str = "") -> None:
    pages = folder / "docs"
    shutil.rmtree(pages, ignore_errors=True)
    for name in FOLDERS:
        shutil.copytree(ROOT / name, pages / name)
    for name in OTHER_PAGES:
        (pages / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, pages / name)
    for path in pages.rglob("*.md"):
        text = re.sub(r"(?m)^ *<!--.*-->\n", "", path.read_text(encoding="utf-8"))
        path.write_text(with_wide_lists(with_source_links(str(path.relative_to(pages)), text, source_url)), encoding="utf-8")
    settings = {"INHERIT": str(HERE / "mkdocs.yml"), "site_dir": "html", "nav": navigation()}
    (folder / "mkdocs.yml").write_text(json.dumps(settings, indent=2), encoding="utf-8")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(Path(sys.argv[1]), *sys.argv[2:])
