#!/usr/bin/env python3
"""Checks the layout of the source tree.

- A folder includes only its own headers and those of folders above it in LAYERS, and nothing that FORBIDDEN lists.
- Sibling folders, each taken with its subfolders, do not include each other in a circle.
- Only the files in LOG_OWNERS take a partition's log.
- The log's code names no service that uses its mechanisms.
- Each folder of tests/unit mirrors a source folder.
- Every path in these lists exists, so that moving a folder cannot turn a rule off.
"""
import graphlib
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from posixpath import dirname, normpath

ROOT = Path(__file__).resolve().parents[2]

LAYERS = {
    "common": "bytes, strings, containers, checksums",
    "common/codec": "compression",
    "common/meter": "rates, durations, histograms",
    "common/json": "reads and writes JSON",
    "common/text": "text formats: properties, regular expressions, Prometheus",
    "common/os": "the operating system: clock, files, sockets, threads, logging",
    "common/auth": "TLS, key stores, JAAS, SCRAM",
    "common/http": "an HTTP client, for OAuth tokens and keys",
    "common/store": "object stores: S3 and directories",
    "protocol": "Kafka's messages and record batches; how health is computed",
    "protocol/groups": "how the lag, offset resets and tasks of groups are computed",
    "protocol/access": "principals, names of topics, and the evaluation of ACLs",
    "protocol/link": "connections to brokers, for the library and the daemon",
    "protocol/settings": "a client's settings, and the TLS context and credentials that they describe",
    "protocol/decode/base": "what all schema languages share",
    "protocol/decode/protobuf": "Protobuf's schemas and wire format",
    "protocol/decode": "converts keys and values to JSON; the schema registry client",
    "protocol/ops": "how the operations that both programs share send their requests",
    "protocol/ops/scheduled": "the headers of scheduled records; how they are listed and changed",
    "protocol/ops/records": "counts and deletes records by their offsets",
    "protocol/ops/settings": "plans a change of settings, with the records that it deletes",
    "protocol/ops/growth": "whether a topic may get more partitions",
    "protocol/ops/health": "judges a cluster's brokers and partitions",
    "protocol/ops/transactions": "lists, describes and aborts transactions",
    "protocol/ops/redrive": "sends dead letters back, for the command line and the JSON API",
    "protocol/ops/queue": "a queue as one object: its names, rules and status",
    "protocol/ops/groups": "the lag of groups; resets and deletions of their offsets",
    "protocol/ops/deletion": "plans the deletion of records and topics",
    "protocol/ops/mirror": "the status of mirrored topics, for the command line and the JSON API",
    "protocol/ops/apply": "topics, ACLs and quotas as a file, for the command line and the daemon",
    "client/include/penstock": "the library's public header",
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
    "client/cli/ops": "the commands that run the operations of protocol/ops",
    "client/cli/cluster": "commands that show and change a cluster's nodes and partitions",
    "client/cli/access": "commands for certificates, users, ACLs and quotas",
    "client/cli/mirror": "`penstock mirror`",
    "client/cli/schemas": "the command for schema registries",
    "client/cli/topics": "`penstock topics`",
    "client/cli/groups": "`penstock groups`",
    "client/cli": "the other commands",
    "client/cli/kafka": "Kafka's tools, such as `kafka-topics`",
    "broker/core/net": "sockets, event loops, frames",
    "broker/core/log/files": "one file format each",
    "broker/core/log/sizing": "the size of a mapped window, and the limits on all windows",
    "broker/core/log": "one log: append, read, flush, recover, truncate",
    "broker/core/log/compaction": "compacts one log",
    "broker/core/log/repair": "replaces or removes the damaged batches of one log",
    "broker/core/log/upload": "prepares the files of one log for the object store",
    "broker/core/log/lookup": "finds records by key or header",
    "broker/core/log/manager": "all logs and log directories",
    "broker/core/names": "maps certificates and Kerberos principals to user names",
    "broker/core/options": "parses the daemon's settings",
    "broker/core/security": "certificates, the audit log, the authorizer's interface",
    "broker/core/peers": "connections to other nodes",
    "broker/core/metadata/image": "the cluster's metadata and its records",
    "broker/core/metadata/files": "the files of a single node's metadata; reserved disk space",
    "broker/core/metadata/configs": "the settings of topics, groups and subscriptions; links between topics",
    "broker/core/metadata": "changes the metadata: locally, or through the controllers",
    "broker/core/sasl": "authentication",
    "broker/core/acl": "authorization",
    "broker/core/quota": "client quotas",
    "broker/core/partition": "a served partition: leadership, ISR, high watermark",
    "broker/core/replication": "fetches from leaders, reports ISR changes, repairs replicas",
    "broker/core/coordinator": "state machines on internal topics, for groups and transactions",
    "broker/core/share/spans": "the states of a share partition's records, without I/O",
    "broker/core/share": "share groups' records: acquisition, acknowledgement, the share coordinator",
    "broker/core/group/core": "a group and its offsets",
    "broker/core/group/classic": "the classic group protocol",
    "broker/core/group/consumer": "the consumer group protocol (KIP-848)",
    "broker/core/group/share": "the members of share groups (KIP-932)",
    "broker/core/group/streams": "Streams groups (KIP-1071)",
    "broker/core/group": "the group coordinator, which chooses the protocol",
    "broker/core/txn": "the transaction coordinator",
    "broker/core/reconfig": "validates settings and applies them at run time",
    "broker/core/request": "one request's life: session, authorization, errors, forwarding",
    "broker/core/service": "what a service is, and how the core calls the services",
    "broker/core/api/data": "Produce, Fetch and other requests about records",
    "broker/core/api/group": "requests about groups",
    "broker/core/api/txn": "requests about transactions",
    "broker/core/api/share": "ShareFetch, ShareAcknowledge and the share coordinator's requests",
    "broker/core/api/admin": "administrative requests",
    "broker/core/api": "dispatch, SASL, Metadata",
    "broker/core/server/network": "the listeners and event loops; requests to a broker",
    "broker/core/server/replicas": "this node's partitions, their directories, and elections",
    "broker/core/server/cluster": "the node's membership of a cluster",
    "broker/core/server/disks": "notices and survives stalled disks",
    "broker/core/server/startup": "checks the directories and logs at the start",
    "broker/core/server/retention": "protects records from a changed or missing cleanup setting",
    "broker/core/server/txn": "ends hanging transactions",
    "broker/services/tier/remote": "a partition's objects, and the cache from which they are read",
    "broker/services/tier": "uploads segments, and deletes expired objects",
    "broker/services/backup": "backs up the metadata and the logs that are not tiered",
    "broker/services/relay": "delayed delivery and filtered topics",
    "broker/services/mirror": "copies topics from another cluster",
    "broker/services/controller": "runs Apache Kafka's controller as a child process",
    "broker/services/schemas": "the schema registry's state and topic; validates schema ids",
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
    "broker/services/lookup": "builds the indexes for lookup by key",
    "broker/services/apply": "applies a file at the start",
    "broker/tools": "what the tools share: data directories and their logs",
    "broker/tools/dump": "`penstock dump`",
    "broker/tools/backup": "`penstock bucket` and `penstock restore`",
    "broker/tools/recover": "examines and repairs the data of a stopped broker",
    "broker/tools/undelete": "`penstock undelete`",
    "broker/tools/cluster": "prepares a stopped node's directories to found a cluster or a quorum",
    "broker/tools/users": "changes SCRAM credentials in a data directory",
    "broker": "starts and stops the daemon",
}

