"""A list is one table on a terminal and in a pipe, -J has its figures, and -q its names."""
import contextlib
import json
import os
import re
import select
import socket
import subprocess
import unicodedata

from tests.cluster.links import Link
from tests.harness.groups import commit_request
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.tables import assert_json_has_table, table_rows
from tests.harness.terminal import on_terminal
from tests.integration.cli.pipelines import QUICK_BROKER, SECONDS, command, fill, members, penstock, running

LONG = "warehouse.cold-storage.sensor-readings.eu-central-1.v2"
broker = Broker("tables", [*QUICK_BROKER, AUTHORIZER, "allow.everyone.if.no.acl.found=true", "offsets.topic.num.partitions=1",
                           "transaction.state.log.num.partitions=1"]).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port, XDG_CONFIG_HOME=TMP)


def width(line):
    return sum(2 if unicodedata.east_asian_width(character) == "W" else 1 for character in line)


def shown(line, **more):
    text = on_terminal(broker.port, *line.split(), **more)
    print("$ penstock", line + "\n" + text)
    return text


def ageless(text):
    """The time lag grows between two commands."""
    return re.sub(r" +(\d+(ms|m|s))+\b", " AGE", text) if "TIME-LAG" in text else text


def rows(line):
    return {cells[0]: cells[1:] for cells in (re.split("  +", row.strip()) for row in shown(line, columns=200).splitlines())}


def objects(line):
    return list(map(json.loads, broker.cli(*line.split(), "-J").splitlines()))


def check_json(line, heading, fields):
    assert_json_has_table(broker.cli(*line.split()), broker.cli(*line.split(), "-J"), heading, fields)


def one_is_singular():
    fill("single")
    assert ": 1 topic, 1 partition\n" in shown("cluster status")
    assert b": 1 topic, 1 partition\n" in penstock("cluster status")


def topics_show_their_figures():
    fill("orders", 100, partitions=3)
    penstock("records delete orders -p 0 -o 10 --execute -q")
    penstock("topics create state -c cleanup.policy=compact")
    penstock("topics create ledger -c retention.ms=-1")
    penstock("topics create %s -c retention.bytes=10GB -c retention.ms=36h" % LONG)
    penstock("groups reset-offsets billing -t orders --to-offset 60 --execute")
    table = rows("topics list")
    assert list(table) == ["TOPIC", "ledger", "orders", "single", "state", LONG, "__consumer_offsets"]
    assert table["orders"][:3] == ["3", "1", "290"] and "size " + table["orders"][3] in penstock("topics describe orders").decode()
    assert [table[name][4] for name in ("orders", "state", "ledger", LONG)] == ["7d", "compact", "forever", "1d12h, 10.0 GB"]
    assert penstock("topics list -q").decode().splitlines() == shown("topics list -q").splitlines() == sorted(list(table)[1:])


def groups_show_members_and_lag():
    penstock("groups reset-offsets workers --share -t orders --to-offset 90 --execute")
    with running("consume --commit-unread -G live orders -X client.id=the-billing-service"):
        wait_for(lambda: members("live") == [3], "the member", SECONDS)
        table = rows("groups list")
        assert table["billing"][:4] == ["classic", "Empty", "0", "120"] and table["workers"][:4] == ["share", "Empty", "0", "30"]
        assert table["live"][1:3] == ["Stable", "1"]
        heading, row = shown("groups describe live", columns=200).splitlines()[1:3]
        assert row[heading.index("HOST"):].startswith("/127.0.0.1") and row[heading.index("CLIENT"):] == "the-billing-service"
        assert max(map(width, (shown("groups describe live") + shown("groups members live")).splitlines())) <= 80
        assert max(map(width, shown("groups describe live", columns=72).splitlines())) <= 72, "80 columns have room for a large lag"
        check_json("groups members live", "MEMBER", "member client host partitions")
        check_json("groups describe live", "TOPIC", "topic partition committed end lag lag_s member host client")
        member = penstock("groups members live -q").decode()
        assert member == json.loads(penstock("groups members live -J"))["member"] + "\n"
        assert member[:-1] in penstock("groups describe live").decode() and member[:-1] not in shown("groups describe live")
    assert table_rows(penstock("groups list").decode(), "GROUP")[0][:5] == ["billing", "classic", "Empty", "0", "120"]


