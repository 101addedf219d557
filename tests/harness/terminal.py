"""Runs the command `penstock` with a terminal as its standard output and standard error."""
import contextlib
import fcntl
import os
import pty
import struct
import subprocess
import termios

from tests.harness.penstock import BUILD


def start_on_terminal(port, *arguments, columns=80, environment=None, program=BUILD + "/penstock", prefix=()):
    """Returns the process, and the descriptor from which its screen can be read. `prefix` is a command that starts the program."""
    screen, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    variables = os.environ | {"NO_COLOR": "1", "TERM": "xterm", "PENSTOCK_BROKER": "127.0.0.1:%d" % port} | (environment or {})
    process = subprocess.Popen([*prefix, program, *arguments], stdin=subprocess.DEVNULL, stdout=terminal, stderr=terminal, env=variables)
    os.close(terminal)
    return process, screen


def read_screen(screen, until=None):
    """Reads up to the command's end, or until the screen has this text."""
    shown = bytearray()
    with contextlib.suppress(OSError):  # Linux reports the end as EIO
        while (until is None or until.encode() not in shown) and (more := os.read(screen, 65536)):
            shown += more
    return shown.decode(errors="replace").replace("\r\n", "\n")


def on_terminal(port, *arguments, status=0, **more):
    process, screen = start_on_terminal(port, *arguments, **more)
    shown = read_screen(screen)
    os.close(screen)
    assert process.wait() == status, shown
    return shown
