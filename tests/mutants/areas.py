"""The code that is mutated, and the tests that run against it."""
import re

from tests.mutants.operators import find_mutants
from tests.mutants.tree import ROOT

AREAS = {name: ["broker/" + name] for name in ("log", "partition", "replication", "txn", "relay", "share")}
AREAS["acl"] = ["broker/core/acl", "broker/core/security/authorizer.c", "broker/core/request/call_access.c", "broker/core/request/peer_access.c"]
# The area "acl" also has the mutants in request handlers that change one of these calls.
HANDLERS = "broker/core/api"
ACL_CALL = re.compile(r"\b(call_may|call_authorize\w*|call_sort_topics|may_see_group_members|acls_lock_out|acls_may_be_stale)\(")
# The code that decides what the store and the disk keep. The S3 client stays out, because a mutant could send a request to another host.
AREAS["tier"] = ["broker/%s.c" % name for name in """tier/bucket tier/deleted_topics tier/expiry tier/listing tier/old_copy tier/round tier/tail_request
    tier/tier tier/upload tier/watch tier/remote/catalog tier/remote/keys tier/store/directory log/log_tier log/remote_checkpoint log/remote_start
    log/upload/log_upload partition/partition_tier""".split()]
# The area "tier" also has the log's other mutants whose function or change matches this.
REMOTE_PART = re.compile(r"remote|local_retention|locally_expired|local_excess|uploaded_segments")

# Patterns below tests/.
TESTS = """unit/broker/core/log/**/test_* unit/broker/core/partition/test_* unit/broker/core/txn/test_*
    unit/broker/services/relay/**/test_* unit/broker/core/share/**/test_* unit/broker/core/acl/test_* unit/broker/core/request/test_* unit/broker/core/api/**/test_*
    unit/broker/core/coordinator/test_* unit/broker/core/server/test_* unit/broker/core/peers/test_peer_access.c unit/sim/**/test_*
    fuzz/fuzz_relay.c fuzz/fuzz_share_* fuzz/fuzz_txn_log.c fuzz/fuzz_log_recovery.c fuzz/fuzz_small_files.c fuzz/fuzz_key_index.c
    integration/relay/test_* integration/storage/test_* integration/groups/test_share_* integration/groups/test_transaction*
    integration/protocol/test_responses.py integration/protocol/test_fetch.py integration/protocol/test_min_in_sync.py
    integration/protocol/test_pipelining.py integration/security/test_acl* integration/security/test_audit.py
    integration/security/test_permissions.py integration/security/test_repair_access.py integration/security/test_copied_records.py
    integration/http/test_share_lag.py integration/http/test_record_search.py integration/http/test_api_access.py
    integration/cli/test_offline.py integration/cli/test_cli_share.py integration/http/test_api_security.py integration/http/test_metrics.py
    unit/broker/services/tier/**/test_* fuzz/fuzz_tier_* integration/tier/test_*""".split()
# These need root or a network namespace, or measure time or memory under load.
LEFT_OUT = """test_charged_work test_crash_metadata test_full_disk test_kill test_many_headers test_many_links test_mapped_bounds test_mapped_file_systems
    test_memory_limit test_open_files test_settings_room test_stall test_stalled_disk test_turns test_power_loss test_s3 test_s3_credentials""".split()


def mutants_below(paths):
    sources = sorted({source for path in paths for source in (ROOT / path, *(ROOT / path).rglob("*.c")) if source.suffix == ".c"})
    return [mutant for source in sources for mutant in find_mutants(str(source.relative_to(ROOT)), source.read_text())]


def mutants_of(name):
    """`name` is an area, or the path of a file or folder."""
    found = mutants_below(AREAS.get(name, [name]))
    if name == "acl":
        found += [mutant for mutant in mutants_below([HANDLERS]) if ACL_CALL.search(mutant.change)]
    if name == "tier":
        found += [mutant for mutant in mutants_of("log") if mutant.path not in AREAS[name] and REMOTE_PART.search(mutant.function + mutant.change)]
    return found


def find_tests(patterns):
    paths = {path for pattern in patterns for path in (ROOT / "tests").glob(pattern)}
    return sorted(str(path.relative_to(ROOT)) for path in paths if path.suffix in (".c", ".py") and path.stem not in LEFT_OUT)
