"""Reads the Markdown pages of the manual and their code blocks. tests/README.md describes the convention, and reader.py runs the blocks."""
import glob, os, re
from typing import NamedTuple

from tests import ROOT
from tests.harness.penstock import BUILD

PROGRAMS = os.path.abspath(BUILD)
INDEX = "broker/docs/README.md"
FENCE = re.compile(r"^(?P<indent> *)```(?P<language>\w*)\n(?P<text>.*?)^(?P=indent)```$", re.M | re.S)
NOTE = re.compile(r"^ *<!-- (?P<note>tested by|not run|fails|file|with|output)(?:: (?P<value>[^\n]+))? -->$", re.M)


class Block(NamedTuple):
    where: str  # PAGE:LINE
    language: str
    text: str
    notes: dict[str, str]


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as f:
        return f.read()


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, 0o600)


def prose(page):
    return FENCE.sub("", read(page))


def indexed_pages():
    """Returns the README, the index, and then the pages in the order in which the index lists them."""
    lists = "\n".join(line for line in read(INDEX).splitlines() if line.startswith("- "))
    linked = [os.path.normpath(os.path.join(os.path.dirname(INDEX), link)) for link in re.findall(r"\]\(([^)#]+\.md)", lists)]
    return list(dict.fromkeys(["README.md", INDEX, *linked]))


def pages():
    """Returns all pages of the manual in a reader's order. A page that the index lacks comes last."""
    existing = ["README.md", *sorted(glob.glob("*/docs/**/*.md", root_dir=ROOT, recursive=True))]
    return list(dict.fromkeys([page for page in indexed_pages() if page in existing] + existing))


def blocks(page):
    """Yields the code blocks of a page, each with the comments that precede it."""
    text, notes = read(page), {}
    for found in re.finditer(NOTE.pattern + "|" + FENCE.pattern, text, re.M | re.S):
        where = "%s:%d" % (page, text.count("\n", 0, found.start()) + 1)
        if found["note"]:
            assert re.match(r"\n *(<!--|```)", text[found.end():]), where + ": this comment must directly precede a code block"
            notes[found["note"]] = found["value"] or ""
        else:
            assert found["language"], where + ": the code block must name its language"
            yield Block(where, found["language"], re.sub("(?m)^" + found["indent"], "", found["text"]), notes)
            notes = {}


def check_output(where, expected, printed):
    """Checks an excerpt of what a cluster or Apache Kafka has printed: each expected line must occur, and `...` matches anything."""
    for line in expected.splitlines():
        pattern = ".*".join(re.escape(part.strip()) for part in " ".join(line.split()).split("..."))
        assert re.search(pattern, re.sub(r"[ \t]+", " ", printed)), "%s: the output lacks %r:\n%s" % (where, line, printed)
