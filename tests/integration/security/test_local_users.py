"""The machine's other users can read neither the data directory, nor a password in the process list."""
import os
import re
import subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

OPTIONS = Path(__file__).resolve().parents[3] / "broker/core/options/options.def"
os.umask(0o022)


def readable_by_others(path):
    if not path.stat().st_mode & 0o005:
        return []
    return [found for inner in path.iterdir() for found in readable_by_others(inner)] if path.is_dir() else [path]


def secrets_readable_by_others(broker):
    return [path for path in readable_by_others(Path(broker.dir)) if re.search(b"card-4111|alice", path.read_bytes())]


def filled(name):
    broker = Broker(name).start()
    broker.cli("users", "create", "alice", stdin="correct horse\n")
    broker.cli("produce", "payments", stdin="card-4111\n")
    broker.kill()  # the journal keeps the record too
    return broker


def a_new_directory_is_open_to_its_group_alone():
    broker = filled("new")
    modes = {path.stat().st_mode & 0o777 for path in [Path(broker.dir), *Path(broker.dir).rglob("*")]}
    assert not any(mode & 0o007 for mode in modes) and {0o750, 0o640} <= modes, [oct(mode) for mode in modes]


def an_existing_directory_is_closed():
    """The broker may not change a volume that belongs to another user, or a shared directory."""
    for name, mode, owner, mode_after in (("own", 0o2775, -1, 0o2770), ("shared", 0o1777, -1, 0o1777), ("volume", 0o777, 4711, 0o777)):
        broker = filled(name)
        bystander, target = Path(broker.dir, "notes"), Path(TMP, name + ".txt")
        bystander.write_text("mine")
        target.write_text("mine")
        subprocess.run(["chmod", "-R", "o+rX", broker.dir], check=True)
        Path(broker.dir, "link-1.txt").symlink_to(target)
        os.chmod(broker.dir, mode)
        try:
            os.chown(broker.dir, owner, -1)
        except OSError:
            continue  # only root can give a directory away
        assert len(secrets_readable_by_others(broker)) >= 2
        assert broker.start().cli("consume", "payments", "-o", "beginning", "-e") == "card-4111\n"
        broker.stop()
        assert secrets_readable_by_others(broker) == [] and os.stat(broker.dir).st_mode & 0o7777 == mode_after, name
        assert bystander.stat().st_mode & target.stat().st_mode & 0o004


def shown(process, mark):
    """Returns the process's line in ps, once the program has started and has overwritten something."""
    return wait_for(lambda: mark in (line := Path("/proc/%d/cmdline" % process.pid).read_text().replace("\0", " ")) and line, mark + " in ps")


def the_broker_hides_its_passwords_and_still_has_them():
    settings = ["listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-512", "penstock.scram.initial.users=ann='hunter2'"]
    broker = Broker("secured", settings).start()
    line = shown(broker.process, "initial.users=***")
    assert "hunter2" not in line and " sasl.enabled.mechanisms=SCRAM-SHA-512 " in line, line
    login = ["-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=ann", "-Xsasl.password=hunter2"]
    producer = subprocess.Popen([BUILD + "/penstock", "produce", "orders", "-b", "127.0.0.1:%d" % broker.port, *login], stdin=subprocess.PIPE)
    line = shown(producer, "password=***")
    assert "hunter2" not in line and " sasl.username=ann " in line, line
    producer.communicate(b"one\n")
    assert broker.cli("consume", "orders", "-o", "beginning", "-e", *login) == "one\n"
    broker.stop()


def every_form_of_a_secret_is_hidden():
    keys = [key for key in re.findall(r'^OPTION\(\w+, "([^"]+)", STR, [^"]*"", .*?\bSECRET\b', OPTIONS.read_text(), re.M) if "certificate" not in key]
    secrets = ["--set=%s=hunter2" % key for key in keys] + [
        "SCRAM-SHA-512=[iterations=8192,password=hunter2]", "https://ann:hunter2@registry.invalid", "sasl.oauthbearer.client.secret=hunter2",
        'sasl.jaas.config=Module required username="ann" password="hunter2";']
    harmless = ["ssl.key.password=${env:KEY}", "http://registry.invalid:8081", "ssl.key.location=key.pem", "ann@example.com"]
    os.mkfifo(TMP + "/settings")  # the program waits for this file
    process = subprocess.Popen([BUILD + "/penstockd", "-c", TMP + "/settings", "--check-config", *harmless, *secrets, "last.password=x"])
    try:
        line = shown(process, "last.password=*")
    finally:
        process.kill()
    assert len(keys) >= 10 and "hunter2" not in line and " ".join(harmless) in line, line


run(a_new_directory_is_open_to_its_group_alone, an_existing_directory_is_closed, the_broker_hides_its_passwords_and_still_has_them,
    every_form_of_a_secret_is_hidden)
