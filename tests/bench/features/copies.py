"""Records that the broker copies: into a filtered topic, and from another cluster."""
from pathlib import Path

from tests.bench.features.trial import BROKER, COMMAND, PATIENCE_S, VALUE, item_names, scenario
from tests.harness.penstock import wait_for


@scenario(500000, BROKER)
def filtered_topic(trial, count):
    trial.start()
    trial.command("topics", "create", "tickets")
    trial.command("produce", "tickets", "-K", ":", stdin=("urgent:%s\nnormal:%s\n" % (VALUE, VALUE.upper())) * (count // 2))
    with trial.row("fill a filtered topic with every second record", count, syncs=2, read=count * len(VALUE), written=count * len(VALUE) / 2):
        trial.command("topics", "create", "urgent", "-c", "penstock.copy.of=tickets", "-c", "penstock.copy.filter=key = 'urgent'")
        trial.await_end("urgent", count // 2)
    trial.check_records("urgent", count // 2)


def mirror_settings(trial):
    """Makes the current broker the source."""
    Path(trial.path("source")).write_text("bootstrap.servers=%s\n" % trial.address)
    return ["penstock.mirror.source=" + trial.path("source"), "penstock.mirror.topics=item-.*"]


@scenario(1000000, COMMAND)
def mirror_records(trial, count):
    trial.start()
    trial.command("topics", "create", "item-0")
    trial.fill("item-0", count)
    with trial.row("start a mirror, until it has all records", count, starts=1, syncs=2, written=count * len(VALUE)):
        trial.start(settings=mirror_settings(trial), name="mirror")
        trial.await_end("item-0", count)
    with trial.row("`mirror verify`", count, starts=1, sent=2 * count * len(VALUE)):
        trial.command("mirror", "verify", "--source", trial.path("source"))
    trial.check_records("item-0", count)


@scenario(500, COMMAND)
def mirror_topics(trial, count):
    trial.start()
    names = item_names(count)
    trial.command("topics", "create", *names)
    trial.command("produce", "-J", stdin="".join('{"topic":"%s","payload":"%s"}\n' % (name, VALUE) for name in names))
    with trial.row("start a mirror, until it has all topics of one record", count, starts=1, syncs=2, files=2 * count):
        client = trial.start(settings=mirror_settings(trial), name="mirror").client()
        for name in names:
            wait_for(lambda: client.list_offset(name, -1)[2] == 1, "the copy of " + name, PATIENCE_S)
    with trial.row("`mirror status`", count, starts=1, trips=1, lines=count):
        shown = trial.command("mirror", "status")
    assert all(name in shown for name in names)
