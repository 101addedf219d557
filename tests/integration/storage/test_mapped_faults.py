"""A fault on a store into a mapped segment takes its log directory offline, as a failed write does. The daemon keeps running,
the batch is not acknowledged, and the other directory keeps working.  The cases with a failing device need root."""
import ctypes, fcntl, mmap, os, resource, signal, struct, time

from tests.harness.admin import TOPIC, alter
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace, libc
from tests.harness.mapping import HTTP, active_segment, produce_until_mapped, segment_mappings, skip_unless_tmp_is_mapped
from tests.harness.penstock import TMP, Broker, is_sanitized, left_out, run, wait_for
from tests.harness.processes import pidfd_open

STORAGE_ERROR = 56
SYS_PROCESS_MADVISE, MADV_PAGEOUT = 440, 21
FS_IOC_SHUTDOWN, SHUTDOWN_WITHOUT_FLUSH = 0x8004587d, 2
ATTEMPTS = 5
QUIET_SECONDS = 5  # then a log releases its window


class Scene:
    """A daemon with one partition in each of two log directories; the one in `bad_dir` appends through its mapping."""

    def __init__(self, name, parent=TMP):
        # Neither the disk probe nor a checkpoint may find the failure before the append does.
        self.broker = Broker(name, [HTTP, "penstock.log.dirs.stall.ms=0", "replica.high.watermark.checkpoint.interval.ms=3600000"])
        self.bad_dir = os.path.join(parent, name + "-bad")
        self.broker.settings.append("log.dirs=%s,%s" % (self.broker.dir, self.bad_dir))
        self.client = self.broker.start().client()
        assert self.client.create_topic("t", 2)[0] == 0
        self.bad = 0 if os.path.isdir(self.bad_dir + "/t-0") else 1
        self.sent = []
        self.end, self.appended_at = 0, 0
        while self.end < 3 * mmap.PAGESIZE or not 100 < self.end % mmap.PAGESIZE < mmap.PAGESIZE - 1000:
            self.appended_at = time.monotonic()
            self.end += produce_until_mapped(self.broker, self.client, "t", self.sent, self.bad)
        self.segment = active_segment(self.bad_dir, "t", self.bad)

    def produce(self, value):
        error, offset = self.client.produce("t", batch([value]), self.bad)
        if error == 0:
            assert offset == len(self.sent)
            self.sent.append(value)
            self.end += len(batch([value]))
        return error

    def refuses(self, value):
        """Returns False if the machine was so slow that the window may be gone; the case must then be retried."""
        error = self.produce(value)
        if error == 0 and time.monotonic() - self.appended_at >= QUIET_SECONDS:
            self.broker.kill()
            return False
        assert error == STORAGE_ERROR, (error, self.bad_dir)
        return True

    def expect_offline(self):
        assert self.produce(b"later") == STORAGE_ERROR
        assert self.client.fetch("t", 0, self.bad)[0] == STORAGE_ERROR
        wait_for(lambda: any("log.offline" in line and self.bad_dir in line for line in self.broker.text().splitlines()), "log.offline")
        others = []
        produce_until_mapped(self.broker, self.client, "t", others, 1 - self.bad)
        assert self.client.read_all("t", 1 - self.bad) == others
        self.broker.process.send_signal(signal.SIGTERM)
        assert self.broker.process.wait(60) == 1, self.broker.text()[-3000:]

    def expect_after_restart(self, values):
        client = self.broker.start().client()
        assert client.read_all("t", self.bad) == values
        produce_until_mapped(self.broker, client, "t", list(values), self.bad)
        self.broker.stop()


