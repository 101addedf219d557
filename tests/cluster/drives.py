"""The drive of a node, which can lose power, fill up and stall: a real file system for root, and an imitation for other users."""
import contextlib
import fcntl
import os
import random
import struct
import subprocess

from tests.cluster import disks
from tests.cluster.testbed import Daemon
from tests.harness import file_systems
from tests.harness.skips import left_out

MEGABYTES = 512
FIFREEZE, FITHAW, EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0xC0045877, 0xC0045878, 0x8004587D, 2


def copy_folder(source: str, target: str) -> None:
    os.makedirs(os.path.dirname(target), exist_ok=True)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], stderr=subprocess.DEVNULL)  # a running node may remove files meanwhile


def can_mount() -> bool:
    try:
        file_systems.enter_mount_namespace()
        probe = file_systems.Disk("probe", 16, "ext4")
    except file_systems.Unavailable as reason:
        left_out("%s; the run cuts tails and injects errors instead" % reason)
        return False
    probe.unmount()
    os.remove(probe.image)
    return True


class LoopDrive:
    """ext4 or XFS on a loop device, which holds the data of the broker and of its controller."""

    def __init__(self, daemon: Daemon, kind: str = "ext4") -> None:
        """The file system is mounted at daemon.dir, and holds daemon.disks[0]."""
        self.daemon, self.is_stalled = daemon, False
        self.disk = file_systems.Disk(os.path.basename(daemon.dir), MEGABYTES, kind)

    def control(self, request: int, argument: int = 0) -> None:
        descriptor = os.open(self.disk.path, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, request, struct.pack("I", argument))
        finally:
            os.close(descriptor)

    def sync(self) -> None:
        self.disk.sync()

    def cut_power(self) -> None:
        """From now on nothing reaches the device, not even the journal. The node's processes must be suspended."""
        self.control(EXT4_IOC_SHUTDOWN, NOLOGFLUSH)

    def restore_power(self, chance: random.Random) -> None:
        """The node's processes must be dead. Raises AssertionError while the kernel still holds their files."""
        assert subprocess.run(["umount", self.disk.path], stderr=subprocess.DEVNULL).returncode == 0, "%s is busy" % self.disk.path
        self.disk.mount()

    def fill(self) -> None:
        self.disk.fill()

    def free(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            self.disk.free()
        self.sync()

    def stall(self) -> None:
        self.is_stalled = True
        self.control(FIFREEZE)

    def resume(self) -> None:
        if self.is_stalled:
            self.control(FITHAW)
        self.is_stalled = False

    def close(self, keep: bool) -> None:
        """Unmounts the file system, which also detaches the device. With `keep`, a copy of the data takes its place."""
        copy = self.disk.path + ".kept"
        if keep:
            copy_folder(self.daemon.disks[0], os.path.join(copy, os.path.basename(self.daemon.disks[0])))
        subprocess.run(["umount", "--lazy", self.disk.path])
        os.remove(self.disk.image)
        if keep:
            os.rename(copy, self.disk.path)


class FolderDrive:
    """A folder, and the failing file operations of penstockd-faults. The controller notices none of these faults."""

    def __init__(self, daemon: Daemon, synced_topic: str) -> None:
        """synced_topic: the prefix of the topics that sync every record; "" for a durable broker."""
        self.daemon, self.synced_topic, self.is_full = daemon, synced_topic, False

    def sync(self) -> None:
        """Only the recovery points count here."""

    def cut_power(self) -> None:
        """The tails are cut once the node is dead."""

    def restore_power(self, chance: random.Random) -> None:
        for folder in disks.partition_folders(self.daemon.disks):
            if not os.path.basename(folder).startswith(self.synced_topic):
                disks.lose_unsynced_tail(folder, chance, self.synced_topic)
        disks.pretend_reboot(self.daemon.disks)

    def fill(self) -> None:
        self.is_full = True
        self.resume()

    def free(self) -> None:
        self.is_full = False
        self.resume()

    def stall(self) -> None:
        self.daemon.fail("*", self.daemon.dir + "/", "HOLD")

    def resume(self) -> None:
        if self.is_full:
            self.daemon.fail("pwritev", self.daemon.dir + "/*.log", "ENOSPC")
        else:
            self.daemon.work()

    def close(self, keep: bool) -> None:
        """The run removes the folder."""
