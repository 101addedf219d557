#!/usr/bin/env python3
"""Checks that no two source files define a static function of the same name. Tests and examples are not checked.

Two functions of one name usually do the same, and should then be one function that both files use. Otherwise the name says too little:
`respond` says nothing in a profile or a backtrace, and `break respond` would stop in several places."""
import collections
import pathlib
import re
import sys

STATIC = re.compile(r"^static\s[^;={}()]*?\b(\w+) ?\(", re.M)
ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
FOLDERS = ("broker", "client", "common", "protocol")


def main() -> int:
    found: dict[str, list[str]] = collections.defaultdict(list)
    for path in sorted(path for folder in FOLDERS for path in (ROOT / folder).rglob("*.c") if path.parent.name != "examples"):
        for name in set(STATIC.findall(path.read_text(encoding="utf-8"))):
            found[name].append(str(path.relative_to(ROOT)))
    shared = {name: paths for name, paths in found.items() if len(paths) > 1}
    for name, paths in sorted(shared.items()):
        print("static function %s is defined in more than one file: %s" % (name, ", ".join(paths)))
    if shared:
        print("If the functions do the same, keep one and share it; common/README.md lists the helpers that exist already.\n"
              "Only if they do different things, add a noun to the names, as in fetch_respond.")
    return 1 if shared else 0


if __name__ == "__main__":
    sys.exit(main())
