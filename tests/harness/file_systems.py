"""File systems for one test: tmpfs, or any other on a loop device.  They are mounted in a private mount namespace, so they go away
with the process.  Needs root."""
import contextlib, ctypes, fcntl, mmap, os, shutil, struct, subprocess, tempfile
from collections.abc import Callable, Iterator

from tests.harness.penstock import TMP, wait_for

CLONE_NEWNS, MS_REC, MS_PRIVATE = 0x20000, 0x4000, 1 << 18
LOOP_SET_STATUS64, LOOP_GET_STATUS64, LOOP_INFO_BYTES, LOOP_SIZE_LIMIT_AT = 0x4C04, 0x4C05, 232, 32
LOOP_SET_CAPACITY = 0x4C07
SYS_CACHESTAT = 451
FS_IOC_SHUTDOWN, SHUTDOWN_WITHOUT_FLUSH = 0x8004587D, 2
MKFS_OPTIONS = {"ext4": ["-F", "-m", "0", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0"]}
libc = ctypes.CDLL(None, use_errno=True)


class Unavailable(Exception):
    """This machine or this user cannot create the file system."""


def enter_mount_namespace():
    """Must be called before the first Disk is created and before any thread starts."""
    if libc.unshare(CLONE_NEWNS) != 0 or libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None) != 0:
        raise Unavailable("no mount namespace (%s): needs root" % os.strerror(ctypes.get_errno()))


def command(*words):
    return subprocess.run(words, check=True, capture_output=True, text=True, timeout=120).stdout.strip()


def evict(path: str, position: int = 0, length: int = 0) -> None:
    """Drops the file, or a part, from the page cache. Any user may do that. Pages stay that are mapped, in a socket or on tmpfs."""
    with open(path, "rb") as file:
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), position, length, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def locking_pages(path: str) -> Iterator[Callable[[int], None]]:
    """Some kernels evict pages even a moment after their use. This yields a function that loads the first bytes of the file, and keeps
    them in the page cache until the block ends. Beyond RLIMIT_MEMLOCK, which is usually 8 MiB, it only loads them."""
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
        def lock(length: int) -> None:
            if libc.mlock(ctypes.byref(ctypes.c_char.from_buffer(mapped)), ctypes.c_size_t(length)) != 0:
                os.pread(file.fileno(), length, 0)
        mapped.madvise(mmap.MADV_RANDOM)  # no read-ahead
        yield lock


def can_evict() -> bool:
    return command("stat", "-f", "-c", "%T", TMP) != "tmpfs"


def counts_cached_pages() -> bool:
    """Whether cachestat(2) sees a page that was just written. It does not before Linux 6.5, or on overlayfs."""
    counts = (ctypes.c_uint64 * 5)()
    with tempfile.TemporaryFile(dir=TMP, buffering=0) as file:
        file.write(b"x")
        return libc.syscall(SYS_CACHESTAT, file.fileno(), (ctypes.c_uint64 * 2)(), counts, 0) == 0 and counts[0] > 0


def limit_memory(size: int) -> None:
    """Brokers that start later take this for their container's limit, which nothing enforces."""
    enter_mount_namespace()
    command("mount", "-t", "tmpfs", "tmpfs", "/sys/fs/cgroup")
    command("mkdir", "/sys/fs/cgroup/memory")
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        with open("/sys/fs/cgroup/" + name, "w") as file:
            file.write("%d\n" % size)


def mount_overlay(name: str) -> str:
    """Mounts an empty overlayfs, like a container's root, at TMP/name. Call enter_mount_namespace first."""
    path = os.path.join(TMP, name)
    layers = {option: "%s.%s" % (path, option) for option in ("lowerdir", "upperdir", "workdir")}
    for folder in path, *layers.values():
        os.makedirs(folder)
    try:
        command("mount", "-t", "overlay", "-o", ",".join("%s=%s" % layer for layer in layers.items()), "overlay", path)
    except (OSError, subprocess.SubprocessError) as why:
        raise Unavailable("no overlayfs on this machine: %s" % why) from why
    return path


