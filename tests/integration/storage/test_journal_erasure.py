#!/usr/bin/env -S PYTHONPATH=. python3
"""The bytes of a deleted record leave every file of the directory within two minutes, on an idle broker and on a busy one."""
import contextlib
import os
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.journal import Journaled, skip_in_memory
from tests.harness.penstock import run, wait_for

SECRET = os.urandom(32)


def files_with_secret(broker):
    found = []
    with broker.suspended():
        for path in filter(Path.is_file, Path(broker.dir).rglob("*")):
            with contextlib.suppress(FileNotFoundError):
                found += [path.name] * (SECRET in path.read_bytes())
    return found


def a_deleted_record_leaves_the_journal():
    idle, busy = (Journaled(name, ["log.segment.delete.delay.ms=0"]).begin() for name in ("idle", "busy"))
    for broker in idle, busy:
        create(broker.connection, "private")
        broker.append_numbers(300)  # later rounds do not reach that far
        for value in b"first", SECRET:
            assert broker.connection.produce("private", batch([value]))[0] == 0
        assert ".journal.0" in files_with_secret(broker)
        broker.cli("topics", "delete", "private")

    def is_erased():
        busy.append(b"more")
        time.sleep(1)  # a faster writer would overwrite the record
        return not files_with_secret(idle) and not files_with_secret(busy)

    wait_for(is_erased, "the erasure", 120)
    assert all(path.stat().st_size <= 64 << 10 for path in idle.journal_files())
    for broker in idle, busy:
        broker.connection = broker.client()
        broker.append(b"last")
        broker.lose_power()
        assert broker.start().stored() == broker.sent and not broker.has_logged("journal.damaged")
        broker.stop()


skip_in_memory()
run(a_deleted_record_leaves_the_journal)
