"""penstock certs in a directory that already has files."""
import os, subprocess
from pathlib import Path

from penstock import BUILD, TMP, run

PROGRAM = os.path.join(BUILD, "penstock")
TOP = Path(TMP).resolve()


def certs(folder, *arguments):
    subprocess.run([PROGRAM, "certs", "-q", folder, *arguments], check=True, timeout=60)


def files_go_to_the_directory_that_was_opened():
    folder, moved, other = TOP / "opened", TOP / "moved", TOP / "other"
    certs(folder)
    certs(other)
    (folder / "broker.pem").unlink()
    os.mkfifo(folder / "broker.pem")  # the command waits here, when it reads the broker's host names
    process = subprocess.Popen([PROGRAM, "certs", "-q", folder, "--client", "bob"])
    with open(folder / "broker.pem", "w"):
        folder.rename(moved)
        folder.symlink_to(other)
    assert process.wait(60) == 0
    assert list(other.glob("bob.*")) == []
    assert (moved / "ca.pem").read_text() in (moved / "bob.pem").read_text()


run(files_go_to_the_directory_that_was_opened)
