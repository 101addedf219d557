"""The operations with what each may change, and the cases that combine them with the conditions."""
import itertools
import random
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from tests.histories.operations import deletions, restarts, switches, with_java
from tests.histories.operations.case import CONDITIONS, Case


class Operation(NamedTuple):
    apply: Callable[[Case], None]
    may_change: tuple[str, ...] = ()  # patterns for the beginning of a finding
    conditions: tuple[str, ...] = ()  # that matter to it, beside those for all operations
    then: str = ""  # the operation that shows its effect, or that ends its state


FOR_ALL = ("twice", "interrupted", "busy", "transaction")
STOPS = ("clone", "disk-image", "mailing")
DELETES = ("creating", "slow-backup")
ABORTED_RECORDS = r"missing: \S+ with read_uncommitted"
RECREATED = (r"(setting|probe): (plain|compacted|tiered|debits) ",)
RETRY_IS_DUE = ("queue: reports count (delayed is 0|due is 2), and not 1",)
LEFT_BEHIND = (r"(topic|queue|scheduled): (%s)\b.* is absent," % "|".join(switches.NOT_MIRRORED),)
KEPT_DEFAULTS = r"setting: \S+ (cleanup\.policy|retention\.ms|delete\.retention\.ms|min\.compaction\.lag\.ms) "
# The end of a reassignment removes the topics' throttles.
REPLICATED = (r"setting: \S+ (min\.insync\.replicas is 2|\S+\.throttled\.replicas is absent),", r"queue: \w+ rules replicas is 3,")

OPERATIONS = {
    "restart": Operation(restarts.restart, (), STOPS),
    "crash": Operation(restarts.crash, (), ("mailing",)),
    "upgrade": Operation(restarts.upgrade),
    "downgrade": Operation(restarts.downgrade, then="upgrade"),
    "remove-defaults": Operation(restarts.remove_defaults, (KEPT_DEFAULTS, "status: default_missing"), then="confirm-defaults"),
    "confirm-defaults": Operation(restarts.confirm_defaults, (KEPT_DEFAULTS,)),
    "restore": Operation(restarts.restore, (), ("slow-backup", "mailing")),
    "restore-stopped": Operation(restarts.restore_stopped, (), ("clone", "slow-backup")),
    "restore-earlier": Operation(restarts.restore_earlier),
    "recover": Operation(restarts.recover),
    "recover-download": Operation(restarts.recover_download),
    "recover-rehearsal": Operation(restarts.recover_rehearsal),
    "recover-topic": Operation(restarts.recover_topic),
    "recover-earlier": Operation(restarts.recover_earlier),
    "repair": Operation(restarts.repair),
    "undelete": Operation(deletions.undelete, (ABORTED_RECORDS,), DELETES),
    "undelete-queues": Operation(deletions.undelete_queues, RETRY_IS_DUE, DELETES),
    "undelete-linked": Operation(deletions.undelete_linked, (), DELETES),
    "merge": Operation(deletions.merge, (), DELETES),
    "recreate": Operation(deletions.recreate, RECREATED, then="wait"),
    "erase": Operation(deletions.erase, RECREATED, ("slow-backup",)),
    "erase-at-once": Operation(deletions.erase_at_once, RECREATED, ("slow-backup",)),
    "purge": Operation(deletions.purge, (), ("mailing",)),
    "delete-idle-groups": Operation(deletions.delete_idle_groups),
    "delete-records": Operation(deletions.delete_records, then="wait"),
    "shorten-retention": Operation(deletions.shorten_retention, then="wait"),
    "start-compacting": Operation(deletions.start_compacting),
    "delete-keys": Operation(deletions.delete_keys, then="wait"),
    "wait": Operation(deletions.wait_a_period),
    "switch": Operation(switches.switch, LEFT_BEHIND),
    "fail-over": Operation(switches.fail_over, LEFT_BEHIND),
    "promote": Operation(with_java.promote, REPLICATED),
    "replace-node": Operation(with_java.replace_node),
    "kafka": Operation(with_java.visit_kafka, ("topic: tiered is absent",)),
}
WITHOUT_JAVA = [name for name, operation in OPERATIONS.items() if operation.apply.__module__ != with_java.__name__]
JAVA_CASES = ["promote,replace-node+busy+transaction", "restore,promote,replace-node+twice+interrupted", "restore,kafka,kafka+busy+transaction"]
CI_CASES = ["recreate,erase-at-once+slow-backup",  # This case waits for most of a minute, so it starts first.
            "switch,switch,switch+busy", "upgrade,crash,downgrade,upgrade+busy+transaction", "restore,fail-over+transaction",
            "restore-stopped,recover+interrupted", "restart,repair,restore-stopped,remove-defaults,confirm-defaults+twice",
            "restore-earlier,restore-earlier", "crash+busy+transaction",
            "restore-stopped+clone", "undelete+transaction", "undelete-queues,undelete-linked", "undelete-queues+creating", "merge", "erase",
            "purge,delete-idle-groups", "purge+mailing", "start-compacting,delete-keys,wait", "delete-records,shorten-retention,recreate,wait",
            "switch,recreate,switch", "recover-earlier,recover-topic,recover-download,recover-rehearsal+transaction",
            # These meet the known findings.
            "restart+disk-image", "restore,restore,restore,downgrade", "crash,recreate,wait+uploading", "restore,start-compacting"]


