"""penstock certs in a directory that already has files."""
import os, socket, subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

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


def all_data_directories_stay_in_the_settings():
    folder, empty, home, used = (TOP / name for name in ("several", "empty", "home", "used"))
    certs(TOP / "earlier", "--user", "first", "--data", home)
    for user, flags in ("second", ["--data", "%s, %s" % (os.path.relpath(empty), home)]), ("third", ["--replace"]):
        certs(folder, "--user", user, *flags)
        assert [Path(path).resolve() for path in settings(folder / "broker.properties")["log.dirs"].split(",")] == [empty, home]
        subprocess.run([PROGRAM, "users", "delete", "-q", user, "--data", home], check=True, timeout=60)
    used.mkdir()
    (used / "meta.properties").write_text((home / "meta.properties").read_text())
    done = subprocess.run([PROGRAM, "certs", TOP / "unmounted", "--user", "admin", "--data", "%s,%s" % (empty, used)],
                          capture_output=True, text=True, timeout=60)
    assert "in another directory" in done.stderr and not empty.exists(), done


def a_separate_metadata_directory_does_not_become_a_data_directory():
    """With that directory as its log.dirs, the broker would find no partition, and start each one again."""
    home = TOP / "metadata"
    broker = Broker("records", ["metadata.log.dir=%s" % home]).start()
    broker.stop()
    records = str(Path(broker.dir).resolve())
    for name, data, log_dirs in ("both", "%s,%s" % (home, records), records), ("alone", home, None):
        for user, flags in (name + "1", ["--data", data]), (name + "2", ["--replace"]):
            certs(TOP / name, "--user", user, *flags)
            found = settings(TOP / name / "broker.properties")
            assert (found.get("log.dirs"), found.get("metadata.log.dir")) == (log_dirs, str(home)), found
            subprocess.run([PROGRAM, "users", "delete", "-q", user, "--data", home], check=True, timeout=60)
    ordinary = Broker("ordinary").start()
    subprocess.run([PROGRAM, "produce", "-q", "-t", "kept", "-b", "127.0.0.1:%d" % ordinary.port], input=b"x\n", check=True, timeout=60)
    ordinary.kill()
    Path(ordinary.dir, "penstock-losses").unlink(missing_ok=True)  # 0.5.0 did not write this file
    unused = Broker("unused").start()
    wait_for(Path(unused.dir, "penstock-losses").exists, "the list of losses")
    unused.kill()
    for killed in ordinary, unused:
        Path(killed.dir, "recovery-point-offset-checkpoint").unlink(missing_ok=True)  # as after a kill before the first checkpoint
        certs(TOP / "both", "--replace", "--data", killed.dir)
        found = settings(TOP / "both/broker.properties")
        assert found["log.dirs"] == str(Path(killed.dir).resolve()), found


def a_client_finds_a_store_beside_its_settings():
    folder, other = TOP / "copied", TOP / "elsewhere"
    certs(folder)
    other.mkdir()
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (folder / "own.properties").write_text("bootstrap.servers=%s:%d\nsecurity.protocol=SSL\nssl.ca.location=ca.pem\n" % closed.getsockname())

        def diagnose():
            return subprocess.run([os.path.abspath(PROGRAM), "doctor", "-F", "../copied/own.properties"], cwd=other,
                                  capture_output=True, text=True, timeout=60).stdout

        assert "refused" in diagnose()
        (other / "ca.pem").write_text("the current directory comes first")
        assert "FAILED settings" in diagnose()


def replace_keeps_listeners_that_were_edited():
    folder = TOP / "edited"
    path = folder / "broker.properties"
    certs(folder)
    path.write_text(path.read_text().replace("listeners=SSL://:9093", "listeners=SSL://:9093,\\\n  PLAINTEXT://127.0.0.1:9092"))
    before = path.read_text()
    done = subprocess.run([PROGRAM, "certs", folder, "--replace", "--port", "9095"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "advertised.listeners" in done.stderr and path.read_text() == before, done


def the_nodes_of_a_cluster_share_an_id_and_keep_their_files():
    folder = os.path.join(TMP, "nodes")

    def run_certs(*words):
        return subprocess.run([os.path.join(BUILD, "penstock"), "certs", folder, *words], capture_output=True, timeout=60).returncode

    def settings(node):
        with open(os.path.join(folder, "node%d.properties" % node)) as f:
            assert os.fstat(f.fileno()).st_mode & 0o077 == 0
            return dict(line.rstrip("\n").split("=", 1) for line in f if line[0] not in "#\n")

    for nodes in "a,b", "a,b,a", "a,b,1@c", "a,b,c d", "a,b,c:65534", "a,b,", "a,b,x@c", "a,b,c;d":
        assert run_certs("--nodes", nodes) == 1 and not os.path.exists(folder), nodes
    assert run_certs("--nodes", "a,b,[::1]:7000", "--user", "admin") == 0
    first = settings(1)
    assert first["controller.quorum.voters"] == "1@a:9094,2@b:9094,3@[::1]:7001" and first["super.users"] == "User:node@penstock;User:admin"
    assert run_certs("--nodes", "a,b,[::1]:7000,9@d", "--replace") == 0 and settings(1) == first
    assert (settings(9)["process.roles"], settings(9)["penstock.cluster.id"]) == ("broker", first["penstock.cluster.id"])
    assert "penstock.scram.initial.users" in first and "penstock.scram.initial.users" not in settings(9)
    assert run_certs("--nodes", "a,b,c", "--user", "other") == 1


run(the_nodes_of_a_cluster_share_an_id_and_keep_their_files, files_go_to_the_directory_that_was_opened, replace_keeps_the_settings_that_no_flag_changes,
    replace_keeps_listeners_that_were_edited, all_data_directories_stay_in_the_settings, a_separate_metadata_directory_does_not_become_a_data_directory,
    a_client_finds_a_store_beside_its_settings)