def names_stay_text_and_keep_the_columns():
    for name in "注文の処理", "café", "red\033[31m\n":
        broker.cli("groups", "reset-offsets", name, "-t", "orders", "--to-latest", "--execute")
    text = shown("groups list")
    assert "red\\x1b[31m\\x0a" in text and "\033" not in text and len(set(map(width, text.splitlines()))) == 1
    assert ageless(broker.cli("groups", "list")) == ageless(text) and "\nred\\x1b[31m\\x0a\n" in broker.cli("groups", "list", "-q")


def every_list_has_headings_and_fits():
    for line in ("queues create mail", "queues send mail --delay 1h", "users create alice", "acls allow alice read topic shop- --prefix",
                 "quotas set -u alice producer_byte_rate=1000", "produce single -X transactional.id=import", "profiles save here"):
        broker.cli(*line.split(), stdin="a-long-line-of-input\n")
    for line, heading, cell in (
            ("topics list", "RETENTION", LONG), ("topics describe orders", "LEADER", "100"), ("groups describe workers", "MEMBERS", "90"),
            ("groups reset-offsets billing -t orders --to-offset 77 --execute", "NEW-OFFSET", "77"), ("queues list", "READY", "mail"),
            ("queues describe mail", "READY", "mail"), ("scheduled list mail.later", "STATE", "waiting"), ("users list", "USER", "alice"),
            ("acls list", "PRINCIPAL", "shop- (prefix)"), ("quotas list", "QUOTA", "1000"), ("transactions list --all", "STATE", "import"),
            ("transactions describe import", "TIMEOUT", "1m"), ("profiles list", "PROFILE", "here"), ("offsets orders", "RECORDS", "90"),
            ("configs describe -t state -a", "SOURCE", "compact"), ("cluster describe", "PORT", str(broker.port)),
            ("cluster api-versions", "MAX", "Produce"), ("du", "SIZE", "total"), ("du -l", "FREE", "tables")):
        lines = [row for row in shown(line).splitlines() if not row.startswith("penstock ")]
        assert any(heading in row.split() for row in lines) and any(cell in row for row in lines) and max(map(width, lines)) <= 80, line
        if line.split()[0] != "du":  # the sizes change meanwhile
            assert ageless(re.sub("(?m)^penstock .*\n", "", shown(line, columns=1000))) == ageless(broker.cli(*line.split()))
    assert shown("topics list", columns=40) == broker.cli("topics", "list"), "a table that cannot fit stays whole"


