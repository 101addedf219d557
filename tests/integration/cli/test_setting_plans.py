"""The command and the JSON API plan a change of settings or a deletion alike, on one node."""
from tests.harness.admin import BROKER, alter
from tests.harness.disk_limit import first_dir, set_limit
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.setting_plans import Api, both_ways, set_on, value_on


def the_settings_page_has_the_values_that_apply() -> None:
    def setting(name: str) -> dict:
        return next(one for one in broker.get("/settings")["settings"] if one["name"] == name)

    assert (setting("log.retention.ms")["value"], setting("log.retention.ms")["default"]) == ("604800000", "604800000")
    assert setting("ssl.keystore.location")["read_only"] and not setting("ssl.keystore.type")["dynamic"]
    for where, value in (None, "3600000"), (broker, "7200000"):
        set_on(Api([broker]), where, "log.retention.ms", value)
    for default, level in ("3600000", "broker"), ("604800000", "cluster"):
        assert (setting("log.retention.ms")["default"], setting("log.retention.ms")["set_for"]) == (default, level)
        assert broker.ask("PATCH", "/settings", {"reset": ["log.retention.ms"], "execute": True})[0] == 200
        assert value_on(broker, "log.retention.ms") == default


def a_user_who_may_only_change_settings_is_warned() -> None:
    secured = Broker("secured", ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
                                 "sasl.enabled.mechanisms=SCRAM-SHA-512", "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"],
                     http=True).start()
    secured.cli("users", "add", "ann", stdin="secret\n")
    secured.cli("produce", "-t", "hidden", stdin="record\n")
    for resource in ["topic", "hidden"], ["cluster"]:
        secured.cli("acls", "allow", "ann", "alter-configs", *resource)
    for path, key, warning in (("/topics/hidden/settings", "retention.ms", "an unknown number of records of hidden"),
                               ("/settings", "log.retention.ms", "could not be counted")):
        status, plan = secured.ask("PATCH", path, {"set": {key: "1h"}, "execute": True}, login="ann:secret")
        assert status == 200 and warning in plan["warnings"][0] and plan["settings"][0]["value"] == "3600000", plan
    assert secured.ask("GET", "/topics/hidden/deletion", login="ann:secret")[0] == 403
    secured.stop()


def a_promotion_says_what_the_limit_may_delete() -> None:
    broker.cli("produce", "-t", "copied", stdin="record\n" * 5)
    standby = Target(broker, topics="copied").start()
    await_copy(broker, standby, "copied")
    assert "limit" not in standby.mirror("promote", "--force").stderr
    set_limit(standby, "10MB")
    wait_for(lambda: "limit_bytes" in first_dir(standby), "the limit")
    for flags in [], ["--execute"]:
        assert "no longer spares copied, and may delete up to 5 records" in standby.mirror("promote", "--force", *flags).stderr
    standby.stop()


def limits_that_lock_every_client_out_do_not_apply() -> None:
    client = broker.client()
    for name, changes in (("", {"max.connections.per.ip.overrides": "127.0.0.1:100"}), ("1", {"max.connections.per.ip": "0"}),
                          ("", {"max.connections.per.ip.overrides": None})):
        assert alter(client, BROKER, name, changes)[0] == 0
    broker.wait_for_event("no client could connect")
    broker.restart().cli("configs", "delete", "-n", "1", "max.connections.per.ip")


broker = Broker("plans", http=True).start()
try:
    run(*both_ways([broker]), the_settings_page_has_the_values_that_apply, a_user_who_may_only_change_settings_is_warned,
        a_promotion_says_what_the_limit_may_delete, limits_that_lock_every_client_out_do_not_apply)
finally:
    broker.kill()
