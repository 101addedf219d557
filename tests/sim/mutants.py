#!/usr/bin/env python3
"""Injects bugs into the broker, one at a time, and checks that a simulation finds each.

Run it after `make unit-bins` whenever the replication rules, the write path or a simulation change."""
import argparse
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
CRASHES = 10000
LIBRARIES = "-lcmocka -ljansson -lssl -lcrypto -lz -llz4 -lzstd -lsnappy -lpcre2-8 -levent_core -levent_extra -levent_openssl".split()

# description: (original code, mutated code)
REPLICATION_MISTAKES = {
    "an ISR shrink counts before the controller has accepted it": (
        "follower->proposed = members[i];", "follower->proposed = members[i]; follower->in_sync &= members[i];"),
    "an ISR expansion is ignored until the controller has accepted it": (
        "return follower->in_sync || follower->proposed ||", "return follower->in_sync ||"),
    "the high watermark moves below min.insync.replicas": (
        "replication->role != REPLICA_LEADER || isr_is_under_min(replication)", "replication->role != REPLICA_LEADER"),
    "a follower below the epoch start may join the ISR": ("follower->end_offset >= replication->epoch_start &&", ""),
    "a follower below the high watermark may join the ISR": (
        "!follower->in_sync && follower->end_offset >= replication->high_watermark &&", "!follower->in_sync &&"),
    "a new incarnation joins the ISR with the previous one's offset": (
        "follower->proposed_epoch = follower->broker_epoch;", "follower->proposed_epoch = -1;"),
    "old metadata takes back a proposal": (
        "begins || assigned->partition_epoch > replication->partition_epoch", "true"),
    "a follower truncates by the leader's epoch end only": ("return ours->epoch >= 0 && ours->end_offset <", "return false && ours->end_offset <"),
    "a follower truncates by its own end only": (
        "= leaders->end_offset < end_offset ? leaders->end_offset : end_offset", "= end_offset"),
    "a follower's high watermark exceeds its log end": (
        "high_watermark < end_offset ? high_watermark : end_offset", "high_watermark"),
    "a rejection for an old epoch counts as not applied": (
        "case KAFKA_NEW_LEADER_ELECTED: replication->isr_state = ISR_IN_DOUBT;",
        "case KAFKA_NEW_LEADER_ELECTED: for (int32_t i = 0; i < replication->follower_count; i++) replication->followers[i].proposed = false;"
        "replication->isr_state = ISR_COMMITTED;"),
    "a fetch under another leader epoch counts": ("if (error != KAFKA_NONE)\n        return error;\n    if (follower == NULL)", "if (follower == NULL)"),
    "responses for another fetch offset are accepted": ("->offset != end_offset)", "->offset != end_offset && false)"),
    "a longer log of the same epoch does not diverge": ("|| log->last.end_offset < fetch->offset", ""),
    "a response to an earlier proposal is accepted": ("||\n        proposal->change != replication->isr_change)", ")"),
    "lagging followers never leave the ISR": ("if (lag)", "if (false)"),
}
# description: (source file, original code, mutated code)
ELIGIBILITY, COMPARISON = "broker/partition/leader_eligibility.c", "protocol/replica_log.c"
ELECTION_MISTAKES = {
    "the last leader is elected without a comparison": (ELIGIBILITY, "return condition->verdict == VERDICT_WAIT;", "return false;"),
    "an election does not wait for an absent replica": (ELIGIBILITY, "!is_forced && has_replica_in_state", "false && has_replica_in_state"),
    "an election does not wait for a silent replica": (ELIGIBILITY, "if (has_replica_in_state(partition, reports, REPLICA_SILENT) ||", "if ("),
    "logs are compared by length alone": (COMPARISON, "replica_log_last_epoch(log),", "0,"),
    "logs are compared by epoch alone": (COMPARISON, "replica_log_last_epoch(log), log->end_offset,", "replica_log_last_epoch(log), 0,"),
}
# description: (simulation, source file, original code, mutated code)
MISTAKES = {
    **{mistake: ("test_replication", "broker/partition/isr.c", *change) for mistake, change in REPLICATION_MISTAKES.items()},
    **{mistake: ("test_replication", *change) for mistake, change in ELECTION_MISTAKES.items()},
    "a flush skips a leader's mapped segment": (
        "test_crash_log", "broker/log/flusher.c", "fd >= 0 && log->env.files->fdatasync", "fd >= 0 && !log_is_mapped(log) && log->env.files->fdatasync"),
    "a flush skips a follower's mapped segment": (
        "test_crash_follower", "broker/log/flusher.c", "fd >= 0 && log->env.files->fdatasync",
        "fd >= 0 && !log_is_mapped(log) && log->env.files->fdatasync"),
    "a mapped window outlives the truncation of its log": (
        "test_crash_follower", "broker/log/window.c", "window->segment != log_active(log) || position + size_bytes", "position + size_bytes"),
    "preallocation for writes zeroes the last page of a segment": (
        "test_crash_log", "broker/log/window.c", "if (window->kind == WINDOW_ALLOCATED) {",
        "if (window->kind == WINDOW_ALLOCATED) { fallocate(window->segment->fd, 3, tail - tail % 4096, 4096);"),
    "a quiet segment is trimmed at a page boundary": (
        "test_crash_log", "broker/log/window.c", "segment_trim_unsynced(segment, size_bytes)", "segment_trim_unsynced(segment, size_bytes & ~4095)"),
}


