"""Lists are tables on a terminal, and keep their plain lines in a pipe."""
import contextlib
import os
import re
import select
import socket
import subprocess
import unicodedata

from tests.cluster.links import Link
from tests.harness.chroot import why_unavailable
from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import TMP, Broker, left_out, run, wait_for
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


def rows(line):
    return {cells[0]: cells[1:] for cells in (re.split("  +", row.strip()) for row in shown(line, columns=200).splitlines())}


def one_is_singular():
    fill("single")
    assert ": 1 topic, 1 partition\n" in shown("cluster status")
    assert b": 1 topics, 1 partitions\n" in penstock("cluster status")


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
    assert penstock("topics list").decode().splitlines() == shown("topics list -q").splitlines() == sorted(list(table)[1:])


def groups_show_members_and_lag():
    penstock("groups reset-offsets workers --share -t orders --to-offset 90 --execute")
    with running("consume --commit-unread -G live orders -X client.id=the-billing-service"):
        wait_for(lambda: members("live") == [3], "the member", SECONDS)
        table = rows("groups list")
        assert table["billing"] == ["classic", "Empty", "0", "120"] and table["workers"] == ["share", "Empty", "0", "30"]
        assert table["live"][1:3] == ["Stable", "1"]
        heading, row = shown("groups describe live", columns=200).splitlines()[1:3]
        assert row[heading.index("HOST"):].startswith("/127.0.0.1") and row[heading.index("CLIENT"):] == "the-billing-service"
        assert max(map(width, (shown("groups describe live") + shown("groups members live")).splitlines())) <= 80
    assert penstock("groups list").startswith(b"billing".ljust(33) + b"Empty\n")


def names_stay_text_and_keep_the_columns():
    for name in "注文の処理", "café", "red\033[31m\n":
        broker.cli("groups", "reset-offsets", name, "-t", "orders", "--to-latest", "--execute")
    text = shown("groups list")
    assert "red\\x1b[31m\\x0a" in text and "\033" not in text and len(set(map(width, text.splitlines()))) == 1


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
    assert re.search(r"TOPIC +orders\nPARTITIONS +3\n", shown("topics list", columns=40))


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


def only_the_headings_are_bold():
    assert re.findall("\033.*", shown("profiles list", environment={"NO_COLOR": ""})) == ["\033[1mPROFILE  CURRENT\033[0m"]
    assert "\033" not in shown("topics list") + shown("topics list", environment={"NO_COLOR": "", "TERM": "dumb"})


def a_terminal_without_a_size_gets_the_lines_of_a_pipe():
    for line in "topics list", "offsets orders", "topics describe orders", "du orders", "cluster describe":
        assert shown(line, columns=0) == broker.cli(*line.split()) != shown(line)


def a_terminal_that_was_made_for_the_command_gets_the_lines_of_a_pipe():
    def listed(*starter):
        return shown("topics list", prefix=["sh", "-c", 'exec setsid --wait --ctty "$@" <&1', "sh", *starter])

    assert listed() == listed("sh", "-c", '"$@"; exit', "sh") == broker.cli("topics", "list")
    assert "RETENTION" in listed("sh", "-m", "-c", '"$@"; exit', "sh"), "job control, as at a prompt"
    if reason := why_unavailable():
        return left_out(reason)
    in_container = ["sh", "-c", 'exec unshare --pid --fork setsid --ctty "$@" <&1', "sh"]
    assert "RETENTION" in shown("topics list", prefix=in_container)


def a_denied_figure_is_a_dash():
    broker.cli("acls", "allow", "ANONYMOUS", "describe", "topic", "orders")
    broker.cli("acls", "allow", "alice", "all", "cluster")
    assert rows("topics list")["orders"] == ["3", "1", "290", "-", "-"]


def a_silent_leader_costs_only_its_figures():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        broker.stop()
        broker.settings.append("advertised.listeners=PLAINTEXT://127.0.0.1:%d" % silent.getsockname()[1])
        broker.start()
        assert rows("topics list")["state"][:4] == ["1", "1", "-", "-"]
        broker.stop()


run(one_is_singular, topics_show_their_figures, groups_show_members_and_lag, names_stay_text_and_keep_the_columns, every_list_has_headings_and_fits,
    a_long_value_breaks_only_between_words, dead_letters_show_their_failures,
    a_terminal_without_a_size_gets_the_lines_of_a_pipe, a_terminal_that_was_made_for_the_command_gets_the_lines_of_a_pipe,
    only_the_headings_are_bold, a_group_does_not_wait_for_the_one_before, a_denied_figure_is_a_dash,
    a_silent_leader_costs_only_its_figures)
