"""Counts the syncs that a request waits for in turn. It holds each sync until the test lets it go, so speed does not matter."""
import re
import select
import socket
import uuid
from concurrent.futures import ThreadPoolExecutor

from tests.harness.penstock import Broker, wait_for

ROOT, JOURNAL, LOG, COPY = ".", "journal", "metadata log", "metadata.copy"
NAMES = {r"\.journal\.[01]": JOURNAL, r"__cluster_metadata-0/\d+\.log": LOG, "": ROOT}
PERIODIC = re.compile(r"\.lock|[a-z-]+-offset-checkpoint\.tmp")


class GatedBroker(Broker):
    """The gate exists only during a call of the methods below. See tests/harness/faults/faulty_files.c."""

    def __init__(self, name, settings=()):
        self.gate_name = "penstock-" + uuid.uuid4().hex
        super().__init__(name, settings, {"PENSTOCK_SYNC_GATE": self.gate_name}, http=True, faults=True)

    def syncs_of(self, action):
        """Returns the names of the files whose syncs begin and end during the action."""
        with Gate(self, action) as gate:
            return gate.pass_all()

    def expect_turns(self, action, *turns):
        """Each turn lists files whose syncs must run at the same time. The action must wait for each turn, and for no other sync."""
        with Gate(self, action) as gate:
            for turn in turns:
                wait_for(lambda turn=turn: len(gate.collect()) >= len(turn) or gate.outcome.done(), "the syncs of %s" % turn, 60)
                assert sorted(name for name, _ in gate.held) == sorted(turn) and not gate.outcome.done(), (gate.held, turn)
                gate.release()
            wait_for(lambda: (gate.collect(), gate.outcome.done())[1], "the response", 60)
            return gate.outcome.result()


class Gate:
    def __init__(self, broker, action):
        self.root, self.held, self.checkpoint_threads = broker.dir, [], set()
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind("\0" + broker.gate_name)
        self.listener.listen(256)
        self.pool = ThreadPoolExecutor(1)
        self.outcome = self.pool.submit(action)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        while select.select([self.listener], [], [], 0)[0] and self.accept():
            pass
        self.listener.close()
        self.release()
        self.pool.shutdown()

    def accept(self):
        """Lets the periodic syncs pass. A checkpoint is followed by a sync of the root on the same thread."""
        try:
            connection = self.listener.accept()[0]
        except OSError:
            return False
        with connection.makefile() as lines:
            thread, path = lines.readline().rstrip("\n").split(" ", 1)
        path = path.removeprefix(self.root).removeprefix("/")
        if PERIODIC.fullmatch(path) or (not path and thread in self.checkpoint_threads):
            connection.close()
        else:
            self.held.append((next((name for pattern, name in NAMES.items() if re.fullmatch(pattern, path)), path), connection))
        (self.checkpoint_threads.add if path.endswith("-offset-checkpoint.tmp") else self.checkpoint_threads.discard)(thread)
        return True

    def collect(self, timeout=0):
        while select.select([self.listener], [], [], timeout)[0]:
            self.accept()
            timeout = 0
        return self.held

    def release(self):
        names = [name for name, _ in self.held]
        while self.held:
            self.held.pop()[1].close()
        return names

    def pass_all(self):
        names = []
        while not self.outcome.done():
            names += self.release()
            self.collect(0.01)
        self.outcome.result()
        return names
