"""Creating and deleting topics, users, ACLs and schemas: each with a call of its own, and all in one call where the interface has one."""
import json

from confluent_kafka import Producer
from confluent_kafka.admin import (AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, NewTopic, ResourcePatternType,
                                   ResourceType, ScramCredentialInfo, ScramMechanism, UserScramCredentialDeletion, UserScramCredentialUpsertion)

from tests.bench.features.trial import API, COMMAND, KAFKA, LIBRARY, PATIENCE_S, VALUE, item_names, scenario
from tests.harness.http_api import AUTHORIZER
from tests.harness.schemas import avro_record

APPLY = "`apply`"
PASSWORD, SHA_256 = "correct horse", ScramMechanism.SCRAM_SHA_256


def results(futures):
    return [future.result() for future in futures.values()]


def connected_admin(trial):
    admin = AdminClient(trial.kafka_settings())
    admin.list_topics(timeout=PATIENCE_S)
    return admin


class Kind:
    """`calls` has a function that creates and one that deletes a list of names, for each interface. The library's are in library_load.c."""
    settings = ()
    creation = deletion = {}  # the steps for one item, besides the call's sync

    def __init__(self, trial):
        trial.start(settings=self.settings)
        self.trial, self.admin = trial, connected_admin(trial)

    def apply(self, content, *more):
        self.trial.command("apply", "-", "--execute", *more, stdin=json.dumps(content))

    def listed(self):
        return self.trial.command(self.name.lower(), "list", "-q")


class Topics(Kind):
    name, creation, deletion = "topics", {"files": 2}, {"files": 1}  # a folder and a segment; renaming the folder

    def calls(self):
        trial, admin = self.trial, self.admin
        return {KAFKA: (lambda names: results(admin.create_topics(list(map(NewTopic, names)))), lambda names: results(admin.delete_topics(names))),
                COMMAND: (lambda names: trial.command("topics", "create", *names), lambda names: trial.command("topics", "delete", *names)),
                APPLY: (lambda names: self.apply({"topics": [{"name": name} for name in names]}),
                        lambda _: self.apply({"topics": []}, "--delete", "topics")),
                API: (lambda names: trial.api("POST", "/topics", {"name": names[0]}), lambda names: trial.api("DELETE", "/topics/" + names[0]))}


class Users(Kind):
    name, creation = "users", {"hashes": 1}

    def calls(self):
        trial, alter = self.trial, lambda changes: results(self.admin.alter_user_scram_credentials(changes))
        return {KAFKA: (lambda names: alter([UserScramCredentialUpsertion(name, ScramCredentialInfo(SHA_256, 4096), PASSWORD.encode()) for name in names]),
                        lambda names: alter([UserScramCredentialDeletion(name, SHA_256) for name in names])),
                COMMAND: (lambda names: trial.command("users", "create", *names, stdin=PASSWORD), lambda names: trial.command("users", "delete", *names)),
                API: (lambda names: trial.api("POST", "/users", {"name": names[0], "password": PASSWORD}),
                      lambda names: trial.api("DELETE", "/users/" + names[0]))}


class Acls(Kind):
    name, settings = "ACLs", (AUTHORIZER, "super.users=User:ANONYMOUS")

    def calls(self):
        trial, admin = self.trial, self.admin

        def bindings(kind, names):
            return [kind(ResourceType.TOPIC, name, ResourcePatternType.LITERAL, "User:ann", "*", AclOperation.READ, AclPermissionType.ALLOW)
                    for name in names]

        def by_api(method):
            fields = {"principal": "User:ann", "permission": "ALLOW", "operation": "READ", "resource": "TOPIC", "pattern": "LITERAL", "host": "*"}
            return lambda names: trial.api(method, "/acls", {"acls": [{**fields, "name": name} for name in names]})

        def by_command(action):
            return lambda names: trial.command("acls", action, "ann", "read", "topic", *names)

        return {KAFKA: (lambda names: results(admin.create_acls(bindings(AclBinding, names))),
                        lambda names: results(admin.delete_acls(bindings(AclBindingFilter, names)))),
                COMMAND: (by_command("allow"), by_command("delete")), API: (by_api("POST"), by_api("DELETE")),
                APPLY: (lambda names: self.apply({"acls": [{"allow": "ann", "operations": "read", "topic": name} for name in names]}),
                        lambda _: self.apply({"acls": []}, "--delete", "acls"))}


