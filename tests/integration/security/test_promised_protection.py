"""A setting or an ACL that promises protection gives it, or is refused. What is unused but opens nothing still works."""
import os
import re
import signal
import subprocess
from pathlib import Path

from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

CERTS = Path(TMP, "tls")
STORES = ["ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % CERTS, "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % CERTS]
REQUIRED, SCRAM, MAP = "ssl.client.auth=required", "sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.security.protocol.map="
VOTER = ["process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3",
         "controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://127.0.0.1:4,CONTROLLER://127.0.0.1:1", "penstock.cluster.id=abc"]
TOPIC, GROUP, LITERAL, PREFIXED, READ, WRITE, DENY, ALLOW, INVALID_REQUEST = 2, 3, 3, 4, 3, 4, 2, 3, 42


def listeners(*names: str) -> str:
    return "listeners=" + ",".join(name + "://127.0.0.1:0" for name in names)


def own(name: str, *settings: str) -> list[str]:
    return ["listener.name.%s.%s" % (name, setting) for setting in settings]


def check(*arguments: str, **variables: str) -> subprocess.CompletedProcess:
    environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")} | variables
    return subprocess.run([os.path.join(BUILD, "penstockd"), "--check-config", *arguments], env=environment, capture_output=True, text=True, timeout=60)


def check_settings(settings: list[str]) -> subprocess.CompletedProcess:
    return check(*(word for setting in settings for word in ("--set", setting)))


def assert_refused(complaint: str, *settings: str) -> None:
    done = check_settings(list(settings))
    assert done.returncode == 2 and complaint in done.stderr, done


def assert_valid(*settings: str) -> None:
    done = check_settings(list(settings))
    assert done.returncode == 0, done


def a_listener_with_security_settings_needs_a_protocol() -> None:
    for settings in (own("secure", *STORES, REQUIRED), own("secure", *STORES), STORES, [REQUIRED], [SCRAM], own("secure", SCRAM),
                     plain_users("SECURE", "ann")):
        assert_refused("listener SECURE has no security protocol", listeners("SECURE"), *settings)
    broker = Broker("unmapped", [listeners("SECURE"), *own("secure", *STORES, REQUIRED)])
    assert broker.launch().process.wait(broker.patience) == 2
    assert_refused("listener CONTROLLER has no security protocol", *VOTER, *own("controller", *STORES))
    assert_valid(listeners("SECURE"), MAP + "SECURE:SSL", *own("secure", *STORES, REQUIRED))
    assert_valid(listeners("INSIDE"), "ssl.client.auth=none")
    assert_valid(listeners("INSIDE", "SSL"), *STORES, REQUIRED)
    assert_valid(listeners("INSIDE"), *STORES, "penstock.http.listener=https://127.0.0.1:0")


def required_certificates_are_required_somewhere() -> None:
    passwords = [listeners("SASL_SSL"), SCRAM, *STORES]
    assert_refused("Set listener.name.sasl_ssl.ssl.client.auth to required or to none", *passwords, REQUIRED)
    for choice in "required", "none":
        assert_valid(*passwords, REQUIRED, *own("sasl_ssl", "ssl.client.auth=" + choice))
    assert_valid(*passwords, REQUIRED, listeners("SASL_SSL", "SSL"))
    assert_refused("listener SASL_SSL would accept", *passwords, REQUIRED, listeners("SASL_SSL", "SSL"), *own("ssl", REQUIRED))
    for name in "SSL", "sll":
        assert_refused("listener SSL would accept", listeners("SSL"), *STORES, *own(name, REQUIRED))
        assert_valid(listeners("SSL"), *STORES, REQUIRED, *own(name, REQUIRED))
    for protocol in "PLAINTEXT", "SASL_PLAINTEXT":
        assert_refused("the listener has no TLS", listeners("APPS"), MAP + "APPS:" + protocol, SCRAM, *own("apps", REQUIRED))
    assert_refused("the listener has no TLS", *VOTER, MAP + "CONTROLLER:PLAINTEXT", *own("controller", REQUIRED))
    assert_refused("with https://", *STORES, *own("https", REQUIRED))


