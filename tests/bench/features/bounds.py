"""Measures what each elementary step takes on this machine, without Penstock. A row's lower bound is a sum of such steps."""
import contextlib
import hashlib
import os
import socket
import subprocess
import time
from pathlib import Path

BULK_BYTES = 32 << 20
SLOW_SYNC_S = 0.0025
# The steps, each with its description, the factor from seconds to the unit shown, and that unit.
STEPS = {"syncs": ("a write of 4 KB with its sync", 1e6, "µs"), "trips": ("a round trip", 1e6, "µs"), "starts": ("a program's start", 1e6, "µs"),
         "files": ("a new file", 1e6, "µs"), "hashes": ("a password's hash", 1e6, "µs"), "lines": ("a printed line", 1e9, "ns"),
         "written": ("a MB written and synced", 1e12, "µs"), "read": ("a MB read from the page cache", 1e12, "µs"),
         "sent": ("a MB sent", 1e12, "µs")}


def fastest(count, action):
    """Returns the seconds for one of `count` steps, from the fastest of five runs of `action(run)`."""
    def seconds(run):
        began = time.monotonic()
        action(run)
        return time.monotonic() - began

    return min(map(seconds, range(5))) / count


@contextlib.contextmanager
def connected_to_cat(echoes):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as near, server.accept()[0] as far:
        with subprocess.Popen(["cat"], stdin=far, stdout=far if echoes else subprocess.DEVNULL):
            try:
                yield near
            finally:
                near.shutdown(socket.SHUT_WR)


def measure_steps(folder):
    """Returns the seconds for one of each of STEPS. The last three count bytes."""
    bulk, piece = os.urandom(BULK_BYTES), bytearray(1 << 18)
    with open(Path(folder, "bounds"), "w+b", buffering=0) as file, connected_to_cat(True) as echo, connected_to_cat(False) as sink:
        def write(data):
            os.pwrite(file.fileno(), data, 0)
            os.fdatasync(file.fileno())

        return {"written": fastest(BULK_BYTES, lambda _: write(bulk)),
                "syncs": fastest(50, lambda _: [write(bulk[:4096]) for _ in range(50)]),
                "read": fastest(BULK_BYTES, lambda _: [os.preadv(file.fileno(), [piece], at) for at in range(0, BULK_BYTES, len(piece))]),
                "sent": fastest(BULK_BYTES, lambda _: sink.sendfile(file, 0)),
                "trips": fastest(500, lambda _: [echo.send(b"?") and echo.recv(1) for _ in range(500)]),
                "starts": fastest(10, lambda _: [subprocess.run(["true"], check=True) for _ in range(10)]),
                "files": fastest(200, lambda run: [os.mknod("%s/bounds-%d-%d" % (folder, run, i)) for i in range(200)]),
                "hashes": fastest(1, lambda _: hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 4096)),
                "lines": fastest(100000, lambda _: subprocess.run(["seq", "-f", "item-%g", "100000"], stdout=subprocess.DEVNULL, check=True))}


def bound_seconds(steps, work, is_slow):
    """`work` has the count of each step."""
    return sum(count * (max(steps[step], SLOW_SYNC_S) if is_slow and step == "syncs" else steps[step]) for step, count in work.items())


def describe_steps(steps):
    return "The steps took: %s." % "; ".join("%s, %.0f %s" % (text, steps[step] * factor, unit) for step, (text, factor, unit) in STEPS.items())