class Schemas(Kind):
    name = "schemas"

    def __init__(self, trial):
        """The first schema creates the registry's topic."""
        super().__init__(trial)
        self.registry = "-r", "http://127.0.0.1:%d/registry" % trial.broker.http_port
        self.register(["first"])

    def register(self, names):
        for name in names:
            self.trial.http("POST", "/registry/subjects/%s/versions" % name, {"schema": self.text(name)})

    @staticmethod
    def text(name):
        return avro_record(name.replace("-", "_"), *"abcdefghij")

    def listed(self):
        return self.trial.http("GET", "/registry/subjects").decode()

    def calls(self):
        trial = self.trial
        return {COMMAND: (lambda names: trial.offline("schemas", "register", names[0], "-", "--type", "avro", *self.registry, stdin=self.text(names[0])),
                          lambda names: trial.offline("schemas", "delete", names[0], *self.registry)),
                API: (self.register, lambda names: trial.http("DELETE", "/registry/subjects/" + names[0]))}


def create_and_delete(kind, count, call_items):
    trial, names, calls = kind.trial, item_names(count), count // call_items
    for index, (verb, work, left) in enumerate((("create", kind.creation, count), ("delete", kind.deletion, 0))):
        call = kind.calls().get(trial.interface, (None, None))[index]
        with trial.row("%s %s %s" % (verb, kind.name, "one by one" if call_items == 1 else "in one call"), count, syncs=calls, trips=calls,
                       starts={COMMAND: calls, APPLY: 1, LIBRARY: 1}.get(trial.interface, 0), **{step: count * each for step, each in work.items()}):
            if trial.interface == LIBRARY:
                trial.library("%s-%s" % (verb, kind.name.lower()), call_items, *names)
            else:
                for first in range(0, count, call_items):
                    call(names[first:first + call_items])
        assert kind.listed().count("item-") == left, "not %d %s after the calls" % (left, kind.name)


@scenario(100, KAFKA, COMMAND, API, LIBRARY)
def single_topics(trial, count):
    create_and_delete(Topics(trial), count, 1)


@scenario(1000, KAFKA, COMMAND, APPLY, LIBRARY)
def many_topics(trial, count):
    create_and_delete(Topics(trial), count, count)


@scenario(100, KAFKA, COMMAND, API, LIBRARY)
def single_users(trial, count):
    create_and_delete(Users(trial), count, 1)


@scenario(1000, KAFKA, LIBRARY)
def many_users(trial, count):
    create_and_delete(Users(trial), count, count)


@scenario(100, KAFKA, COMMAND, API, LIBRARY)
def single_acls(trial, count):
    create_and_delete(Acls(trial), count, 1)


@scenario(1000, KAFKA, COMMAND, APPLY, LIBRARY)
@scenario(100, API)  # the most that a request takes
def many_acls(trial, count):
    create_and_delete(Acls(trial), count, count)


@scenario(1000, API)
@scenario(100, COMMAND)
def single_schemas(trial, count):
    create_and_delete(Schemas(trial), count, 1)


@scenario(1000, COMMAND)
def many_schemas(trial, count):
    source = Schemas(trial)
    source.register(item_names(count))
    target = "http://127.0.0.1:%d/registry" % trial.start(name="target").http_port
    with trial.row("`schemas import`", count, starts=1, syncs=2, lines=count):
        trial.offline("schemas", "import", source.registry[1], "-r", target)
    assert source.listed().count("item-") == count  # `trial` now leads to the target


@scenario(100, KAFKA)
def first_records(trial, count):
    """The bound has one sync for the topic, and one for its record."""
    trial.start()
    admin, producer, names = connected_admin(trial), Producer(trial.kafka_settings(linger_ms=0)), item_names(count)
    with trial.row("create a topic and send its first record, one by one", count, syncs=2 * count, trips=3 * count, files=2 * count):
        for name in names:
            results(admin.create_topics([NewTopic(name)]))
            producer.produce(name, VALUE)
            assert producer.flush(PATIENCE_S) == 0
    trial.check_records("^item-.*", count)