def variables_of(compose_file: str) -> dict[str, str]:
    variables = dict(re.findall(r'^ +((?:KAFKA|CLUSTER)_\w+): "?([^\s"]+)', Path(compose_file).read_text(), re.M))
    assert any(name.endswith("_LISTENERS") for name in variables), compose_file
    return variables


def compose_files_with_unused_settings_still_start() -> None:
    """The leftovers are those of files whose secured listener was commented out."""
    leftovers = {"KAFKA_SSL_CLIENT_AUTH": "required", "KAFKA_SSL_KEYSTORE_LOCATION": "/etc/kafka/secrets/gone.jks",
                 "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
                 "KAFKA_LISTENER_NAME_EXTERNAL_SSL_CLIENT_AUTH": "required", "KAFKA_LISTENER_NAME_CONTROLLER_SSL_CLIENT_AUTH": "none",
                 "KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";',
                 "KAFKA_SUPER_USERS": "User:admin", "KAFKA_TLS_CLIENT_AUTH": "required"}
    another_port = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:29092"}  # the image adds a second listener
    global_leftovers = {name: value for name, value in leftovers.items() if "LISTENER_NAME" not in name}
    files = [variables_of("tests/deploy/%s.yaml" % name) for name in ("kafka-compose", "layouts/apache", "layouts/confluent-zookeeper")]
    bitnami = variables_of("tests/deploy/layouts/bitnami.yaml") | {"KAFKA_CLIENT_PASSWORDS": "secret"}  # in place of its script's JAAS file
    for variables in (*(file | leftovers for file in (*files, bitnami, {})), variables_of("conf/compose/compose.yaml"), another_port | global_leftovers):
        done = check("--environment", PENSTOCK_IMAGE_ROOT=TMP, PENSTOCK_DEFAULT_LISTENERS="PLAINTEXT://:9092", **variables)
        assert done.returncode == 0, (variables, done)
    Broker("leftovers", [*STORES, REQUIRED, SCRAM, *own("external", REQUIRED)]).start().stop()


def bitnamis_default_for_certificates_does_not_stop_a_listener_with_passwords() -> None:
    variables = {"KAFKA_CFG_LISTENERS": "SASL_SSL://127.0.0.1:0", "KAFKA_CFG_SSL_KEYSTORE_LOCATION": "%s/broker.pem" % CERTS,
                 "KAFKA_CLIENT_PASSWORDS": "secret"}
    done = check("--environment", **variables)
    assert done.returncode == 0, done
    assert "applies to no listener" in check("--environment", **variables, KAFKA_TLS_CLIENT_AUTH="required").stderr


def stored_acls_need_a_decision_about_the_authorizer() -> None:
    def reads(topic: str) -> bool:
        return broker.client().fetch(topic, 0)[0] == 0

    secured = [AUTHORIZER, "allow.everyone.if.no.acl.found=true"]
    broker = Broker("lost-line", secured).start()
    broker.cli("topics", "create", "payroll", "news")
    broker.stop()
    broker.settings = []
    broker.start().stop()  # there are no ACLs yet
    broker.settings = secured
    broker.start().cli("acls", "deny", "*", "read", "topic", "payroll")
    broker.stop()
    broker.settings = secured[1:]
    assert broker.launch().process.wait(broker.patience) == 1 and not broker.has_logged("daemon.ready")
    assert "authorizer.class.name is missing" in broker.text(broker.log_offset)
    for settings, is_open in (secured, False), (["authorizer.class.name="], True):
        broker.settings = settings
        broker.start()
        wait_for(lambda: reads("news"), "the topic without an ACL")
        assert reads("payroll") == is_open
        broker.stop()


def acl(**changes: object) -> dict:
    return {"resourceType": TOPIC, "resourceName": "pay", "resourcePatternType": LITERAL, "principal": "User:eve", "host": "*", "operation": READ,
            "permissionType": DENY} | changes


