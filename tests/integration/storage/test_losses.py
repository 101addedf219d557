"""A loss stays in the status, the metrics and the JSON API until a user who may alter the cluster dismisses it."""
import json
import re
import subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, Broker, run
from tests.harness.tables import assert_json_has_table, table_rows
from tests.harness.teams import TeamBroker, grant
from tests.harness.terminal import on_terminal


def command(broker, *words):
    return subprocess.run([BUILD + "/penstock", *words, "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=60)


def named_dismissal(broker):
    return re.search(r"`penstock (cluster losses --dismiss \w+)`", command(broker, "cluster", "status").stdout)[1].split()


def with_four_segments(broker):
    client = broker.start().client()
    assert client.create_topic("t", configs=[("segment.bytes", "1048576")])[0] == 0
    for offset in range(4):
        assert client.produce("t", batch([bytes(600000)])) == (0, offset)
    return broker


def lose_oldest_segment(broker):
    broker.stop()
    min(Path(broker.dir, "t-0").glob("*.log")).unlink()
    return broker.start()


def a_loss_stays_until_the_operator_dismisses_it():
    broker = with_four_segments(Broker("stays", http=True))
    assert command(broker, "cluster", "status").returncode == 0
    lose_oldest_segment(broker).kill()
    status = command(broker.start(), "cluster", "status")
    assert status.returncode == 1 and "problem: 1 broker has lost" in status.stdout, status
    assert table_rows(status.stdout, "PARTITION")[0][:4] == ["t-0", "0", "0", "1"]
    lines = [json.loads(line) for line in command(broker, "cluster", "status", "-J").stdout.splitlines()]
    loss, = (line for line in lines if line.get("problem") == "records_lost")
    assert [loss[name] for name in ("topic", "partition", "first_offset", "end_offset", "cause")] == ["t", 0, 0, 1, "start_missing"]
    assert_json_has_table(broker.cli("cluster", "losses"), [loss | {"last": loss["end_offset"] - 1}], "PARTITION",
                          "topic first_offset last node time_ms reason")
    assert re.search(r"PARTITION +FIRST +LAST +BROKER.*\nt-0 +0 +0 +1 ", on_terminal(broker.port, "cluster", "losses", columns=200))
    listed = broker.get("/losses")
    assert listed["complete"] and [one | {"problem": "records_lost", "digest": listed["digest"]} for one in listed["losses"]] == [loss]
    metrics = scrape(broker)
    assert metrics['penstock_health_problems{check="records_lost"}'] == metrics['penstock_log_dir_losses{dir="%s"}' % broker.dir] == 1
    assert [(one["level"], one["link"]) for one in broker.get("/overview")["health"] if "lost records" in one["text"]] == [("bad", "#/disk")]

    seen = named_dismissal(broker)
    refused = command(lose_oldest_segment(broker), *seen)
    assert refused.returncode == 1 and "nothing was dismissed" in refused.stderr and table_rows(refused.stdout, "PARTITION")[1][1:3] == ["1", "1"], refused
    assert broker.ask("DELETE", "/losses/" + seen[-1])[0] == 409 and len(broker.get("/losses")["losses"]) == 2
    seen = named_dismissal(broker)
    assert broker.cli(*seen) == "dismissed 2 losses\n" and broker.has_logged("log.loss.dismissed")
    broker.kill()
    assert command(broker.start(), "cluster", "status").returncode == 0 and command(broker, *seen).returncode == 0
    assert scrape(broker)['penstock_health_problems{check="records_lost"}'] == 0
    broker.stop()


def a_cut_at_a_bad_batch_is_one_loss():
    broker = Broker("cut", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    for offset in range(3):
        assert client.produce("t", batch([b"value %d" % offset])) == (0, offset)
    broker.lose_power()
    broker.lose_journal()
    Path(broker.dir, "recovery-point-offset-checkpoint").unlink(missing_ok=True)
    segment, = Path(broker.dir, "t-0").glob("*.log")
    with segment.open("r+b") as file:
        file.seek(file.read(4096).index(b"value 1"))
        file.write(b"V")
    losses = broker.start().get("/losses")["losses"]
    assert [(loss["cause"], loss["first_offset"], loss["end_offset"]) for loss in losses] == [("end_missing", 1, 3)], losses
    broker.stop()


def a_damaged_list_is_a_loss():
    broker = Broker("damaged").start()
    broker.stop()
    Path(broker.dir, "penstock-losses").write_bytes(b"")
    status = command(broker.start().restart(), "cluster", "status")
    assert status.returncode == 1 and "earlier losses are unknown" in status.stdout, status
    broker.cli(*named_dismissal(broker))
    assert command(broker.restart(), "cluster", "status").returncode == 0
    broker.stop()


def a_dismissal_that_cannot_be_written_fails():
    broker = lose_oldest_segment(with_four_segments(Broker("full", faults=True)))
    broker.fail("pwritev", "penstock-losses", "ENOSPC")
    refused = command(broker, *named_dismissal(broker))
    assert refused.returncode == 1 and "has not dismissed" in refused.stderr, refused
    broker.work()
    assert broker.cli(*named_dismissal(broker)) == "dismissed 1 loss\n"
    broker.stop()


def refusal_of(broker, *words):
    try:
        return broker.command_of("alice", *words)
    except subprocess.CalledProcessError as failure:
        return failure.stderr


def dismissing_needs_alter_on_the_cluster():
    broker = lose_oldest_segment(with_four_segments(TeamBroker("rights")))
    assert "you need DESCRIBE on the cluster" in refusal_of(broker, "cluster", "losses")
    grant(broker.client(), "alice", "DESCRIBE Cluster", "ALL Topic t")
    seen = named_dismissal(broker)
    assert "you need ALTER on the cluster" in refusal_of(broker, *seen)
    assert broker.ask("DELETE", "/losses/" + seen[-1], login="alice:secret")[0] == 403 and named_dismissal(broker) == seen
    grant(broker.client(), "alice", "ALTER Cluster")
    assert broker.ask("DELETE", "/losses/" + seen[-1], login="alice:secret")[0] == 204 and not broker.get("/losses")["losses"]
    broker.stop()


run(a_loss_stays_until_the_operator_dismisses_it, a_cut_at_a_bad_batch_is_one_loss, a_damaged_list_is_a_loss,
    a_dismissal_that_cannot_be_written_fails, dismissing_needs_alter_on_the_cluster)
