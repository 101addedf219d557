#!/usr/bin/env python3
"""Checks the layers of the source tree.

A folder may include only its own headers and those of folders above it in LAYERS. The check also fails for a folder that
LAYERS does not list, for a folder with too many modules, for a folder of tests/unit that mirrors no source folder,
and for a file outside LOG_OWNERS that takes a log.
broker/README.md repeats the list as a table, which `layers.py --table` prints.
"""
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MODULES_MAX = 25

LAYERS = {
    "common": "bytes, strings, containers, checksums",
    "common/codec": "compression",
    "common/meter": "rates, durations, histograms",
    "common/text": "text formats: JSON, properties, regular expressions, Prometheus",
    "common/os": "the operating system: clock, files, sockets, threads, logging",
    "common/auth": "TLS, key stores, JAAS, SCRAM",
    "common/http": "an HTTP client, for OAuth tokens and keys",
    "protocol": "Kafka's messages and record batches; how lag, offset resets and health are computed",
    "protocol/ops/scheduled": "the headers of scheduled records; how they are listed and changed",
    "protocol/link": "connections to brokers, for the library and the daemon",
    "protocol/ops/redrive": "sends dead letters back, for the command line and the JSON API",
    "protocol/ops/apply": "topics, ACLs and quotas as a file, for the command line and the daemon",
    "broker/core/net": "sockets, event loops, frames",
    "broker/core/log/files": "one file format each",
    "broker/core/log/sizing": "the size of a mapped window, and the limits on all windows",
    "broker/core/log": "one log: append, read, flush, recover, truncate",
    "broker/core/log/compaction": "compacts one log",
    "broker/core/log/repair": "replaces or removes the damaged batches of one log",
    "broker/core/log/upload": "prepares the files of one log for the object store",
    "broker/core/log/lookup": "finds records by key or header",
    "broker/core/log/manager": "all logs and log directories",
    "broker/core/options": "parses the daemon's settings",
    "protocol/decode/base": "JSON values, and what all schema languages share",
    "protocol/decode/protobuf": "Protobuf's schemas and wire format",
    "protocol/decode": "converts keys and values to JSON; the schema registry client",
    "broker/core/security": "principals, certificates, the audit log",
    "broker/core/peers": "connections to other nodes",
    "broker/core/metadata/image": "the cluster's metadata and its records",
    "broker/core/metadata/files": "the files of a single node's metadata; reserved disk space",
    "broker/core/metadata/configs": "the settings of topics, groups and subscriptions; links between topics",
    "broker/core/metadata": "changes the metadata: locally, or through the controllers",
    "broker/core/sasl": "authentication",
    "broker/core/acl": "authorization",
    "broker/core/quota": "client quotas",
    "common/store": "object stores: S3 and directories",
    "broker/services/tier/remote": "a partition's objects, and the cache from which they are read",
    "broker/core/partition": "a served partition: leadership, ISR, high watermark",
    "broker/services/tier": "uploads segments, and deletes expired objects",
    "broker/services/backup": "backs up the metadata and the logs that are not tiered",
    "broker/core/replication": "fetches from leaders, reports ISR changes, repairs replicas",
    "broker/services/relay": "delayed delivery and derived topics",
    "broker/core/coordinator": "state machines on internal topics, for groups and transactions",
    "broker/core/group/core": "a group and its offsets",
    "broker/core/share/spans": "the states of a share partition's records, without I/O",
    "broker/core/share": "share groups' records: acquisition, acknowledgement, the share coordinator",
    "broker/core/group/classic": "the classic group protocol",
    "broker/core/group/consumer": "the consumer group protocol (KIP-848)",
    "broker/core/group/share": "the members of share groups (KIP-932)",
    "broker/core/group": "the group coordinator, which chooses the protocol",
    "broker/core/txn": "the transaction coordinator",
    "broker/core/reconfig": "validates settings and applies them at run time",
    "broker/services/controller": "runs Apache Kafka's controller as a child process",
    "broker/core/request": "one request's life: session, authorization, errors, forwarding",
    "broker/services/schemas": "the schema registry's state and topic; validates schema ids",
    "broker/core/api/data": "Produce, Fetch and other requests about records",
    "broker/core/api/group": "requests about groups",
    "broker/core/api/txn": "requests about transactions",
    "broker/core/api/share": "ShareFetch, ShareAcknowledge and the share coordinator's requests",
    "broker/core/api/admin": "administrative requests",
    "broker/core/api": "dispatch, SASL, Metadata",
    "broker/core/server": "the running parts: socket server, replica manager, health",
    "broker/services/http": "the HTTP server",
    "broker/services/schemas/rest": "the schema registry's REST API",
    "broker/services/admin/stats": "statistics of topics, groups and disks",
    "broker/services/admin/search": "finds records",
    "broker/services/admin/metrics": "`/metrics`",
    "broker/services/admin/console": "the web console",
    "broker/services/admin/access": "the JSON API for logins, users, ACLs and quotas",
    "broker/services/admin/rest": "the rest of the JSON API",
    "broker/services/queue": "the JSON API for queues",
    "broker/services/admin": "HTTP routes, health checks",
    "broker": "starts and stops the daemon",
    "client/include/penstock": "the library's public header",
    "client/oauth": "fetches OAuth tokens",
    "client/core": "the library's settings, cluster metadata and requests",
    "client/assignor": "partition assignment strategies",
    "client/admin": "the library's administrative calls",
    "client/producer": "the producer and its transactions",
    "client/consumer": "the consumer and its group membership",
    "client/share": "the share consumer",
    "client/cli/core": "the command line's flags, input and output",
    "client/cli/records": "reads, prints, decodes and encodes records",
    "client/cli/produce": "`penstock produce`",
    "client/cli/consume": "`penstock consume`",
    "broker/tools": "commands that work on data directories",
    "broker/tools/recover": "examines and repairs the data of a stopped broker",
    "client/cli/cluster": "commands that show and change a cluster's nodes and partitions",
    "client/cli/access": "commands for certificates, users, ACLs and quotas",
    "client/cli/schemas": "the command for schema registries",
    "client/cli": "the other commands",
    "client/cli/kafka": "Kafka's tools, such as `kafka-topics`",
}