GENERATED = "msg/"

# These rules hold whatever the order of LAYERS: (prefixes of including files, prefixes of included headers, reason).
FORBIDDEN: list[tuple[tuple[str, ...], tuple[str, ...], str]] = [
    (("common/",), (GENERATED, "protocol/"), "common knows no Kafka messages"),
    (("client/",), ("broker/",), "the command line reaches the broker's code only through client/cli/core/offline.h"),
    (("broker/core/",), ("broker/services/",), "the core reaches a service only through hooks"),
    (("broker/core/net/",), (GENERATED, "protocol/"), "net knows frames, not requests"),
    (("broker/core/log/",), (GENERATED, "broker/core/net/", "protocol/api.h", "protocol/message.h", "protocol/frame.h"),
     "a log knows batches, not requests"),
    (("broker/core/log/",), ("protocol/ops/",), "a log offers mechanisms, and knows no service"),
    (tuple(f"broker/core/{name}/" for name in ("peers", "metadata", "security", "sasl", "acl", "quota", "coordinator", "group", "txn")),
     ("broker/core/net/",), "only the request path knows connections"),
    (("broker/core/txn/",), ("broker/core/group/",), "transactions reach groups through markers"),
    (("broker/tools/",),
     (*(f"broker/core/{name}/" for name in ("net", "peers", "partition", "coordinator", "group", "txn", "request", "api", "server")),
      "broker/services/http/", "broker/services/admin/", "broker/services/queue/"), "the tools run no broker"),
]
# The folders that are linked into `penstock` but not into `penstockd`.
OUTSIDE_DAEMON = ("client/", "broker/tools/")

EXAMPLES = ROOT / "client/examples"  # separate programs, which see only the public headers
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
RANK = {folder: rank for rank, folder in enumerate(LAYERS)}