def truncate(name, length):
    scene = Scene(name)
    os.truncate(scene.segment, length(scene.end))
    if not scene.refuses(b"x" * 100):
        return False
    scene.expect_offline()
    scene.broker.lose_journal(scene.bad_dir)
    scene.expect_after_restart(scene.sent[:length(scene.end) // (scene.end // len(scene.sent))])
    return True


def a_segment_is_truncated_from_outside():
    """The next batch fits into the page in which the last one ends, so only the first two cases make its store fault."""
    lengths = {"empty": lambda end: 0, "page-boundary": lambda end: end - end % mmap.PAGESIZE, "one-byte": lambda end: end - 1,
               "last-batch": lambda end: end, "inside-next-batch": lambda end: end + 30}
    for name, length in lengths.items():
        assert any(truncate("%s-%d" % (name, attempt), length) for attempt in range(ATTEMPTS)), name


def a_store_faults_on_a_user_worker():
    """Compressing the batch would take the event loop too long."""
    def attempt(name):
        scene = Scene(name)
        assert alter(scene.client, TOPIC, "t", {"compression.type": "gzip"})[0] == 0
        os.truncate(scene.segment, 0)
        is_refused = scene.refuses(bytes(300000))
        if is_refused:
            assert alter(scene.client, TOPIC, "t", {"compression.type": None})[0] == 0
            scene.expect_offline()
        return is_refused

    assert any(attempt("user-worker-%d" % number) for number in range(ATTEMPTS))


def is_cached(path, position):
    with open(path, "rb") as f, mmap.mmap(f.fileno(), 1, access=mmap.ACCESS_COPY, offset=position - position % mmap.PAGESIZE) as page:
        resident = ctypes.c_ubyte()
        assert libc.mincore(ctypes.byref(ctypes.c_char.from_buffer(page)), ctypes.c_size_t(1), ctypes.byref(resident)) == 0
    return bool(resident.value & 1)


def evict(scene):
    """Makes the kernel drop the page that the next batch goes to, as it does when memory is short. One attempt may leave it."""
    def is_evicted():
        page_out(scene)
        return not is_cached(scene.segment, scene.end)

    wait_for(is_evicted, "the eviction")


def page_out(scene):
    process = pidfd_open(scene.broker.process.pid)
    with open(scene.segment, "rb") as f:
        os.fsync(f.fileno())
        for address, length in segment_mappings(scene.broker, scene.bad_dir):
            part = (ctypes.c_size_t * 2)(address, length)
            if libc.syscall(SYS_PROCESS_MADVISE, process, part, ctypes.c_size_t(1), MADV_PAGEOUT, 0) < 0:
                raise Unavailable("no process_madvise: " + os.strerror(ctypes.get_errno()))
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    os.close(process)


def fail_device(name, kind, size):
    disk = Disk(name, 320, kind)
    scene = Scene("evicted-" + name, disk.path)
    evict(scene)
    assert scene.produce(b"the device still works") == 0
    disk.sync()
    evict(scene)
    with disk.failing():
        if not scene.refuses(b"x" * size):
            return False
        scene.expect_offline()
    disk.unmount()
    disk.mount()
    scene.expect_after_restart(scene.sent)
    return True


def an_evicted_page_cannot_be_read_back():
    for kind, size in (("ext4", 100), ("xfs", 6000)):  # ordinary and non-temporal stores
        try:
            enter_mount_namespace()
            assert any(fail_device("%s-%d" % (kind, attempt), kind, size) for attempt in range(ATTEMPTS)), kind
        except Unavailable as why:
            left_out(why)


def a_failed_file_system_is_noticed_although_no_store_faults():
    try:
        enter_mount_namespace()
        disk = Disk("shut-down", 64, "ext4")
    except Unavailable as why:
        left_out(why)
        return
    scene = Scene("failed", disk.path)
    with open(scene.segment, "rb") as f:
        fcntl.ioctl(f, FS_IOC_SHUTDOWN, struct.pack("I", SHUTDOWN_WITHOUT_FLUSH))
    if scene.produce(b"into a page that is writable") == 0:
        wait_for(lambda: "(the file system has failed)" in scene.broker.text(), "the broker to notice")
    scene.expect_offline()


def any_other_bus_error_still_ends_the_daemon():
    if is_sanitized():
        return left_out("the sanitizer's own handler reports a bus error")
    scene = Scene("signal")
    resource.prlimit(scene.broker.process.pid, resource.RLIMIT_CORE, (0, 0))
    scene.broker.process.may_crash = True
    scene.broker.process.send_signal(signal.SIGBUS)
    assert scene.broker.process.wait(60) == -signal.SIGBUS
    scene.expect_after_restart(scene.sent)


skip_unless_tmp_is_mapped()
run(a_segment_is_truncated_from_outside, a_store_faults_on_a_user_worker, an_evicted_page_cannot_be_read_back,
    a_failed_file_system_is_noticed_although_no_store_faults, any_other_bus_error_still_ends_the_daemon)