class Disk:
    """A file system mounted at TMP/name.  XFS needs at least 300 MB and btrfs 110; the image is sparse."""

    def __init__(self, name, megabytes, kind="tmpfs"):
        self.path = os.path.join(TMP, name)
        self.image = self.path + ".img"
        os.makedirs(self.path)
        try:
            if kind == "tmpfs":
                command("mount", "-t", "tmpfs", "-o", "size=%dm" % megabytes, "tmpfs", self.path)
                return
            with open(self.image, "wb") as f:
                f.truncate(megabytes << 20)
            command("mkfs." + kind, "-q", *MKFS_OPTIONS.get(kind, []), self.image)
            self.mount()
        except (OSError, subprocess.SubprocessError) as why:
            raise Unavailable("no %s on this machine: %s" % (kind, why)) from why

    def mount(self):
        command("mount", "-o", "loop", self.image, self.path)
        self.device = command("findmnt", "-n", "-o", "SOURCE", "--mountpoint", self.path)
        assert self.device.startswith("/dev/loop"), self.device

    def unmount(self):
        command("umount", self.path)

    def cut_power(self):
        """Drops all that was not synced, and mounts the file system again. No file may be open."""
        root = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(root, FS_IOC_SHUTDOWN, struct.pack("I", SHUTDOWN_WITHOUT_FLUSH))
        os.close(root)
        self.unmount()
        self.mount()

    def sync(self):
        command("sync", "--file-system", self.path)

    def written_bytes(self):
        with open("/sys/block/%s/stat" % os.path.basename(self.device)) as f:
            return int(f.read().split()[6]) * 512

    def used_bytes(self):
        info = os.statvfs(self.path)
        return (info.f_blocks - info.f_bfree) * info.f_frsize

    @contextlib.contextmanager
    def failing(self):
        """Makes every read and write of the device fail, by shrinking the device to one page.  The image keeps its contents."""
        with open(self.device, "rb") as device, contextlib.ExitStack() as undo:
            info = bytearray(fcntl.ioctl(device, LOOP_GET_STATUS64, bytes(LOOP_INFO_BYTES)))
            whole = bytes(info)
            struct.pack_into("Q", info, LOOP_SIZE_LIMIT_AT, 4096)
            try:
                fcntl.ioctl(device, LOOP_SET_STATUS64, bytes(info))
                undo.callback(fcntl.ioctl, device, LOOP_SET_STATUS64, whole)
            except BlockingIOError:  # Linux 5.10 refuses a new limit while ext4 is mounted, so the image itself has to shrink
                command("cp", self.image, self.image + ".whole")
                os.truncate(self.image, 4096)
                fcntl.ioctl(device, LOOP_SET_CAPACITY)
                undo.callback(fcntl.ioctl, device, LOOP_SET_CAPACITY)
                undo.callback(command, "cp", self.image + ".whole", self.image)
            yield

    def fill(self):
        """Fills the file system to the last page."""
        with open(os.path.join(self.path, "ballast"), "ab", buffering=0) as f:
            info = os.statvfs(self.path)
            bulk = info.f_bavail * info.f_frsize - (4 << 20)
            if bulk > 0:  # quicker than writing
                os.posix_fallocate(f.fileno(), f.tell(), bulk)
            for size in (1 << 20, 4096):
                try:
                    while True:
                        f.write(bytes(size))
                except OSError:
                    pass

    def free(self):
        os.truncate(os.path.join(self.path, "ballast"), 0)  # XFS frees the blocks of an unlinked file later


class ThinDisk(Disk):
    """A volume that gets its backing space from a pool when a block is first written."""

    def __init__(self, name, kind):
        self.pool = Disk(name + ".pool", 330)
        super().__init__(name + ".pool/volume", 310, kind)

    @contextlib.contextmanager
    def exhausted(self):
        """Writes to the blocks that are free now fail. The file system's own structures keep their backing, so it stays writable."""
        self.sync()
        with open(self.image, "r+b") as image:
            os.posix_fallocate(image.fileno(), 0, os.path.getsize(self.image))
        command("fstrim", self.path)
        free_bytes = shutil.disk_usage(self.path).free
        wait_for(lambda: os.stat(self.image).st_blocks * 512 <= os.path.getsize(self.image) - free_bytes, "the discards, for which XFS does not wait")
        self.pool.fill()
        yield
        self.pool.free()
