"""A group member's arguments and output file. See ../README.md."""
import signal, sys

HEARTBEAT_MS = 500


class Member:
    def __init__(self):
        self.bootstrap, self.topic, self.group, out, self.protocol, instance = sys.argv[1:7]
        self.instance = None if instance == "-" else instance
        self.session_ms = 120000 if self.instance else 6000
        self.out = open(out, "w")
        self.is_stopping = False
        signal.signal(signal.SIGTERM, self.stop)

    def stop(self, *_):
        self.is_stopping = True

    def has_read(self, partition, offset, value):
        self.out.write("%d %d %s\n" % (partition, offset, value.decode()))

    def before_commit(self):
        """Flushes the output, so that it shows every committed record even if this process is killed."""
        self.out.flush()
