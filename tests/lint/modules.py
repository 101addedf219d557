#!/usr/bin/env python3
"""Finds dependency cycles between modules. A module in a cycle cannot be read, changed or tested separately.

A module is a header and the .c files that define its declarations. A file that includes X_internal.h belongs to module X.
A module depends on another if it includes that module's header, or calls it through an index header (see INDEXES).

The parser relies on clang-format's layout: a line that starts in the first column is at file scope.
"""
import re
import sys
from collections import Counter, defaultdict
from pathlib import Path

FOLDERS = ("common", "protocol", "broker", "client")

# Index headers declare the functions of many modules. Each function belongs to the module that defines it.
INDEXES = {"protocol/decode/base/schema.h", "broker/core/request/handlers.h", "client/cli/core/cli.h", "client/cli/core/offline.h",
           "client/cli/kafka/tools.h",
           *(f"client/include/penstock/{name}.h" for name in ("penstock", "admin", "client", "consumer", "errors", "producer", "share"))}

# Modules that span several headers, as part: whole. The part works on the whole's struct, and the whole calls the part.
PARTS = {
    "protocol/message_decoding.h": "protocol/message.h",
    "protocol/message_encoding.h": "protocol/message.h",
    "protocol/message_field.h": "protocol/message.h",
    "protocol/record_fields.h": "protocol/record_batch.h",
    "broker/core/api/api_versions.c": "broker/core/api/dispatch.h",  # the ApiVersions response is built from the dispatch table
    "broker/core/api/data/produce_outcome.h": "broker/core/api/data/produce.h",
    "broker/core/api/data/produce_burst.h": "broker/core/api/data/produce.h",
    "broker/core/api/data/produce_txn.h": "broker/core/api/data/produce.h",
    "broker/core/request/session.h": "broker/core/request/call.h",
    "broker/core/log/files/active_index.h": "broker/core/log/files/segment.h",
    "broker/core/log/files/listing.h": "broker/core/log/files/segment.h",
    "broker/core/log/log_state.h": "broker/core/log/log.h",
    "broker/core/metadata/image/image_entries.h": "broker/core/metadata/image/image.h",
    "broker/core/metadata/local.h": "broker/core/metadata/metadata.h",
    "broker/core/metadata/quorum.h": "broker/core/metadata/metadata.h",
    "broker/core/partition/partition_restart.h": "broker/core/partition/partition.h",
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

Needs = dict[str, dict[str, set[str]]]  # module -> dependency -> the includes and calls that cause it


def read_sources(root: Path) -> dict[str, str]:
    paths = (path for folder in FOLDERS for path in (root / folder).rglob("*.[ch]"))
    return {str(path.relative_to(root)): COMMENT.sub("", path.read_text()) for path in sorted(paths)}


def names_at_file_scope(text: str, defined: bool) -> set[str]:
    """Returns the functions and variables that a source file defines (defined=True) or that a header declares."""
    functions = {m[1] for m in FUNCTION.finditer(text) if (m[2] != ";") == defined}
    return functions | {m[2] for m in VARIABLE.finditer(text) if (m[1] is None) == defined}


class Modules:
    """Maps files to modules. A module is named after one of its files."""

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
        """Joins a source file to the header of the same name, or else to the header that declares most of its definitions."""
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


def cycles(needs: Needs) -> set[frozenset[str]]:
    """Returns the sets of modules in which each module depends on all the others, directly or indirectly."""
    reached = {module: reachable(needs, module) for module in needs}
    sets = {frozenset(other for other in reached[module] if module in reached.get(other, ())) for module in needs}
    return {cycle for cycle in sets if len(cycle) > 1}


def main() -> int:
    needs = Modules(read_sources(Path(__file__).parents[2])).needs()
    found = sorted(map(sorted, cycles(needs)))
    for cycle in found:
        print(f"a cycle of {len(cycle)} modules (see tests/lint/modules.py):")
        for place in sorted(place for module in cycle for other in cycle if other != module for place in needs[module].get(other, ())):
            print("   ", place)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