# The rest of the broker reaches a log through partition_log.h and batch_reader.h. The offline commands have no partitions.
LOG_OWNERS = (
    "broker/core/log/",
    "broker/core/partition/",
    "broker/core/server/replicas/replica_manager.c",  # opens, configures and deletes logs
    "broker/core/replication/repairs.c",  # rewrites the segments of one log
    "broker/core/replication/partition_repair.c",  # likewise, from a backup
    "broker/tools/",
)
TAKES_LOG = re.compile(r"\bstruct log\b|\bpartition_(pin_log|pin_any_log|log)\(")

# The log has work queues and jobs of its own, and recommends Kafka's MirrorMaker for old formats.
NAMES_SERVICE = re.compile(r"mirror(?!maker)|promot|undelete|schedul|relay|deliver|delay topic|penstock.queue|\ba queue\b|(due|holds).job", re.I)

Sources = dict[str, str]  # the text of each C file, by its path from the root


def read_sources(*folders: str) -> Sources:
    paths = sorted(path for folder in folders for path in (ROOT / folder).rglob("*.[ch]") if path.parent != EXAMPLES)
    return {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8") for path in paths}


def includes(sources: Sources) -> Iterator[tuple[str, str]]:
    """Yields each file with each header that it includes. Like the compiler, it first looks beside the file."""
    for path, text in sources.items():
        for header in INCLUDE.findall(text):
            beside = normpath(f"{dirname(path)}/{header}")
            yield path, beside if beside in sources else header


def check_includes(sources: Sources) -> Iterator[str]:
    for path, header in includes(sources):
        reasons = [why for files, headers, why in FORBIDDEN if path.startswith(files) and header.startswith(headers)]
        if header.startswith(OUTSIDE_DAEMON) and not path.startswith(OUTSIDE_DAEMON):
            reasons.append("the daemon contains neither the client nor the tools")
        if header.startswith("tests/") or RANK.get(dirname(header), -1) > RANK.get(dirname(path), len(RANK)):
            reasons.append("that header is in a later layer")
        if reasons:
            yield f"{path} includes {header}, but {reasons[0]}"


def check_circles(sources: Sources) -> Iterator[str]:
    """Reports at most one circle, with an example of each step."""
    uses: dict[str, dict[str, str]] = defaultdict(dict)  # folder -> sibling -> an include between them
    for path, header in includes(sources):
        for own, other in zip(reversed(Path(path).parents), reversed(Path(header).parents), strict=False):
            if own != other:
                uses[str(own)][str(other)] = f"{path} includes {header}"
                break
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        circle = error.args[1]
        steps = "; ".join(uses[user][used] for used, user in zip(circle, circle[1:], strict=False))
        yield f"{', '.join(sorted(circle[1:]))} include each other in a circle: {steps}"


def check_log_access(sources: Sources) -> Iterator[str]:
    for path, text in sources.items():
        if not path.startswith(LOG_OWNERS) and TAKES_LOG.search(text):
            yield f"{path} takes a partition's log: use broker/core/partition/batch_reader.h or partition_log.h"


def check_log_words(sources: Sources) -> Iterator[str]:
    for path, text in sources.items():
        if path.startswith("broker/core/log/") and (found := NAMES_SERVICE.search(text)):
            yield f'{path} names a service ("{found[0]}"): use the writer, the floor or the check of struct log_config'


def check_folders(sources: Sources, unit_tests: Sources) -> Iterator[str]:
    folders = {dirname(path) for path in sources}
    for folder in sorted(folders - LAYERS.keys()):
        yield f"{folder} is an unknown folder: add it to LAYERS, after the folders that it uses"
    for folder in sorted(LAYERS.keys() - folders):
        yield f"{folder} has no sources: remove it from LAYERS"
    for folder in sorted({dirname(path).removeprefix("tests/unit/") for path in unit_tests} - LAYERS.keys()):
        yield f"tests/unit/{folder} mirrors no source folder"


def check_rules(sources: Sources) -> Iterator[str]:
    prefixes = {*LOG_OWNERS, *OUTSIDE_DAEMON, *(prefix for files, headers, _ in FORBIDDEN for prefix in files + headers)}
    for prefix in sorted(prefixes - {GENERATED}):
        if not any(path.startswith(prefix) for path in sources):
            yield f"a rule names {prefix}, which does not exist: correct the rule"


def problems(sources: Sources, unit_tests: Sources) -> list[str]:
    return [*check_includes(sources), *check_circles(sources), *check_log_access(sources), *check_folders(sources, unit_tests),
            *check_log_words(sources), *check_rules(sources)]


def main() -> int:
    found = problems(read_sources("common", "protocol", "broker", "client"), read_sources("tests/unit"))
    for problem in found:
        print(problem, "(see tests/lint/layers.py)")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
