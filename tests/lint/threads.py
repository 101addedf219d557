#!/usr/bin/env python3
"""Refuses new threads and sleeps in the daemon and the library.

Background work belongs in common/os/workers.h or ticker.h. A wait belongs in completion.h, so that the event or a stop ends it at once.
The lists below name the exceptions. Each allows one call, and gives the reason for it.
"""
import re
import sys
from pathlib import Path

FOLDERS = ("common", "protocol", "broker", "client")
# A command's own thread has nothing else to do while it waits, and the examples use only the public API.
UNCHECKED = ("client/cli/", "client/examples/")

THREADS = {
    "common/os/thread.h": "the shared way to start a thread without signals",
    "common/os/log_buffer.c": "a write to the log cannot be cancelled, so nobody joins its thread",
    "common/os/workers.c": "the pools",
    "common/auth/kerberos_login.c": "a call to the KDC cannot be cancelled, so a stop must be able to leave the thread behind",
    "protocol/link/blocking_task.c": "a name lookup cannot be cancelled, so nobody joins its thread",
    "protocol/link/reactor.c": "an event loop",
    "broker/main.c": "waits for a signal during the start",
    "broker/core/coordinator/coordinator.c": "owns shards, and waits for mail",
    "broker/core/net/loop.c": "an event loop",
    "broker/core/quota/user_workers.c": "a pool in which users take turns",
    "broker/services/controller/node_query.c": "waits for connections",
    "broker/services/controller/supervisor.c": "waits for the child process and its output",
    "broker/services/http/http.c": "an event loop",
    "broker/services/relay/relay.c": "owns the relay's tasks, and waits for mail",
}
SLEEPS = {
    "common/auth/libgssapi.c": "the exit waits for calls into the library, also in a forked child, where a lock may stay held",
    "protocol/link/reactor.c": "nothing announces free memory",
    "protocol/ops/apply/target_change.c": "a pause before a request is repeated",
    "broker/core/log/read.c": "nothing announces free memory or descriptors",
    "broker/core/partition/dir_moves.c": "a rate limit",
    "broker/core/reconfig/user_files.c": "a pause before the files are read again, only during the start",
    "broker/core/peers/find_cluster.c": "a pause between attempts during the start, which a signal ends",
    "broker/services/admin/search/search_turns.c": "a rate limit",
    "broker/services/admin/stats/store_wait.c": "a pause before a read from the object store is repeated",
    "broker/tools/cluster/promote_node.c": "a command waits for other machines and for the operator",
    "broker/services/apply/apply_at_start.c": "a pause between attempts during the start, which a signal ends",
    "client/admin/admin_topics.c": "no request of Kafka waits for a change of the metadata",
}
RULES = (
    (r"pthread_create\(|thrd_create\(", {"common/os/thread.h": "sets the size of the stack"},
     "starts a thread whose stack is too small with musl; use common/os/workers.h or ticker.h"),
    (r"(?<!bool )thread_start(?:_without_signals)?\(", THREADS, "starts a thread; use common/os/workers.h or ticker.h"),
    (r"(?:u|nano|clock_nano|thrd_)?sleep\(|p?poll\(NULL|p?select\(0,", SLEEPS, "sleeps; use common/os/completion.h or workers_submit_after"),
    (r"(?:pthread_cond|sem)_(?:timed|clock)wait\(", {"common/os/monotonic_cond.h": "the shared timed wait"},
     "has its own timed wait; use common/os/completion.h or monotonic_cond.h"),
)


def find_problems(root: Path) -> list[str]:
    sources = {str(path.relative_to(root)): path.read_text() for folder in FOLDERS for path in sorted((root / folder).rglob("*.[ch]"))}
    problems = []
    for pattern, allowed, advice in RULES:
        call = re.compile(rf"\b(?:{pattern})")
        problems += [f"tests/lint/threads.py: {name} no longer needs its exception" for name in allowed if not call.search(sources.get(name, ""))]
        for name, text in sources.items():
            lines = [text.count("\n", 0, found.start()) + 1 for found in call.finditer(text)]
            if len(lines) > (1 if name in allowed else 0) and not name.startswith(UNCHECKED):
                problems += [f"{name}:{line}: this code {advice}" for line in lines]
    return problems


if __name__ == "__main__":
    sys.exit("\n".join(find_problems(Path(__file__).resolve().parents[2])) or None)