def json_has_every_figure():
    """The tests of losses, moves, streams groups, schemas, the mirror and the bucket check the other tables."""
    transaction = "transactional_id state %s coordinator"
    for line, heading, fields in (
            ("groups reset-offsets billing -t orders --to-offset 77 --execute", "TOPIC", "topic partition offset"),
            ("offsets orders single", "TOPIC", "topic partition start end records"),
            ("offsets orders single --time max-timestamp", "TOPIC", "topic partition offset timestamp"),
            ("scheduled list mail.later", "PARTITION", "partition offset state due_ms id key"),
            ("users list", "USER", "user mechanisms"), ("profiles list", "PROFILE", "profile current"),
            ("acls list", "PRINCIPAL", "principal permission operation resource host name"),
            ("transactions list --all", "TRANSACTIONAL-ID", transaction % "producer_id"),
            ("transactions describe import", "ID", transaction % "open_ms timeout_ms producer_id producer_epoch"),
            ("configs describe -t state -a", "SETTING", "name source value"), ("cluster describe", "BROKER", "broker host port rack"),
            ("cluster api-versions", "KEY", "key name min max"),
            ("cluster quorum", "NODE", "node role directory_id lag last_fetch_ms_ago address"),
            ("du ledger", "TOPIC", "topic bytes partitions"), ("du -p ledger", "PARTITION", "partition bytes")):
        check_json(line, heading, fields)
    for line, heading, fields in (("groups list", "GROUP", "group type state members lag age"),
                                  ("groups describe workers", "TOPIC", "topic partition start end lag age members")):
        assert_json_has_table(broker.cli(*line.split()), [one | {"age": one["lag_s"] and one["lag_s"] * 1000} for one in objects(line)], heading, fields)
    topics = {one["topic"]: one for one in objects("topics list")}
    assert_json_has_table(broker.cli("topics", "list").replace(", 10.0 GB", "").replace("compact", "forever"), list(topics.values()), "TOPIC",
                          "topic partitions replicas records bytes retention.ms")
    assert topics[LONG]["retention"] == {"ms": 36 * 3600000, "bytes": 10**10, "compact": False} and topics["state"]["retention"]["compact"]
    assert_json_has_table(broker.cli("topics", "describe", "orders"), objects("topics describe orders")[0]["partitions"], "PARTITION",
                          "partition leader epoch replicas isr start end bytes")
    for line in "queues list", "queues describe mail":
        assert_json_has_table(broker.cli(*line.split()), [one | {"age": one["status"]["oldest_age_ms"] or None} for one in objects(line)], "QUEUE",
                              "name status.ready status.running status.delayed status.dead status.held age")
    quotas = [one | {"quota": name, "value": value} for one in objects("quotas list") for name, value in one["quotas"].items()]
    assert_json_has_table(broker.cli("quotas", "list"), quotas, "USER", "user client_id ip quota value")
    (path, node, size, free, partitions), = table_rows(broker.cli("du", "-l", "-B"), "DIRECTORY")
    directory, = objects("du -l")
    assert [path, node, partitions] == [str(directory[name]) for name in ("dir", "broker", "partitions")]
    assert 0.5 < int(size) / directory["bytes"] < 2 and 0.5 < int(free) / directory["usable_bytes"] < 2, "both change meanwhile"


def quiet_prints_only_names():
    for line, names in (("queues list", "mail"), ("users list", "alice"), ("profiles list", "here"), ("transactions list --all", "import"),
                        ("cluster describe", "1"), ("cluster quorum", "1"), ("du orders", "orders"), ("du -l", broker.dir),
                        ("configs describe -t state cleanup.policy", "cleanup.policy"), ("quotas list", "user alice"),
                        ("acls list", "allow alice read topic shop- --prefix"), ("scheduled list mail.later", "-p 0 -o 0")):
        assert broker.cli(*line.split(), "-q") == names + "\n"
    assert broker.cli("offsets", "orders", "-q") == broker.cli("offsets", "orders"), "its rows have no names"
    for line in "topics list", "groups list", "queues list":
        def sent(flags, line=line):
            said = subprocess.run(command(line + flags), capture_output=True, text=True, check=True, timeout=SECONDS).stderr
            return set(re.findall("ListOffsets|DescribeLogDirs|OffsetFetch|DescribeShareGroupOffsets", said))

        assert sent(" -vv") and not sent(" -vv -q"), line


def a_long_value_breaks_only_between_words():
    broker.cli("acls", "allow", "alice", "read", "group", LONG, "--prefix")
    text = shown("acls list")
    assert LONG in text and max(map(width, text.splitlines())) <= 80
    assert shown("users list", columns=32).splitlines()[1:] == ["alice  SCRAM-SHA-256 (4096), ", "       SCRAM-SHA-512 (4096)"]


class PairingLink(Link):
    """Holds back the requests for one of two groups until the client has asked for the other too."""
    asked = b""

    def carry(self, client):
        held = b""
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", broker.port)) as server:
            while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
                if source is server:
                    client.sendall(data)
                    continue
                held += data
                self.asked += data
                if (b"billing" in self.asked) == (b"archive" in self.asked):
                    server.sendall(held)
                    held = b""


def a_group_does_not_wait_for_the_one_before():
    penstock("groups reset-offsets archive -t orders --to-offset 99 --execute")
    link = PairingLink()
    broker.stop()
    broker.settings.append("advertised.listeners=PLAINTEXT://127.0.0.1:%d" % link.port)
    broker.start()
    table = rows("groups list -b 127.0.0.1:%d" % link.port)
    assert (table["archive"][3], table["billing"][3]) == ("3", "69")
    broker.settings.pop()


