#!/usr/bin/env python3
"""Finds circles: modules that need each other, so that none can be read, changed or tested alone.

A module is a header with the .c files that define what it declares; whatever includes an X_internal.h belongs to X.
A module needs another one when it includes its header, or calls it through an index (see below).

Reads the sources as clang-format lays them out: what begins in the first column is at file scope.
"""
import re
import sys
from collections import Counter, defaultdict
from pathlib import Path

FOLDERS = ("common", "protocol", "broker", "client")

# Headers that list what many modules offer: each function belongs to the module that defines it.
INDEXES = {"broker/request/handlers.h", "client/cli/core/cli.h", "client/include/penstock/penstock.h"}

# Modules in several headers: a part works on the struct of the whole, which calls the part.
PARTS = {
    "broker/api/api_versions.c": "broker/api/dispatch.h",  # the table that dispatches is also the answer
    "broker/api/data/produce_outcome.h": "broker/api/data/produce.h",
    "broker/api/data/produce_round.h": "broker/api/data/produce.h",
    "broker/api/data/produce_txn.h": "broker/api/data/produce.h",
    "broker/request/session.h": "broker/request/call.h",
    "broker/log/files/listing.h": "broker/log/files/segment.h",
    "broker/metadata/image/image_entries.h": "broker/metadata/image/image.h",
    "broker/metadata/local.h": "broker/metadata/metadata.h",
    "broker/metadata/quorum.h": "broker/metadata/metadata.h",
    "client/cli/core/cli_read.c": "client/cli/core/cli.c",
    "client/cli/core/cli_settings.c": "client/cli/core/cli.c",
    "client/cli/core/connect.c": "client/cli/core/cli.c",
    "client/consumer/cursor.h": "client/consumer/consumer.h",
    "client/consumer/group_client.h": "client/consumer/consumer.h",
    "client/producer/transaction.h": "client/producer/producer.h",
}

INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
COMMENT = re.compile(r"/\*.*?\*/", re.S)
FUNCTION = re.compile(r"^(?!static|typedef)[a-z_A-Z][^;{}()=#]*?\b(\w+)\([^;{}]*?\)[^;{}()]*?(;|\n\{)", re.M)
VARIABLE = re.compile(r"^(?!static|typedef)(extern )?[a-z_A-Z][\w *]*?\b(\w+)(?:\[[^]]*\])*(?: =|;)", re.M)

Needs = dict[str, dict[str, set[str]]]  # module -> module it needs -> the places that say so


def read_sources(root: Path) -> dict[str, str]:
    paths = (path for folder in FOLDERS for path in (root / folder).rglob("*.[ch]"))
    return {str(path.relative_to(root)): COMMENT.sub("", path.read_text()) for path in sorted(paths)}


def names_at_file_scope(text: str, defined: bool) -> set[str]:
    """The functions and variables that a source defines, or that a header declares."""
    functions = {m[1] for m in FUNCTION.finditer(text) if (m[2] != ";") == defined}
    return functions | {m[2] for m in VARIABLE.finditer(text) if (m[1] is None) == defined}


class Modules:
    """Which file belongs to which module; a module goes by the name of one of its files."""

    def __init__(self, sources: dict[str, str]) -> None:
        self.sources = sources
        self.includes = {file: [header for header in INCLUDE.findall(text) if header in sources] for file, text in sources.items()}
        self.declared_in = {name: file for file, text in sources.items() if file.endswith(".h")
                            for name in names_at_file_scope(text, defined=False)}
        self.defined_in: dict[str, str] = {}
        self._joined_to = {file: file for file in sources}
        for file, text in sources.items():
            if file.endswith(".c"):
                self._join_with_header(file, names_at_file_scope(text, defined=True) & self.declared_in.keys())
            for header in self.includes[file]:
                if header.endswith("_internal.h"):
                    self._join(file, header)
                    self._join(header, header.replace("_internal.h", ".h"))
        for part, whole in PARTS.items():
            self._join(part, whole)

    def _join_with_header(self, file: str, defines: set[str]) -> None:
        """The header of the same name, else the one of which the file defines most."""
        headers = Counter(self.declared_in[name] for name in sorted(defines) if self.declared_in[name] not in INDEXES)
        same_name = file[:-2] + ".h"
        if headers:
            self._join(file, same_name if same_name in headers else headers.most_common(1)[0][0])
        self.defined_in.update(dict.fromkeys(defines, file))

    def _join(self, one: str, other: str) -> None:
        self._joined_to[self.of(one)] = self.of(other)

    def of(self, file: str) -> str:
        while self._joined_to[file] != file:
            file = self._joined_to[file]
        return file

    def needs(self) -> Needs:
        ret: Needs = defaultdict(lambda: defaultdict(set))
        for file, headers in self.includes.items():
            words = set(re.findall(r"\w+", self.sources[file])) if INDEXES & set(headers) else set()
            for header in headers:
                if header not in INDEXES:
                    ret[self.of(file)][self.of(header)].add(f"{file} includes {header}")
            for name in words & self.defined_in.keys():
                if self.declared_in[name] in INDEXES:
                    ret[self.of(file)][self.of(self.defined_in[name])].add(f"{file} calls {name} of {self.defined_in[name]}")
        return ret


def reachable(needs: Needs, start: str) -> set[str]:
    seen: set[str] = set()
    ahead = [start]
    while ahead:
        for module in needs.get(ahead.pop(), {}).keys() - seen:
            seen.add(module)
            ahead.append(module)
    return seen


def circles(needs: Needs) -> set[frozenset[str]]:
    """Sets of modules each of which needs all others of its set, directly or not."""
    reached = {module: reachable(needs, module) for module in needs}
    sets = {frozenset(other for other in reached[module] if module in reached.get(other, ())) for module in needs}
    return {circle for circle in sets if len(circle) > 1}


def main() -> int:
    needs = Modules(read_sources(Path(__file__).parents[2])).needs()
    found = sorted(map(sorted, circles(needs)))
    for circle in found:
        print(f"a circle of {len(circle)} modules (see tests/lint/modules.py):")
        for place in sorted(place for module in circle for other in circle if other != module for place in needs[module].get(other, ())):
            print("   ", place)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
