"""A broker whose newest records are in its journal, and power cuts that take them from the segments."""
import os
import struct
import subprocess
import sys
from pathlib import Path

from tests.harness.admin import create
from tests.harness.append_methods import metrics
from tests.harness.batches import batch
from tests.harness.file_systems import can_evict
from tests.harness.penstock import BUILD, Broker

BLOCK, HEADER = 4096, 40


def skip_in_memory():
    if not can_evict():
        print("a directory on tmpfs has no journal: set TMPDIR to a directory on a disk")
        sys.exit(77)


def rounds_of(path):
    """Returns the position and the length of each round in a file's first turn."""
    data, position, found = path.read_bytes(), 0, []
    while data[position:position + 4] == b"PSTJ":
        found.append((position, struct.unpack_from(">I", data, position + 12)[0]))
        position += -(-found[-1][1] // BLOCK) * BLOCK
    return found


class Journaled(Broker):
    """It has the topic t. The first record of each partition is synced in its segment, and gives it its ticket."""

    def __init__(self, name, settings=(), partitions=1, faults=False):
        super().__init__(name, settings, http=True, faults=faults)
        self.sent = [[] for _ in range(partitions)]

    def begin(self):
        self.connection = self.start().client()
        create(self.connection, "t", partitions=len(self.sent))
        for partition in range(len(self.sent)):
            self.append(b"first", partition)
        self.synced_bytes = len(batch([b"first"]))
        return self

    def append(self, value, partition=0):
        assert self.connection.produce("t", batch([value]), partition) == (0, len(self.sent[partition]))
        self.sent[partition].append(value)

    def append_numbers(self, count):
        for number in range(count):
            self.append(b"record %d" % number, number % len(self.sent))
        return self

    def segment(self, partition=0):
        return Path(self.dir, "t-%d" % partition, "%020d.log" % 0)

    def cut_power(self):
        """The segments lose all that they have not synced themselves."""
        self.lose_power()
        for partition in range(len(self.sent)):
            os.truncate(self.segment(partition), self.synced_bytes)
        return self

    def stored(self):
        client = self.client()
        return [client.read_all("t", partition) for partition in range(len(self.sent))]

    def counted(self, name):
        return metrics(self)['penstock_log_journal_%s_total{dir="%s"}' % (name, self.dir)]

    def journal_files(self):
        return sorted(Path(self.dir).glob(".journal.*"))

    def tickets(self):
        return sorted(Path(self.dir).glob("*/.journal-*"))

    def offline(self, *arguments, status=0):
        done = subprocess.run([os.path.join(BUILD, "penstock"), *arguments], text=True, capture_output=True, timeout=120, check=False)
        assert done.returncode == status, (done.returncode, done.stdout, done.stderr)
        return done.stdout + done.stderr
