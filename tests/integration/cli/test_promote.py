"""penstock cluster promote: its preconditions, its dry run and its output.

tests/cluster/scenarios/test_promote.py gives the result to real controllers."""
import json
import os
import socket
import subprocess

from tests.harness.batches import batch
from tests.harness.penstock import BUILD, Broker, run


def promote(*arguments: str) -> tuple[int, str, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "promote", *arguments], timeout=60, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    return done.returncode, done.stdout, done.stderr


def files(folder: str) -> dict[str, bytes]:
    found = {}
    for path, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(path, name), "rb") as f:
                found[os.path.relpath(os.path.join(path, name), folder)] = f.read()
    return found


def a_running_broker_is_left_alone() -> None:
    code, _, complaint = promote(broker.dir)
    assert code == 1 and "stop it first" in complaint, complaint


def an_unclean_stop_is_refused() -> None:
    broker.kill()
    code, _, complaint = promote(broker.dir)
    assert code == 1 and "not clean" in complaint, complaint
    broker.start()
    broker.stop()


def options_do_not_make_it_join() -> None:
    """The data directory decides: the broker stays standalone and serves clients, whatever its options say."""
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        alone = broker.settings
        broker.settings = [*alone, "process.roles=broker", "controller.quorum.bootstrap.servers=127.0.0.1:%d" % nobody.getsockname()[1]]
        client = broker.start().client()
        assert client.produce("logs", batch([b"seen"]))[0] == 0
        assert b"seen" in client.fetch("logs", 0)[2]
        broker.stop()
        broker.settings = alone


def a_dry_run_changes_nothing() -> None:
    before = files(broker.dir)
    code, text, complaint = promote("--dry-run", "--controllers", "ctl:9093", broker.dir)
    assert code == 0, complaint
    assert "2 topics with 4 partitions" in text and "controller.quorum.bootstrap.servers=ctl:9093" in text, text
    assert files(broker.dir) == before


def the_metadata_becomes_the_bootstrap_checkpoint() -> None:
    code, text, complaint = promote("-J", broker.dir)
    assert code == 0, complaint
    said = json.loads(text)
    assert (said["promoted"], said["topics"], said["partitions"]) == (True, 2, 4), said
    with open(said["bootstrap"], "rb") as f:
        bootstrap = f.read()
    assert b"orders" in bootstrap and b"logs" in bootstrap
    assert os.path.isdir(said["kept"])


def a_promoted_broker_does_not_start_standalone() -> None:
    done = subprocess.run(broker.command(), timeout=60, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    assert done.returncode != 0 and "process.roles=broker" in done.stdout, done.stdout
    code, _, complaint = promote(broker.dir)
    assert code == 1 and "already" in complaint, complaint


broker = Broker(settings=["penstock.http.listener="]).start()
with_topics = broker.client()
with_topics.create_topic("orders", 3)
with_topics.create_topic("logs")
run(a_running_broker_is_left_alone, an_unclean_stop_is_refused, options_do_not_make_it_join, a_dry_run_changes_nothing,
    the_metadata_becomes_the_bootstrap_checkpoint, a_promoted_broker_does_not_start_standalone)
