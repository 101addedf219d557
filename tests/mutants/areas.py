"""The code that is mutated, and the tests that run against it."""
import functools
import re
from fnmatch import fnmatch
from typing import NamedTuple

from tests.mutants.operators import find_mutants
from tests.mutants.tree import ROOT


class Area(NamedTuple):
    sources: str  # patterns of folders or files
    tests: str  # patterns below tests/. The unit tests of the same folders need none.


STORAGE = "unit/sim integration/storage fuzz/fuzz_log_recovery.c fuzz/fuzz_small_files.c integration/protocol/test_fetch.py "
AREAS = {
    "produce": Area("broker/core/**/produce.c broker/core/**/produce_*.c",
                    """**/test_produce_* **/test_pipelining.py **/test_basics.py **/test_large_batches.py **/test_min_in_sync.py **/test_responses.py
                    **/test_transactions.py **/test_shared_disk.py **/test_log_dirs.py **/test_schema_validation.py **/test_permissions.py
                    **/test_oracle.py **/test_quotas.py **/test_data_path.py"""),
    "log": Area("broker/core/log", STORAGE + "fuzz/fuzz_key_index.c integration/tier **/test_offline.py"),
    "partition": Area("broker/core/partition", STORAGE + "integration/protocol unit/broker/core/api"),
    "replication": Area("broker/core/replication", "unit/sim unit/broker/core/partition"),
    "txn": Area("broker/core/txn", "unit/sim/node fuzz/fuzz_txn_log.c **/test_transactions.py **/test_responses.py"),
    "share": Area("broker/core/share", "unit/sim/node fuzz/fuzz_share_* integration/**/test_*share*"),
    "acl": Area("broker/core/acl protocol/access broker/core/**/authorizer.c broker/core/**/*_access.c",
                "unit/broker/core/request **/test_authorizer.c **/test_*_access.* integration/security"),
    "admin": Area("broker/services/admin",
                  """integration/http/test_api* integration/http/test_*record* integration/http/test_*lag* **/test_metrics.py **/test_*_health.py
                  **/test_http.py **/test_http_sessions.py **/test_route_*"""),
    "apply": Area("broker/services/apply", "integration/**/test_apply*"),
    "backup": Area("broker/services/backup", """integration/tier unit/sim/test_bucket_* unit/sim/node/test_backup_* unit/sim/node/test_tier_*
                   fuzz/fuzz_backup_* fuzz/fuzz_bucket_*"""),
    "controller": Area("broker/services/controller", "integration/daemon/test_controller_* fuzz/fuzz_raft_log.c fuzz/fuzz_node_query.c"),
    "http": Area("broker/services/http", "integration/http/test_http* **/test_api.py **/test_api_access.py **/test_route_* fuzz/fuzz_http_*"),
    "lookup": Area("broker/services/lookup", "integration/**/test_lookup*"),
    "queue": Area("broker/services/queue", "**/test_http_queue* **/test_redrive.py **/test_scheduled.py **/test_route_* fuzz/fuzz_receipt.c"),
    "relay": Area("broker/services/relay", "integration/relay **/test_relay_parts.c **/test_copying.c **/test_scheduling.c fuzz/fuzz_relay.c"),
    "schemas": Area("broker/services/schemas", "integration/registry **/test_route_* fuzz/fuzz_schema_records.c"),
    "tier": Area("broker/services/tier common/store/directory*", "integration/tier unit/common/store unit/sim/node/test_tier_* fuzz/fuzz_tier_*"),
    "library": Area("client/admin client/assignor client/consumer client/core client/oauth client/producer client/share",
                    "integration/library/*.c **/test_cli.py **/test_cli_security.py **/test_cli_share.py"),
}
# The area "acl" also has the mutants in request handlers that change one of these calls.
HANDLERS = "broker/core/api"
ACL_CALL = re.compile(r"\b(call_may|call_authorize\w*|call_sort_topics|may_see_group_members|acls_lock_out|acls_may_be_stale)\(")
# These need root or a network namespace, or measure time or memory under load.
LEFT_OUT = """test_charged_work test_crash_metadata test_full_disk test_kill test_many_headers test_many_links test_mapped_bounds test_mapped_file_systems
    test_memory_limit test_open_files test_settings_room test_stall test_stalled_disk test_turns test_power_loss test_s3 test_s3_credentials""".split()
TEST = re.compile(r"tests/((unit|integration)/.*/test_\w+\.(c|py)|fuzz/fuzz_\w+\.c)")


def files_matching(patterns):
    """A folder stands for all files below it."""
    return sorted({str(path.relative_to(ROOT)) for pattern in patterns for match in ROOT.glob(pattern) for path in (match, *match.rglob("*"))})


def find_sources(patterns):
    return [path for path in files_matching(patterns) if path.endswith(".c")]


@functools.cache
def all_tests():
    paths = files_matching(["tests/unit", "tests/integration", "tests/fuzz/*.c"])
    return [path for path in paths if TEST.fullmatch(path) and (ROOT / path).stem not in LEFT_OUT]


def find_tests(patterns):
    return [test for test in all_tests() if any(fnmatch(test, "tests/" + pattern + rest) for pattern in patterns for rest in ("", "/*"))]


def sources_of(name):
    """`name` is an area, or the path of a file or folder."""
    return find_sources(AREAS[name].sources.split() if name in AREAS else [name])


def mutants_of(name):
    found = [mutant for source in sources_of(name) for mutant in find_mutants(source, (ROOT / source).read_text())]
    if name == "acl":
        found += [mutant for mutant in mutants_of(HANDLERS) if ACL_CALL.search(mutant.change)]
    return found


def tests_of(name):
    """A file or folder gets the tests of the areas that it overlaps."""
    sources = set(sources_of(name))
    areas = [name] if name in AREAS else [area for area in AREAS if sources & set(sources_of(area))]
    own = {"unit/%s/test_*" % source.rpartition("/")[0] for source in sources}
    return find_tests([*own, *(pattern for area in areas for pattern in AREAS[area].tests.split())])
