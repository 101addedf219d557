"""Gives a process a network namespace of its own, so that tests neither take nor reach each other's ports.

Unlike tests/isolated, this keeps the user's id, because the tests of permissions depend on it."""
import concurrent.futures
import ctypes
import fcntl
import os
import socket
import struct
import subprocess
from pathlib import Path

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
NAME_VARIABLE = "PENSTOCK_NETWORK"


def unshare(flags):
    if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), "unshare")


def enter_user_namespace():
    """An ordinary user may create network namespaces only inside a user namespace. The programs that it starts get no capability from that."""
    user, group = os.geteuid(), os.getegid()
    if user != 0:
        unshare(CLONE_NEWUSER)
        for name, text in ("setgroups", "deny"), ("uid_map", "%d %d 1" % (user, user)), ("gid_map", "%d %d 1" % (group, group)):
            Path("/proc/self", name).write_text(text)


def enter_network_namespace():
    """Moves only the calling thread."""
    unshare(CLONE_NEWNET)
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP))


def prepare():
    """Returns whether start_alone() works on this machine. Call it before the first thread starts.

    Some systems let a user enter a namespace and then refuse everything in it. There is no way back, so a child tries first."""
    child = os.fork()
    if child == 0:
        try:
            enter_user_namespace()
            enter_network_namespace()
            os._exit(0)
        finally:
            os._exit(1)
    is_allowed = os.waitpid(child, 0)[1] == 0
    if is_allowed:
        enter_user_namespace()
    return is_allowed


def start_alone(command, env, **options):
    """Works like subprocess.Popen. The process gets a network that has only a loopback device."""
    def start():
        enter_network_namespace()
        return subprocess.Popen(command, env=env | {NAME_VARIABLE: os.readlink("/proc/thread-self/ns/net")}, **options)

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(start).result()


def is_isolated_by_test(pid):
    """Returns whether the process reaches no other machine, and would not on a machine where start_alone() fails either."""
    has_routes = Path("/proc/%d/net/route" % pid).read_text().splitlines()[1:]
    return not has_routes and os.readlink("/proc/%d/ns/net" % pid) != os.environ.get(NAME_VARIABLE)