def dead_letters_show_their_failures():
    penstock("queues create bounces --max-attempts 1", says="with one attempt")
    penstock("queues send bounces to-nobody")
    subprocess.run(command("queues receive bounces -c 1 -D '' --exec 'echo no mailbox >&2; false'"), timeout=SECONDS, check=False)
    wait_for(lambda: penstock("queues dead-letters bounces"), "the dead letter", SECONDS)
    heading, row = list(rows("queues dead-letters bounces").values())[:2]
    assert heading == ["TIME", "ATTEMPT", "JOB", "FAILURE"] and row[1:3] == ["1", "to-nobody"] and "no mailbox" in row[3]
    assert max(map(width, shown("queues dead-letters bounces").splitlines())) <= 80
    check_json("queues dead-letters bounces", "POSITION", "position time_ms attempts body worker_reason")


def a_pipe_gets_long_cells_and_long_lists_whole():
    jobs = [str(number).ljust(100000, "x") for number in range(25)] + ["short"]
    penstock("queues create bulky --max-attempts 1 -p 1", says="with one attempt")
    broker.cli("queues", "send", "bulky", stdin="\n".join(jobs))
    subprocess.run(command("queues receive bulky -c %d --ack reject" % len(jobs)), stdout=subprocess.DEVNULL, timeout=SECONDS, check=True)
    wait_for(lambda: len(penstock("queues dead-letters bulky -q").split()) == len(jobs), "the dead letters", SECONDS)
    text = broker.cli("queues", "dead-letters", "bulky")
    assert sorted(row[3] for row in table_rows(text, "POSITION")) == sorted(jobs)
    assert len(text) < sum(map(len, jobs)) + 20000, "a huge cell does not widen the other rows"
    assert len(on_terminal(broker.port, "queues", "dead-letters", "bulky")) < 20000


def only_the_headings_are_bold():
    assert re.findall("\033.*", shown("profiles list", environment={"NO_COLOR": ""})) == ["\033[1mPROFILE  CURRENT\033[0m"]
    assert b"\033" not in penstock("topics list")
    assert "\033" not in shown("topics list") + shown("topics list", environment={"NO_COLOR": "", "TERM": "dumb"})


def a_terminal_without_a_size_gets_whole_rows():
    assert shown("topics list", columns=0) == broker.cli("topics", "list") != shown("topics list")


def a_denied_figure_is_a_dash():
    broker.cli("acls", "allow", "ANONYMOUS", "describe", "topic", "orders")
    broker.cli("acls", "allow", "alice", "all", "cluster")
    assert rows("topics list")["orders"] == ["3", "1", "290", "-", "-"]
    listed, = (one for one in objects("topics list") if one["topic"] == "orders")
    assert (listed["records"], listed["bytes"], listed["retention"]) == (290, None, None)


def groups_in_any_order_get_their_own_offsets():
    """The preview of a deletion reads the groups in the order in which the broker lists them."""
    client, names = broker.client(), ["reader-%d" % (i * 7 % 20) for i in range(20)]
    assert client.create_topic("read")[0] == 0
    for name in names:
        assert ask(client, "OffsetCommit", 8, commit_request(name, {("read", 0): 0}))["topics"][0]["partitions"][0]["errorCode"] == 0
    assert "lose their offsets: %s, and 10 more" % ", ".join(sorted(names)[:10]) in shown("topics delete read --dry-run", columns=200)


def a_silent_leader_costs_only_its_figures():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        broker.stop()
        broker.settings.append("advertised.listeners=PLAINTEXT://127.0.0.1:%d" % silent.getsockname()[1])
        broker.start()
        assert rows("topics list")["state"][:4] == ["1", "1", "-", "-"]
        broker.stop()


run(one_is_singular, topics_show_their_figures, groups_show_members_and_lag, names_stay_text_and_keep_the_columns, every_list_has_headings_and_fits,
    json_has_every_figure, quiet_prints_only_names, a_long_value_breaks_only_between_words, dead_letters_show_their_failures,
    a_pipe_gets_long_cells_and_long_lists_whole, a_terminal_without_a_size_gets_whole_rows,
    only_the_headings_are_bold, a_group_does_not_wait_for_the_one_before, a_denied_figure_is_a_dash,
    groups_in_any_order_get_their_own_offsets, a_silent_leader_costs_only_its_figures)