def replace(path: pathlib.Path, old: str, new: str) -> str:
    """Ignores differences in whitespace, because clang-format decides where lines break."""
    pattern = r"\s+".join(re.escape(word) for word in old.split())
    changed, count = re.subn(pattern, lambda _: new, path.read_text(encoding="utf-8"))
    if count != 1:
        sys.exit("%s has %d matches instead of one for: %s" % (path.name, count, old))
    return changed


def build(simulation: str, mutant: str, folder: pathlib.Path, objects: pathlib.Path) -> pathlib.Path:
    program = folder / "test"
    (folder / "mutant.c").write_text(mutant, encoding="utf-8")
    parts = [objects / ("tests/unit/sim/%s.o" % simulation), *sorted((objects / "tests/sim").glob("*.o")),
             *(objects / ("tests/support/%s.o" % name) for name in ("log_fixture", "manual_clock", "temp_dir")),
             objects / "libbroker.a", objects / "libbase.a"]
    subprocess.run(["cc", "-std=c11", "-D_GNU_SOURCE", "-O2", "-w", "-I.", "-I%s/gen" % objects, "-o", program, folder / "mutant.c",
                    *parts, "-pthread", *LIBRARIES], cwd=ROOT, check=True)
    return program


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release")
    parser.add_argument("words", nargs="*", help="only mistakes with these words")
    arguments = parser.parse_args()
    missed = 0
    for mistake, (simulation, source, old, new) in MISTAKES.items():
        if not all(word in mistake for word in arguments.words):
            continue
        with tempfile.TemporaryDirectory() as name:
            program = build(simulation, replace(ROOT / source, old, new), pathlib.Path(name), arguments.build.resolve())
            run = subprocess.run([program], env={"PENSTOCK_SEED": "1", "PENSTOCK_CRASHES": str(CRASHES)}, capture_output=True, text=True,
                                 check=False)
        found = re.findall(r"^PENSTOCK_SEED=(\d+): (.*) \(", run.stderr, re.M)
        seeds = re.findall(r"^PENSTOCK_SEED=(\d+)$", run.stderr, re.M)
        if run.returncode == 0:
            missed += 1
        print("%-70s %s" % (mistake, "NOT FOUND" if run.returncode == 0 else "seed %s: %s" % (
            found[0] if found else (seeds[-1], "it fails"))), flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
