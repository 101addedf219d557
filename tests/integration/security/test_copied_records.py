"""No setting lets a user have the broker copy records that this user may not read."""
from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.permissions import ADMINISTRATOR, CALLER, SETTINGS, acl_filter, creation
from tests.harness.share_client import REJECT, Queue, read_records

TARGET, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
FILTER, SOURCE = "penstock.copy.filter", "penstock.copy.of"
DENIED, DENY = 29, 2

broker = Broker("copied", SETTINGS).start()
admin, user = broker.client(120), Client(broker.port, 120, CALLER)


def grant(*rights: str, denied: str = "") -> None:
    acls = [creation(right, CALLER) for right in ("ALL Group *", "ALL Topic dlq.mine", "ALL Topic view", *rights)]
    acls += [{**creation(denied, CALLER), "permissionType": DENY}] if denied else []
    ask(admin, "DeleteAcls", 3, {"filters": [acl_filter(CALLER)]})
    assert {one["errorCode"] for one in ask(admin, "CreateAcls", 3, {"creations": acls})["results"]} == {0}


def await_write(name: str, operation: str, setting: str) -> None:
    def is_logged() -> bool:
        with open(broker.log) as log:
            return 'name="%s" operation=%s setting="%s"' % (name, operation, setting) in log.read()
    wait_for(is_logged, "the audit line of " + setting, 60)


def a_user_who_redirects_copies_must_be_able_to_read_their_source() -> None:
    grant("READ Topic *", denied="READ Topic theirs")
    queue = Queue(broker, "theirs", {TARGET: "dlq.theirs", COPY: "true"})
    assert alter(user, GROUP, "theirs", {TARGET: "dlq.mine"})[0] == 0
    queue.add(1)
    member = queue.member()
    assert len(member.take()) == 1 and member.ack((0, 0, REJECT)) == 0
    wait_for(lambda: "may not read the source" in broker.text(), "the refusal", 60)
    assert read_records(admin, "dlq.mine") == []
    grant("READ Topic theirs")
    assert wait_for(lambda: read_records(admin, "dlq.mine"), "the copy", 60)[0].value is not None
    assert alter(user, GROUP, "new", {TARGET: "dlq.mine"})[0] == 0
    await_write("new", "delete", COPY)  # in a cluster, another broker may just have set it
    assert alter(user, GROUP, "new", {COPY: "true"})[0] == 0


def a_filter_is_stored_with_the_source_that_was_authorized() -> None:
    """A topic without a source is what a broker sees that is behind the others."""
    grant("READ Topic secret")
    error, text = alter(user, TOPIC, "view", {FILTER: "tag:a"})
    assert error == DENIED and "in the same request" in text and own_settings(admin, TOPIC, "view") == {}, (error, text)
    assert alter(admin, TOPIC, "view", {FILTER: "tag:a"})[0] == alter(user, TOPIC, "view", {FILTER: None})[0] == 0
    await_write("view", "delete", SOURCE)
    assert alter(user, TOPIC, "view", {FILTER: "tag:a", SOURCE: "secret"})[0] == alter(user, TOPIC, "view", {FILTER: "tag:b"})[0] == 0
    assert own_settings(admin, TOPIC, "view") == {FILTER: "tag:b", SOURCE: "secret"}


for topic in "dlq.mine", "dlq.theirs", "secret", "view":
    create(admin, topic, {"errors.deadletterqueue.group.enable": "true"} if topic.startswith("dlq.") else None)
ask(admin, "CreateAcls", 3, {"creations": [creation(right, ADMINISTRATOR) for right in ("ALL Cluster", "ALL Topic *", "ALL Group *")]})
run(a_user_who_redirects_copies_must_be_able_to_read_their_source, a_filter_is_stored_with_the_source_that_was_authorized)
broker.stop()
