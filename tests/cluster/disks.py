"""Changes to the log directories of a broker while it is down."""
import glob
import os
import shutil
import struct

HEADER_BYTES = 61


def partition_folders(disks: list[str], pattern: str = "*") -> list[str]:
    folders = [folder for disk in disks for folder in sorted(glob.glob(os.path.join(disk, pattern + "-[0-9]")))]
    return [folder for folder in folders if "__cluster_metadata" not in folder]


def batch_positions(segment: str) -> list[int]:
    """Returns where each batch starts and where the last one ends. A killed broker may leave zeros after that."""
    with open(segment, "rb") as f:
        data = f.read()
    positions = [0]
    while positions[-1] + HEADER_BYTES <= len(data):
        end = positions[-1] + 12 + struct.unpack_from(">i", data, positions[-1] + 8)[0]
        if not positions[-1] + HEADER_BYTES <= end <= len(data):
            break
        positions.append(end)
    return positions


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
    for disk in disks:
        shutil.rmtree(disk)
        os.rename(disk + ".backup", disk)
        shutil.rmtree(os.path.join(disk, "controller"), ignore_errors=True)


def lose_tails(disks: list[str], zeros: bool) -> None:
    """Zeroes the second half of every active segment, or truncates it exactly between two batches."""
    for folder in partition_folders(disks):
        for segment in sorted(glob.glob(os.path.join(folder, "*.log")))[-1:]:
            positions = batch_positions(segment)
            middle = positions[(len(positions) - 1) // 2]
            if zeros:
                overwrite(segment, middle, bytes(positions[-1] - middle))
            else:
                os.truncate(segment, middle)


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
        segment = min(glob.glob(os.path.join(folder, "*.log")))
        positions = batch_positions(segment)
        middle = len(positions) // 2
        if middle > 1:
            overwrite(segment, positions[middle] - 4, b"\xff" * 4)
            with open(segment, "rb") as f:
                f.seek(positions[middle - 1])
                offsets[int(folder[-1])] = int.from_bytes(f.read(8), "big")
    return offsets
