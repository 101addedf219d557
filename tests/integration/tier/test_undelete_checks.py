"""Undelete refuses running groups, and tells of free space that it cannot see. --at never takes a later round."""
import time

from tests.harness.admin import create
from tests.harness.groups import encode_subscription
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker
from tests.harness.teams import AUTHORIZER

broker = BackedUpBroker("checks", [*FREQUENT, AUTHORIZER, "allow.everyone.if.no.acl.found=true", "group.initial.rebalance.delay.ms=0"]).start()


def delete_after_reading(topic: str) -> None:
    create(broker.client(), topic)
    broker.fill(topic, 2)
    assert broker.groups().commit(topic + "-readers", {(topic, 0): 1}) == 0
    broker.wait_for_round()
    assert broker.client().delete_topic(topic) == 0


def join_readers(topic: str) -> str:
    error, generation, _, _, member, _ = broker.groups().join(topic + "-readers", offers=[("range", encode_subscription([topic]))], session=300000)
    assert error == broker.groups().sync(topic + "-readers", generation, member)[0] == 0
    return member


def a_group_with_members_stops_all_but_a_copy() -> None:
    delete_after_reading("calm")
    member = join_readers("calm")
    for flags in [], ["--dry-run"]:
        errors = broker.undelete("calm", *flags, code=1).errors
        assert "group calm-readers has read calm, and still has members" in errors and "--as" in errors, errors
    assert "calm" not in broker.cli("topics", "list")
    broker.undelete("calm", "--as", "copy")
    assert broker.groups().leave("calm-readers", member) == 0
    broker.undelete("calm")
    assert broker.values("calm") == broker.values("copy") and len(broker.values("calm")) == 2


def a_group_that_cannot_be_described_may_have_members() -> None:
    delete_after_reading("secret")
    broker.cli("acls", "allow", "admin", "all", "group", "secret-readers")
    assert "the members of the group secret-readers" in broker.undelete("secret", code=1).errors
    assert "secret" not in broker.cli("topics", "list")


def a_later_round_of_the_same_second_is_only_named() -> None:
    create(broker.client(), "timed")
    wait_for(lambda: time.time() > first_round + 1, "a second after the first round")
    broker.fill("timed", 1)
    broker.stop()
    last_ms = int(broker.manifests()[-1][:13])
    second = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(last_ms // 1000))
    exact = "%s.%03dZ" % (second, last_ms % 1000)
    cut, start, whole = (broker.look("describe", "--at", at) for at in (second + "Z", second + ".000Z", exact))
    assert cut.of("partition") == start.of("partition") and whole.of("partition") == broker.look("describe").of("partition")
    assert ("give --at " + exact in cut.errors) == (last_ms % 1000 > 0) and "--at" not in start.errors + whole.errors
    broker.start()
    assert last_ms % 1000 == 0 or "less than a second after" in broker.undelete("first", "--as", "then", "--at", second, "--dry-run").errors


def a_user_who_may_not_see_the_disks_is_warned() -> None:
    delete_after_reading("unseen")
    assert "warning" not in broker.undelete("unseen", "--as", "seen").errors
    broker.cli("acls", "allow", "admin", "all", "cluster")
    assert "you may not describe the cluster" in broker.undelete("unseen").errors and len(broker.values("unseen")) == 2


create(broker.client(), "first")
broker.wait_for_round()
first_round = time.time()
run(a_group_with_members_stops_all_but_a_copy, a_group_that_cannot_be_described_may_have_members,
    a_later_round_of_the_same_second_is_only_named, a_user_who_may_not_see_the_disks_is_warned)
broker.kill()
