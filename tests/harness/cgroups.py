"""A memory limit that the kernel enforces. Needs root."""
import os
from pathlib import Path


class MemoryCgroup:
    """A child of this process's cgroup in version 1.  In version 2 a cgroup with processes has no children, so it is a sibling."""

    def __init__(self, limit_bytes):
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        self.version_1 = "memory" in own
        parent = "/sys/fs/cgroup/memory" + own["memory"] if self.version_1 else "/sys/fs/cgroup" + os.path.dirname(own[""])
        self.path = "%s/penstock-test-%s" % (parent, os.urandom(6).hex())
        self.limit_bytes = limit_bytes
        self.wrapper = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', self.path]

    def __enter__(self):
        os.mkdir(self.path)
        with open(self.path + ("/memory.limit_in_bytes" if self.version_1 else "/memory.max"), "w") as f:
            f.write(str(self.limit_bytes))
        return self

    def __exit__(self, *_):
        os.rmdir(self.path)

    def dirty_bytes(self):
        stat = dict(line.split() for line in Path(self.path, "memory.stat").read_text().splitlines())
        return int(stat["dirty" if self.version_1 else "file_dirty"])
