"""The daemons of earlier commits."""
import os
import subprocess

from tests import ROOT

PREVIOUS_RELEASE = "c1aefc54"


def build_commit(commit: str) -> str:
    """Builds the daemon of a commit below build/, and returns its folder."""
    tree = os.path.join(ROOT, "build", "commit-" + commit)
    if not os.path.exists(os.path.join(tree, "Makefile")):
        archive = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
        os.makedirs(tree, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
    subprocess.run(["make", "-s", "-j2", "-C", tree, "CONFIG=release", "BUILD=build/release", "build/release/penstockd"],
                   stdout=subprocess.DEVNULL, check=True)
    return os.path.join(tree, "build", "release")
