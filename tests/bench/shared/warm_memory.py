"""Supplies a load with memory that the host of a virtual machine has already mapped.

A guest with free page reporting returns its free blocks of 2 MB to the host every two seconds.  The next use of such a block costs
several times as much CPU time as producing the same bytes, and the guest charges that time to whichever process touches the block.  So a
child process touches a reserve before each load, holds it, and frees it at the rate at which the machine takes memory.  The kernel
allocates the most recently freed blocks first."""
import contextlib, functools, mmap, os, re, select, subprocess, sys

BLOCK_BYTES = 2 << 20
RESERVE_BYTES_MAX = 4 << 30
HEAD_START_BYTES = 640 << 20  # more than the kernel keeps in one CPU's own free lists, where other CPUs cannot get it
POLL_SECONDS = 0.01
TRICKLE_BYTES = 320 << 10  # in each poll: replaces the free blocks that the host takes meanwhile


def used_bytes():
    """Free memory would be misleading here: it dips whenever the kernel reports blocks to the host."""
    with open("/proc/meminfo") as f:
        return sum(int(kb) << 10 for kb in re.findall(r"^(?:Cached|AnonPages|Slab):\s+(\d+)", f.read(), re.M))


class Reserve:
    def __init__(self):
        self.memory = mmap.mmap(-1, RESERVE_BYTES_MAX, flags=mmap.MAP_PRIVATE)
        with contextlib.suppress(OSError):  # a kernel without huge pages
            self.memory.madvise(mmap.MADV_HUGEPAGE)
        self.held = self.due = 0

    def fill(self, size):
        size = min(size, RESERVE_BYTES_MAX, (os.sysconf("SC_AVPHYS_PAGES") * mmap.PAGESIZE + self.held) // 2) // BLOCK_BYTES * BLOCK_BYTES
        if size > self.held:
            self.memory[self.held:size:mmap.PAGESIZE] = bytes((size - self.held) // mmap.PAGESIZE)
            self.held = size

    def release(self, size):
        blocks, self.due = divmod(self.due + size, BLOCK_BYTES)
        size = min(blocks * BLOCK_BYTES, self.held)
        self.held -= size
        if size:
            self.memory.madvise(mmap.MADV_DONTNEED, self.held, size)


def serve():
    """Reads a size in bytes from each line of the input, and prints a line when the reserve has that size."""
    reserve = Reserve()
    for line in sys.stdin:
        reserve.fill(int(line) + HEAD_START_BYTES)
        reserve.release(HEAD_START_BYTES)
        print(flush=True)
        before = used_bytes()
        while reserve.held and not select.select([sys.stdin], [], [], POLL_SECONDS)[0]:
            reserve.release(max(used_bytes() - before, 0) + TRICKLE_BYTES)
            before = used_bytes()


@functools.lru_cache(maxsize=None)
def child():
    """The child ends when this process does, because its input is closed."""
    return subprocess.Popen([sys.executable, os.path.abspath(__file__)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def supply(size):
    """The next `size` bytes that the machine allocates will be warm."""
    print(int(size), file=child().stdin, flush=True)
    if not child().stdout.readline():
        raise OSError("the process that holds the memory reserve has ended")


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        serve()
