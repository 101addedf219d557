"""Changes to the log directories of a broker while it is down."""
import contextlib
import glob
import os
import random
import shutil

from tests.harness.batches import raw_batches


def partition_folders(disks: list[str], pattern: str = "*") -> list[str]:
    folders = [folder for disk in disks for folder in sorted(glob.glob(os.path.join(disk, pattern + "-[0-9]")))]
    return [folder for folder in folders if "__cluster_metadata" not in folder]


def segments(folder: str) -> list[str]:
    return sorted(glob.glob(os.path.join(folder, "*.log")))


def sealed_segments(folder: str) -> list[str]:
    """A seal ends with a snapshot at the segment's end. What an earlier crash leaves of a segment counts as a power loss."""
    end = max(map(base_offset, glob.glob(os.path.join(folder, "*.snapshot"))), default=0)
    listed = segments(folder)
    return [segment for segment, following in zip(listed, listed[1:], strict=False) if base_offset(following) <= end]


def base_offset(segment: str) -> int:
    return int(os.path.basename(segment)[:20])


def content(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


def batch_positions(segment: str) -> list[int]:
    """Returns where each batch starts and where the last one ends."""
    return [0, *(raw.position + len(raw.data) for raw in raw_batches(content(segment)))]


def recovery_point(folder: str) -> int:
    """Returns the offset below which the broker has recorded that the partition is synced."""
    disk, name = os.path.split(folder)
    checkpoint = os.path.join(disk, "recovery-point-offset-checkpoint")
    rows = [line.split() for line in content(checkpoint).decode().splitlines()] if os.path.exists(checkpoint) else []
    return next((int(row[2]) for row in rows if len(row) == 3 and "-".join(row[:2]) == name), 0)


def overwrite(path: str, position: int, data: bytes) -> None:
    with open(path, "r+b") as f:
        f.seek(position)
        f.write(data)


def wipe(disks: list[str]) -> None:
    for disk in disks:
        shutil.rmtree(disk)
        os.mkdir(disk)


def back_up(disks: list[str]) -> None:
    for disk in disks:
        shutil.copytree(disk, disk + ".backup")


def restore(disks: list[str]) -> None:
    """Leaves out the controller's folder, as the manual demands: with it, the node would vote with an old log."""
    for disk in disks:  # the directory itself stays, as a mount point does, or the bucket would take the node for a clone
        for name in os.listdir(disk):
            path = os.path.join(disk, name)
            (shutil.rmtree if os.path.isdir(path) else os.remove)(path)
        for name in os.listdir(disk + ".backup"):
            os.rename(os.path.join(disk + ".backup", name), os.path.join(disk, name))
        os.rmdir(disk + ".backup")
        shutil.rmtree(os.path.join(disk, "controller"), ignore_errors=True)


def lose_tails(disks: list[str], zeros: bool) -> None:
    """Zeroes the second half of every active segment, or truncates it exactly between two batches."""
    for folder in partition_folders(disks):
        for segment in segments(folder)[-1:]:
            positions = batch_positions(segment)
            middle = positions[(len(positions) - 1) // 2]
            if zeros:
                overwrite(segment, middle, bytes(positions[-1] - middle))
            else:
                os.truncate(segment, middle)


def lose_unsynced_tail(folder: str, chance: random.Random, synced_topic: str) -> None:
    """Truncates the active segment at any byte above the recovery point.

    A coordinator has also synced what concerns a synced topic."""
    for segment in segments(folder)[-1:]:
        batches, synced = list(raw_batches(content(segment))), recovery_point(folder)
        producers = {raw.producer for raw in batches if synced_topic.encode() in raw.data} - {-1}
        synced = max([synced, *(raw.end for raw in batches if synced_topic.encode() in raw.data or raw.producer in producers)])
        safe = sum(len(raw.data) for raw in batches if raw.base < synced)
        os.truncate(segment, chance.randint(safe, sum(len(raw.data) for raw in batches)))


def write_back_some(disks: list[str], chance: random.Random) -> None:
    """Syncs about half of the active segments of a running broker, as the kernel may do in any order."""
    for folder in partition_folders(disks):
        for segment in segments(folder)[-1:] if chance.random() < 0.5 else []:
            with contextlib.suppress(OSError), open(segment, "rb") as f:
                os.fdatasync(f)


def pretend_reboot(disks: list[str]) -> None:
    for path in filter(os.path.exists, (os.path.join(disk, "last-boot") for disk in disks)):
        overwrite(path, len("boot "), b"earlier")


def spoil_segment(segment: str, how: str) -> None:
    """how: "missing" removes the segment with its indexes, "empty" leaves no byte, and "damaged" changes a batch in the middle."""
    if how == "missing":
        for path in glob.glob(segment.removesuffix("log") + "*"):
            os.remove(path)
    elif how == "empty":
        os.truncate(segment, 0)
    else:
        positions = batch_positions(segment)
        overwrite(segment, positions[len(positions) // 2] - 4, b"\xff" * 4)


def remove_partitions(disks: list[str], topic: str) -> None:
    for folder in partition_folders(disks, topic):
        shutil.rmtree(folder)


def garble_topic_ids(disks: list[str], topic: str) -> None:
    for folder in partition_folders(disks, topic):
        overwrite(os.path.join(folder, "partition.metadata"), 0, b"\xff" * 20)


def garble_batches(disks: list[str], topic: str) -> dict[int, int]:
    """Changes the last bytes of a batch in the middle of each partition's first segment. Returns its offset by partition."""
    offsets = {}
    for folder in partition_folders(disks, topic):
        segment = segments(folder)[0]
        positions = batch_positions(segment)
        middle = len(positions) // 2
        if middle > 1:
            overwrite(segment, positions[middle] - 4, b"\xff" * 4)
            with open(segment, "rb") as f:
                f.seek(positions[middle - 1])
                offsets[int(folder[-1])] = int.from_bytes(f.read(8), "big")
    return offsets