def a_deny_that_matches_nothing_is_refused_with_its_request() -> None:
    def create(*acls: dict) -> list[tuple]:
        return [(one["errorCode"], one["errorMessage"]) for one in ask(broker.client(), "CreateAcls", 3, {"creations": list(acls)})["results"]]

    broker = Broker("denies", [AUTHORIZER, "super.users=User:ANONYMOUS"]).start()
    everybody = acl(principal="User:*", permissionType=ALLOW)
    flawed = [(acl(resourceName="pay*"), "no wildcards"), (acl(resourceName="pay*", resourcePatternType=PREFIXED), "no wildcards"),
              (acl(resourceName="pay,tax"), "count as one"), (acl(resourceType=GROUP, resourceName="app-*"), "no wildcards"),
              (acl(principal="user:eve"), "capital U"), (acl(principal="User:temp-*"), "no wildcards"), (acl(host="eve.example.com"), "not a host name"),
              (acl(resourceType=GROUP, operation=WRITE), "never check"), (acl(principal="User:Lee, Ann", resourceName="pay*"), "no wildcards")]
    for deny, remedy in flawed:
        allowed, denied = create(everybody, deny)
        assert allowed[0] == denied[0] == INVALID_REQUEST and remedy in denied[1] and "same request" in allowed[1], (deny, allowed, denied)
    assert broker.cli("acls", "list", "-q") == "" and not broker.has_logged("acl.created")
    right = [everybody, acl(), acl(resourcePatternType=PREFIXED), acl(resourceName="*"), acl(host="10.0.0.0/8"),
             acl(principal="User:CN=*.example.com,O=a"),
             acl(resourceType=GROUP, resourceName="a, b"), acl(resourceName="shop/money.proto"), acl(resourceName="pay*", permissionType=ALLOW)]
    assert create(*right) == [(0, None)] * len(right)
    broker.stop()


def a_listener_without_a_login_does_not_open_the_http_port() -> None:
    broker = Broker("one-open", [listeners("PLAINTEXT", "SASL_PLAINTEXT"), SCRAM, "penstock.scram.initial.users=ann='secret'"], http=True).start()
    assert broker.ask("POST", "/topics", {"name": "mine"})[0] == 401 and broker.send("/metrics").status == 401
    assert broker.ask("POST", "/topics", {"name": "anns"}, login="ann:secret")[0] == 201 and broker.send("/health/live").status == 200
    assert broker.cli("topics", "list", "-q") == "anns\n"
    broker.settings.append("penstock.http.auth.listener=PLAINTEXT")
    assert broker.restart().ask("POST", "/topics", {"name": "mine"})[0] == 201
    broker.stop()


def the_http_port_stays_open_if_the_file_says_so() -> None:
    def configure(is_anonymous: bool) -> None:
        file.write_text("penstock.http.anonymous=%s\n" % str(is_anonymous).lower())

    def is_open() -> bool:
        return broker.ask("GET", "/topics")[0] == 200

    file, mixed = Path(TMP, "open.properties"), [listeners("PLAINTEXT", "SASL_PLAINTEXT"), SCRAM, "penstock.scram.initial.users=ann='secret'"]
    configure(True)
    broker = Broker("says-so", mixed, http=True)
    broker.command = lambda port=0: [*Broker.command(broker, port), "-c", str(file)]
    broker.start()
    assert is_open() and broker.send("/metrics").status == 200 and broker.get("/overview")["http_is_open"]
    assert [broker.ask("GET", "/topics", login=login)[0] for login in ("ann:secret", "ann:wrong")] == [200, 401]
    configure(False)
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: not is_open(), "the reload")
    configure(True)
    certificates = [listeners("PLAINTEXT", "SSL"), *STORES, REQUIRED]
    for settings, opens in ((certificates, True), ([*mixed, "penstock.http.auth.listener=SASL_PLAINTEXT"], False),
                            ([*mixed, AUTHORIZER, "super.users=User:ANONYMOUS"], False), ([*mixed, listeners("SASL_PLAINTEXT")], False)):
        broker.stop()
        broker.settings = settings
        broker.start()
        assert is_open() == opens, settings
    broker.stop()


subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", CERTS, "--host", "127.0.0.1"], check=True)
run(a_listener_with_security_settings_needs_a_protocol, required_certificates_are_required_somewhere, compose_files_with_unused_settings_still_start,
    bitnamis_default_for_certificates_does_not_stop_a_listener_with_passwords, stored_acls_need_a_decision_about_the_authorizer,
    a_deny_that_matches_nothing_is_refused_with_its_request, a_listener_without_a_login_does_not_open_the_http_port,
    the_http_port_stays_open_if_the_file_says_so)