# Includes that the order of LAYERS would allow but that are forbidden: (including files, included headers, reason).
FORBIDDEN = [
    (r"common/", r"msg/", "common knows no Kafka messages"),
    (r"broker/core/net/", r"(protocol|msg)/", "net knows frames, not requests"),
    (r"broker/core/log/", r"(msg|broker/core/net)/|protocol/(api|message|frame)\.h", "a log knows batches, not requests"),
    (r"broker/(peers|metadata|security|quota|coordinator|group|txn)/", r"broker/core/net/", "only the request path knows connections"),
    (r"broker/core/txn/", r"broker/core/group/", "transactions reach groups through markers"),
    (r"client/(?!cli/)", r"broker/", "the library contains nothing of the daemon"),
    (r"client/cli/", r"broker/(net|partition|coordinator|group|txn|request|api|server|http|admin)/", "the command line runs no broker"),
]

# Folders of tests/unit that test several layers at once.
UNIT_EXTRAS = {"sim", "sim/node"}

EXAMPLES = ROOT / "client/examples"  # separate programs, which see only the public headers
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
RANK = {folder: rank for rank, folder in enumerate(LAYERS)}


# The rest of the broker reaches a log through partition_log.h and batch_reader.h. The offline commands have no partitions.
LOG_OWNERS = (
    "broker/core/log/",
    "broker/core/partition/",
    "broker/core/server/replica_manager.c",  # opens, configures and deletes logs
    "broker/core/replication/repairs.c",  # rewrites the segments of one log
    "broker/tools/",
)
TAKES_LOG = re.compile(r"\bstruct log\b|\bpartition_(pin_log|pin_any_log|log)\(")


def sources(*folders: str) -> list[Path]:
    return sorted(path.relative_to(ROOT) for folder in folders for path in (ROOT / folder).rglob("*.[ch]") if path.parent != EXAMPLES)


def check_includes(path: Path) -> Iterator[str]:
    for header in INCLUDE.findall((ROOT / path).read_text(encoding="utf-8")):
        used = str(Path(header).parent)
        if header.startswith("tests/") or RANK.get(used, -1) > RANK[str(path.parent)]:
            yield f"{path} includes {header}, which is in a later layer"
        for files, headers, why in FORBIDDEN:
            if re.match(files, str(path)) and re.match(headers, header):
                yield f"{path} includes {header}, but {why}"


def check_log_access(path: Path) -> Iterator[str]:
    if not str(path).startswith(LOG_OWNERS) and TAKES_LOG.search((ROOT / path).read_text(encoding="utf-8")):
        yield f"{path} takes a partition's log: use broker/core/partition/batch_reader.h or partition_log.h"


def table() -> str:
    return "| Folder | Job |\n|---|---|\n" + "".join(f"| `{folder}` | {job} |\n" for folder, job in LAYERS.items())


def problems() -> Iterator[str]:
    modules: dict[str, set[str]] = defaultdict(set)
    for path in sources("common", "protocol", "broker", "client"):
        modules[str(path.parent)].add(path.stem.removesuffix("_internal"))
        if str(path.parent) in LAYERS:
            yield from check_includes(path)
            yield from check_log_access(path)
    for folder, names in modules.items():
        if folder not in LAYERS:
            yield f"{folder} is an unknown folder: add it to LAYERS, after the folders that it uses"
        if len(names) > MODULES_MAX:
            yield f"{folder} has {len(names)} modules, more than {MODULES_MAX}: split it"
    for folder in sorted(LAYERS.keys() - modules.keys()):
        yield f"{folder} has no sources: remove it from LAYERS"
    for folder in sorted({str(path.parent.relative_to("tests/unit")) for path in sources("tests/unit")} - LAYERS.keys() - UNIT_EXTRAS):
        yield f"tests/unit/{folder} mirrors no source folder"
    if table() not in (ROOT / "broker/README.md").read_text(encoding="utf-8"):
        yield "the table of folders in broker/README.md is out of date: replace it with the output of --table"


def main() -> int:
    if sys.argv[1:] == ["--table"]:
        print(table(), end="")
        return 0
    found = list(problems())
    for problem in found:
        print(problem, "(see tests/lint/layers.py)")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
