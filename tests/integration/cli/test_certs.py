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


def settings(path):
    pairs = [line.split("=", 1) for line in path.read_text().splitlines() if "=" in line and line[0] != "#"]
    assert len(pairs) == len(dict(pairs)), pairs
    return dict(pairs)


def replace_keeps_the_settings_that_no_flag_changes():
    folder, data = TOP / "kept", TOP / "data"
    path = folder / "broker.properties"
    certs(folder, "--data", data, "--port", "9095", "--host", "one.example")
    path.write_text(path.read_text() + "# edited\nnum.partitions=3")
    before, expected = path.read_text(), settings(path)
    certs(folder, "--replace")
    assert path.read_text() == before
    assert settings(folder / "client.properties")["bootstrap.servers"] == "one.example:9095"
    for flags, changes in (
            (["--host", "::1"], {"advertised.listeners": "SSL://[::1]:9095"}),
            (["--port", "9096"], {"listeners": "SSL://:9096", "advertised.listeners": "SSL://[::1]:9096"}),
            (["--data", TOP / "new"], {"log.dirs": str(TOP / "new")})):
        certs(folder, "--replace", *flags)
        expected.update(changes)
        assert settings(path) == expected and "# edited\n" in path.read_text(), flags
    certs(folder, "--replace", "--user", "admin")
    found = settings(path)
    assert (found["listeners"], found["log.dirs"], found["num.partitions"]) == ("SASL_SSL://:9096", str(TOP / "new"), "3"), found
    assert "ssl.client.auth" not in found and (TOP / "new/meta.properties").exists()
    certs(folder, "--replace", "--port", "9097")
    assert settings(path) == {**found, "listeners": "SASL_SSL://:9097", "advertised.listeners": "SASL_SSL://[::1]:9097"}


def replace_keeps_listeners_that_were_edited():
    folder = TOP / "edited"
    path = folder / "broker.properties"
    certs(folder)
    path.write_text(path.read_text().replace("listeners=SSL://:9093", "listeners=SSL://:9093,\\\n  PLAINTEXT://127.0.0.1:9092"))
    before = path.read_text()
    done = subprocess.run([PROGRAM, "certs", folder, "--replace", "--port", "9095"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "advertised.listeners" in done.stderr and path.read_text() == before, done


run(files_go_to_the_directory_that_was_opened, replace_keeps_the_settings_that_no_flag_changes,
    replace_keeps_listeners_that_were_edited)
