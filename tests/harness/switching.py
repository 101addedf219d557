"""Helps tests of the mirror's group offsets and of `penstock mirror promote`."""
import contextlib
import json
import re
import subprocess
import time
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.mirroring import Target
from tests.harness.penstock import BUILD, Broker, wait_for

FAST_SOURCE = ("metadata.max.age.ms=200",)
FAST_GROUPS = ["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]
NOW = ("--execute", "--idle", "0s")


def write(broker: Broker, topic: str, count: int, partition: int = 0) -> int:
    """Returns the offset of the first record."""
    error, offset = broker.client().produce(topic, batch([b"v%d" % index for index in range(count)]), partition)[:2]
    assert error == 0, error
    return offset


def groups_of(broker: Broker) -> GroupClient:
    client = GroupClient(broker.port)
    assert client.find_coordinator("any")[0] == 0
    return client


def mirror_report(broker: Broker, **fields: bool) -> dict:
    """Returns the response, with the tagged fields that it leaves out because they have their default."""
    defaults = {"mirrorPartitions": [], "mirrorGroups": [], "mirrorGroupsAgeMs": -1, "mirrorGroupsProblem": "", "mirrorGroupsMayBeHidden": False}
    with contextlib.closing(broker.client()) as client:
        return defaults | ask(client, "DescribeLogDirs", 3, {"topics": [], "wantsMirror": True, **fields})


def copy_groups(target: Broker) -> dict:
    """Waits for a whole round of the groups' copy that began after this call, and returns the broker's report."""
    began = time.monotonic()

    def fresh_report() -> dict | None:
        waited_ms = (time.monotonic() - began) * 1000
        report = mirror_report(target, refreshesMirror=True)
        return report if 0 <= report["mirrorGroupsAgeMs"] < waited_ms else None
    return wait_for(fresh_report, "a round of the groups' copy", 60)


def resume_commands(warnings: str) -> list[list[str]]:
    """Returns the arguments of each command that a promotion has printed for a stopped filtered topic or paused dead letters."""
    return [command.split() for command in sorted(set(re.findall(r"resumes (?:it|them) after the promotion: penstock (.*)", warnings)))]


def promote_by_force_and_resume(node: Broker) -> None:
    for command in resume_commands(Target.mirror(node, "promote", "--force", "--execute").stderr):
        node.cli(*command)


class Promotion:
    """A running `penstock mirror promote`."""

    def __init__(self, port: int, *arguments: str, stderr: int | None = None) -> None:
        command = [Path(BUILD, "penstock"), "mirror", "promote", "--json", "--timeout", "2m", *arguments, "-b", "127.0.0.1:%d" % port]
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, text=True)

    def waits_for(self, cause: str) -> str:
        """Reads the output until the command says that it waits for that, and returns its words."""
        for line in map(json.loads, self.process.stdout):
            if line.get("waiting") == cause:
                return line["text"]
        raise AssertionError("the command ended with %s, and did not wait for %s" % (self.process.wait(), cause))

    def finish(self) -> list[dict]:
        lines = list(map(json.loads, self.process.stdout))
        assert self.process.wait() == 0, lines
        return lines
