"""The broker and the commands say when ACLs do not have the effect that they seem to have."""
import os
import subprocess

from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, run

AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
TOPIC, LITERAL, READ, DENY, ALLOW = 2, 3, 3, 2, 3


def penstock(*words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words], text=True, capture_output=True, timeout=60)


def a_deny_with_an_odd_name_is_created_with_a_warning() -> None:
    broker = Broker("denies", AUTHORIZER).start()
    creations = [{"resourceType": TOPIC, "resourceName": name, "resourcePatternType": LITERAL, "principal": user, "host": "*", "operation": READ,
                  "permissionType": permission}
                 for user, name, permission in (("User:eve", "orders", DENY), ("User:eve", "news*", ALLOW), ("User:Lee, Ann", "pay", DENY))]
    assert [one["errorCode"] for one in ask(broker.client(), "CreateAcls", 2, {"creations": creations})["results"]] == [0, 0, 0]
    (line,) = broker.logged_lines(" acl.flawed ")
    assert "Lee, Ann" in line and "count as one" in line, line
    broker.stop()


def check_knows_the_rule_for_the_schemas_topic() -> None:
    def check(operation: str) -> str:
        done = penstock("acls", "check", "ann", operation, "topic", "_schemas", "-b", "127.0.0.1:%d" % broker.port)
        assert done.returncode == done.stdout.startswith("denied"), done
        return done.stdout

    broker = Broker("schemas", AUTHORIZER).start()
    broker.cli("acls", "allow", "ann", "all", "topic", "*")
    broker.cli("acls", "deny", "ann", "write", "topic", "payroll")
    assert check("write").startswith("allowed"), "the topic is not the registry's yet"
    broker.cli("topics", "create", "_schemas", "-p", "1", "-c", "cleanup.policy=compact", "-c", "flush.messages=1")
    assert check("write").startswith("denied: * does not cover") and check("read").startswith("allowed")
    broker.cli("acls", "deny", "ann", "read", "topic", "payroll")
    assert check("read").startswith("denied") and check("describe").startswith("allowed")
    broker.cli("acls", "allow", "ann", "read", "topic", "_schemas")
    assert check("read").startswith("allowed")
    broker.stop()
    broker = Broker("schemas", [*AUTHORIZER, "penstock.registry.enable=false"]).start()
    assert check("write").startswith("allowed"), "the topic belongs to another registry"
    broker.stop()


if __name__ == "__main__":
    run(a_deny_with_an_odd_name_is_created_with_a_warning, check_knows_the_rule_for_the_schemas_topic)