class Plan(NamedTuple):
    """A case is written as OPERATION,OPERATION+CONDITION+CONDITION."""
    operations: tuple[str, ...]
    conditions: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "+".join([",".join(self.operations), *self.conditions])

    @property
    def has_short_period(self) -> bool:
        return "wait" in self.operations or "disk-image" in self.conditions

    @property
    def needs_earlier_release(self) -> bool:
        return self.operations[0] == "upgrade" or "downgrade" in self.operations

    def is_possible(self) -> bool:
        """Some operations need earlier rounds. Those must not have expired, lost a topic or stayed with the other installation."""
        has_expired = self.has_short_period and re.search("undelete|merge|erase|-earlier", str(self))
        return not (has_expired or re.search("(erase|switch|fail-over).*-earlier", str(self)))


def parse(text: str) -> Plan:
    operations, *conditions = text.split("+")
    plan = Plan(tuple(operations.split(",")), tuple(conditions))
    if not (set(plan.operations) <= set(OPERATIONS) and set(conditions) <= set(CONDITIONS)):
        raise ValueError(text)
    return plan


def plan_of(names: tuple[str, ...], conditions: tuple[str, ...] = ()) -> Plan:
    """Adds the operations that must follow. A wait comes last, and any other one at once."""
    steps = [step for name in names for step in ([name] if OPERATIONS[name].then in ("", "wait") else [name, OPERATIONS[name].then])]
    waits = any(OPERATIONS[name].then == "wait" for name in names) and steps[-1] != "wait"
    return Plan((*steps, *["wait"] * waits), conditions)


def single_cases() -> Iterator[Plan]:
    """Yields each operation three times in a row, and under each of its conditions."""
    for name in WITHOUT_JAVA:
        yield plan_of((name,) * 3)
        yield from (plan_of((name,), (condition,)) for condition in FOR_ALL + OPERATIONS[name].conditions)


def pairs(seed: int) -> list[Plan]:
    plans = list(filter(Plan.is_possible, map(plan_of, itertools.permutations(WITHOUT_JAVA, 2))))
    return random.Random(seed).sample(plans, len(plans))


def random_case(seed: int) -> Plan:
    """A tester's copy leaves a second history in the bucket, so the cases with one have a single operation."""
    chance = random.Random(seed)
    while True:
        names = tuple(chance.choices(WITHOUT_JAVA, k=chance.randint(2, 3)))
        conditions = sorted({*FOR_ALL, *(one for name in names for one in OPERATIONS[name].conditions)} - {"clone", "disk-image"})
        if (plan := plan_of(names, tuple(chance.sample(conditions, chance.randint(0, 2))))).is_possible():
            return plan
