"""The code that is mutated, and the tests that run against it."""
import re
import subprocess
from pathlib import Path

from tests import areas
from tests.areas import AREAS, ROOT, STORAGE, Area, files_matching, find_tests
from tests.mutants.operators import find_mutants

# The area "acl" also has the mutants in request handlers that change one of these calls.
HANDLERS = "broker/core/api"
ACL_CALL = re.compile(r"\b(call_may|call_authorize\w*|call_sort_topics|may_see_group_members|must_send_clients_away|acls_may_be_stale)\(")
# These need root or a network namespace, or measure time or memory under load.
LEFT_OUT = """test_charged_work test_crash_metadata test_full_disk test_kill test_many_headers test_many_links test_mapped_bounds test_mapped_file_systems
    test_memory_limit test_open_files test_settings_room test_stall test_stalled_disk test_turns test_power_loss test_s3 test_s3_credentials""".split()

# The files that acknowledge, sync, truncate or delete a partition's records. They are no area, because `make test` would then run all
# of these tests for each of them.
DURABILITY = Area(" ".join("broker/core/%s.c" % name for name in """
    api/data/produce partition/partition_acks partition/isr log/append log/append_replicated coordinator/outbox coordinator/slot_log
    log/flusher log/roll log/log
    log/truncation log/truncation_plan log/truncation_save log/recovery partition/partition_following
    api/data/delete_records log/log_start log/retention log/log_limit log/manager/limit_pass log/manager/limit_plan
    log/compaction/compaction log/compaction/batch_filter log/swap""".split()),
                  STORAGE + AREAS["produce"].tests + """ unit/broker/core/log unit/broker/core/partition unit/broker/core/api/data
                  unit/broker/core/coordinator */test_offset_requests.c */test_queue_operations.py */test_moved_records.py""")
TARGETS = {**AREAS, "durability": DURABILITY}


def usable(tests):
    return [test for test in tests if Path(test).stem not in LEFT_OUT and not test.startswith("tests/integration/releases/")]


def sources_of(name):
    """`name` is one of TARGETS, or the path of a file or folder."""
    return [path for path in files_matching(TARGETS[name].sources.split() if name in TARGETS else [name])
            if path.endswith(".c") and not path.startswith(("tests/", "client/examples/")) and path != "protocol/msgc.c"]


def text_at(commit, path):
    """The text is empty without a commit, or if the commit lacks the file."""
    def git(*arguments):
        return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)

    return git("show", "%s:%s" % (commit, path)) if commit and git("ls-tree", commit, path) else ""


def mutants_of(name, since=None):
    found = [mutant for source in sources_of(name) for mutant in find_mutants(source, (ROOT / source).read_text(), text_at(since, source))]
    if name == "acl":
        found += [mutant for mutant in mutants_of(HANDLERS, since) if ACL_CALL.search(mutant.change)]
    return found


def tests_of(name):
    if name == "durability":
        return usable(find_tests(DURABILITY.tests.split()))
    return usable(areas.tests_of(sources_of(name), [name] if name in AREAS else None))
