#!/usr/bin/env -S PYTHONPATH=. python3
"""The rules that all commands share: their help, their spellings, the order of flags, and the warnings about retention."""
import functools
import json
import os
import pty
import re
import subprocess
import time
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.tables import settings_in
from tests.integration.cli.actions import ACTIONS, PLACE, penstock

COMMANDS = sorted({action.command for action in ACTIONS})
DAY_MS = 86_400_000
broker = Broker("conventions", ["log.initial.task.delay.ms=3600000", "log.retention.check.interval.ms=3600000", "log.retention.hours=120",
                                "log.cleaner.backoff.ms=3600000", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"])


def online(line: str, **more):
    return penstock(line, broker.port, **more)


@functools.cache
def help_of(name: str) -> str:
    return penstock(name + " --help").stdout


def flags_of(name: str) -> dict[str, str]:
    """Maps each long flag to its letter."""
    return {long: short for short, long in re.findall(r"^  (?:(-\w),|   ) (--[a-z-]+)", help_of(name), re.M)}


def the_overview_groups_all_commands_on_one_screen() -> None:
    screen, terminal = pty.openpty()
    subprocess.run([BUILD + "/penstock", "--help"], stdout=terminal, check=True)
    os.write(terminal, b"END\n")
    with open(screen) as shown:
        text = "".join(iter(shown.readline, "END\n"))
    os.close(terminal)
    lines = text.splitlines()
    assert len(lines) < 24 and max(map(len, lines)) < 80
    groups = [re.split("  +", line)[1].split(", ") for line in text.split("\n\n")[1].splitlines()]
    assert sorted(name for group in groups for name in group) == COMMANDS and max(map(len, groups)) <= 7
    assert "/share/doc/penstock" in text and help_of("") == text, "a pipe gets the same help"


def the_table_has_every_verb() -> None:
    for command in COMMANDS:
        verbs = {action.verb for action in ACTIONS if action.command == command}
        assert verbs == set(re.findall(r"^.{7}penstock %s ([a-z-]*)" % command, help_of(command).replace(" -", " X"), re.M)), command
        if verbs != {""}:
            assert verbs == set(re.split(", | or ", re.search("expected (.*)", penstock(command, status=2).stderr)[1])), command


def each_action_has_a_short_help_with_an_example() -> None:
    for action in ACTIONS:
        text = help_of(action.name)
        assert text.startswith("usage: penstock " + action.name) and "penstock " + action.name in text.split("\nExample")[1], text
        assert ("--dry-run" in flags_of(action.name)) == (action.effect != "NO_CHANGE"), text
        assert ("--execute" in flags_of(action.name)) == (action.effect == "PLANS"), text
        if action.verb:
            assert set(re.findall(r"penstock \w+ (\S+)", text.split("\n\n")[0])) == {action.verb} and text.count("\n") <= 48, text
    assert "--exec" not in help_of("queues purge") and penstock("help queues purge").stdout == help_of("queues purge")


def connection_flags_may_come_first() -> None:
    address = "127.0.0.1:%d" % broker.port
    (PLACE / "client.properties").write_text("bootstrap.servers=%s\n" % address)
    for command in COMMANDS:
        if "  -b, -F" in help_of(command):  # some have a --config or --set of their own
            assert "missing.properties" in penstock("-b %s --config missing.properties %s" % (address, command), status=2).stderr, command
    penstock("-b %s profiles save first" % address)
    for flags in "-b @", "-b@", "-qb @", "--bootstrap-server=@", "--set bootstrap.servers=@", "--config client.properties", "-J --profile first":
        penstock(flags.replace("@", address) + " cluster ping")
    penstock("--config client.properties topics create led --config segment.ms=1d")
    assert settings_in(online("configs describe -t led -J").stdout)["segment.ms"] == "86400000"
    for line in "-b", "-b topics", "-q", "-", "--", "-p 3 topics create x":
        penstock(line, status=2)


def one_thing_has_one_spelling() -> None:
    letters = {}
    for command in COMMANDS:
        for long, short in flags_of(command).items():
            assert not short or letters.setdefault(long, short) == short, (command, long)
    aliases = {"create": "add", "describe": "show", "delete": "remove"}
    flags = {"--replication-factor": "--replicas", "--node-id": "--node"}
    other_meanings = {"cluster remove", "queues show", "partitions --replicas", "configs --node"}
    for action in ACTIONS:
        assert action.verb not in aliases.values() or action.name in other_meanings, action
        if action.verb in aliases and action.name != "queues describe":  # `queues show` describes only without a job
            assert help_of(action.command + " " + aliases[action.verb]) == help_of(action.name)
        for name, alias in flags.items():
            if action.command + " " + alias not in other_meanings:
                assert alias not in flags_of(action.name), action
                assert name not in flags_of(action.name) or help_of("%s %s 1" % (action.name, alias)) == help_of(action.name)
    for line in "topics add wide --replicas 2", "queues create wide --replication-factor 2", "queues create wide --replicas 2":
        assert "eplication" in online(line, status=1).stderr


def likely_guesses_work_or_name_the_command() -> None:
    assert penstock("version").stdout == penstock("--version").stdout
    assert help_of("status") == help_of("cluster status")
    cluster_id = json.loads(online("cluster describe -J").stdout)["cluster_id"]
    assert cluster_id in penstock("--config client.properties status", status=None).stdout
    assert "penstock find" in penstock("search orders ann", status=2).stderr
    assert "penstock.tier.backup=true" in penstock("backup", status=2).stderr


def printed_positions_are_accepted() -> None:
    online("queues create mail")
    online("queues send mail a b c")
    online("queues receive mail -c 3 --ack reject")
    wait_for(lambda: len(online("queues dead-letters mail -q").stdout.split()) == 3, "the dead letters", 60)
    assert "discarded 1" in online("queues discard mail " + online("queues dead-letters mail -q").stdout.split()[0]).stdout
    assert "discarded 1" in online("queues discard mail " + json.loads(online("queues dead-letters mail -J -c 1").stdout)["position"]).stdout
    assert "sent 1" in online("queues redrive mail 0/2").stdout, "as the console shows it"


def add_aged_records(topic: str, *days: int) -> None:
    """Sends ten records of each age."""
    for age in days:
        online("produce %s -p 0 -k key -f '%%T %%s\\n'" % topic, stdin="%d value\n" % (time.time() * 1000 - age * DAY_MS) * 10)


def check_warning(line: str, warning: str, shows: str = "configs describe -t aged --all") -> None:
    """The dry run warns too, and the command in the warning restores what `shows` prints."""
    before = online(shows).stdout
    assert warning in online(line + " --dry-run").stderr and online(shows).stdout == before, line
    said = online(line + " -q").stderr
    assert warning in said and online(shows).stdout != before, said
    online(re.search("run: penstock (.*)", said)[1])
    assert online(shows).stdout == before, said


def a_setting_that_deletes_records_says_how_many() -> None:
    online("topics create aged -p 2")
    online("topics create kept -c retention.ms=-1")
    online("topics create keyed -c cleanup.policy=compact -c min.compaction.lag.ms=30d -c delete.retention.ms=30d")
    add_aged_records("aged", 4, 2, 0)
    add_aged_records("kept", 6, 4)
    add_aged_records("keyed", 6, 0)
    rows = Path(ROOT, "broker/core/metadata/configs/config_rows.def").read_text()
    cases = {"retention.ms": ("aged", "3d", "about 10"), "retention.bytes": ("aged", "1", "about 30"), "penstock.ttl.ms": ("aged", "1d", "about 20"),
             "cleanup.policy": ("aged", "compact", "up to 30"), "min.compaction.lag.ms": ("keyed", "1d", "up to 10"),
             "delete.retention.ms": ("keyed", "1d", "up to 10")}
    # test_cli_dry_run.py has a broker with a bucket for the last one.
    assert set(re.findall(r' IF_\w+, "(.*?)"', rows)) == {*cases, "remote.storage.enable"}
    for key, (topic, value, amount) in cases.items():
        ending = ":" if amount.endswith("30") else "\n"
        check_warning("configs set -t %s %s=%s" % (topic, key, value), "%s records of %s%s" % (amount, topic, ending), "configs describe -t " + topic)
    (PLACE / "aged.yaml").write_text("topics: [{name: aged, config: {retention.ms: 1h}}]")
    for line in ("configs set -n default log.retention.ms=1h", "configs set -n 1 log.retention.ms=1h", "apply aged.yaml --execute",
                 "cluster defaults log.retention.ms=1h --execute"):
        check_warning(line, "about 20 records of aged\n")
    check_warning("configs delete -t kept retention.ms", "about 10 records of kept", "configs describe -t kept")
    check_warning("configs append -t keyed cleanup.policy=delete", "about 10 records of keyed", "configs describe -t keyed")
    online("configs set -t mail.dead message.timestamp.type=CreateTime")
    add_aged_records("mail.dead", 2)
    online("records delete mail.dead -p 0 -o 3")
    check_warning("queues set mail --dead-retention 1d", "at most 10 of the dead letters", "export queues")


def a_harmless_or_refused_setting_gets_no_warning() -> None:
    for change in "aged retention.ms=30d", "aged retention.ms=110h", "aged retention.bytes=1GB", "keyed retention.ms=1h":
        assert online("configs set -t " + change).stderr == "", change
    for change in "aged retention.ms=1h segment.bytes=-5", "missing retention.ms=1h":
        assert "warning" not in online("configs set -t " + change, status=1).stderr


broker.start()
try:
    run(the_overview_groups_all_commands_on_one_screen, the_table_has_every_verb, each_action_has_a_short_help_with_an_example,
        connection_flags_may_come_first, one_thing_has_one_spelling, likely_guesses_work_or_name_the_command, printed_positions_are_accepted,
        a_setting_that_deletes_records_says_how_many, a_harmless_or_refused_setting_gets_no_warning)
finally:
    broker.kill()
