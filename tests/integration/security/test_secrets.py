"""Passwords in the options never appear in responses, the log or error messages."""
import os, signal, subprocess, tempfile
from pathlib import Path

from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

DAEMON = os.path.join(BUILD, "penstockd")
SECRETS = ["hush-%s" % word for word in ("store", "file", "mounted", "outside", "jaas", "url")]


def write(name, text):
    path = os.path.join(TMP, name)
    with open(path, "w") as f:
        f.write(text)
    return path


def secured_file():
    write("vault", "key=hush-file\nurl=https://user:hush-url@127.0.0.1/\n")
    write("mounted", "hush-mounted\n")
    return write("secured.properties", """
ssl.keystore.password=hush-store
ssl.key.password=${file:%s/vault:key}
ssl.truststore.password=${dir:%s:mounted}
ssl.keystore.key=${env:PENSTOCK_OUTSIDE}
sasl.oauthbearer.jwks.endpoint.url=${file:%s/vault:url}
ssl.truststore.location=/open/to/all
listener.name.plaintext.plain.sasl.jaas.config=PlainLoginModule required user_a="hush-jaas";
""" % (TMP, TMP, TMP))


def neither_clients_nor_the_log_see_secrets():
    path = secured_file()
    broker = Broker("secured", environment={"PENSTOCK_OUTSIDE": "hush-outside"})
    command = broker.command
    broker.command = lambda port=0: command(port) + ["-c", path]
    broker.start()
    try:
        client = broker.client()
        for name in ("1", ""):
            result = ask(client, "DescribeConfigs", 4, {"resources": [
                {"resourceType": 4, "resourceName": name, "configurationKeys": None}], "includeSynonyms": True,
                "includeDocumentation": True})["results"][0]
            assert result["errorCode"] == 0, result
            assert not [secret for secret in SECRETS if secret in str(result)], result
            if name:
                configs = {entry["name"]: entry for entry in result["configs"]}
        for key in ("ssl.keystore.password", "ssl.key.password", "ssl.truststore.password", "ssl.keystore.key"):
            entry = configs[key]
            assert (entry["value"], entry["isSensitive"], entry["configType"], entry["configSource"]) == (None, True, 9, 4), entry
            assert [(s["source"], s["value"]) for s in entry["synonyms"]][0] == (4, None), entry
        entry = configs["sasl.oauthbearer.jwks.endpoint.url"]  # a free-form string from a config provider
        assert (entry["value"], entry["isSensitive"]) == (None, True), entry
        entry = configs["ssl.truststore.location"]
        assert (entry["value"], entry["isSensitive"]) == ("/open/to/all", False), entry
        broker.process.send_signal(signal.SIGHUP)
        wait_for(lambda: " daemon.reloaded " in broker.text(), "the reload")
        broker.stop()
        assert not [secret for secret in SECRETS if secret in broker.text()], broker.text()
    finally:
        broker.kill()


def a_refused_setting_does_not_quote_what_a_provider_resolved():
    folder = os.path.join(TMP, "certificates")
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", folder], check=True)
    broker = Broker("provided", ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "config.providers=env",
                                 "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
                                 "ssl.keystore.location=%s/broker.pem" % folder], {"PENSTOCK_OUTSIDE": "hush-outside"}).start()
    try:
        client = Client(broker.port_of("PLAINTEXT"))
        for store in ("keystore", "truststore"):
            setting = {"name": "listener.name.ssl.ssl.%s.location" % store, "value": "${env:PENSTOCK_OUTSIDE}"}
            result = ask(client, "IncrementalAlterConfigs", 1, {"validateOnly": True, "resources": [
                {"resourceType": 4, "resourceName": "1", "configs": [setting]}]})["responses"][0]
            assert "hush" not in str(result), result
            assert result["errorCode"] != 0 and setting["name"] in result["errorMessage"], result
        broker.stop()
        assert "hush" not in broker.text(), broker.text()
    finally:
        broker.kill()


def checked(*arguments):
    return subprocess.run([DAEMON, "--check-config", *arguments], capture_output=True, text=True, timeout=60)


def an_unresolved_reference_prevents_startup():
    secured_file()
    for text, said in (("${file:%s/vault:none}" % TMP, "the file has no such key"),
                       ("${file:/none:key}", "the file does not exist"), ("${env:PENSTOCK_NONE}", "no such variable")):
        result = checked("--set", "ssl.keystore.password=" + text)
        assert result.returncode == 2 and "error: --set: ssl.keystore.password: %s: " % text in result.stderr, result
        assert said in result.stderr, result
    result = checked("--set", "num.partitions=${file:%s/vault:key}" % TMP)
    assert result.returncode == 2 and "num.partitions=${file:" in result.stderr, result
    assert "hush" not in result.stderr, result


def a_secret_that_every_user_can_read_is_warned_of():
    with tempfile.TemporaryDirectory(dir="/tmp") as top:  # other users cannot enter TMP
        folder = Path(top, "etc").resolve()
        folder.mkdir()
        settings, other = folder / "settings", folder / "other"

        def named(line, content="", mode=0o644, top_mode=0o711):
            settings.write_text(line + "\n")
            other.write_text(content)
            for path, bits in (settings, mode), (other, mode), (folder, 0o755), (top, top_mode):
                os.chmod(path, bits)
            printed = checked("-c", str(settings)).stderr
            assert "hush" not in printed, printed
            return [Path(text.split(": ")[1]) for text in printed.splitlines() if text.startswith("warning: ") and "every user" in text]

        jaas = "listener.name.plaintext.plain.sasl.jaas.config="
        for line, content, exposed in (
                ("penstock.tier.secret.access.key=hush\nssl.key.password=hush", "", settings),
                (jaas + 'PlainLoginModule required user_a="hush";', "", settings),
                (jaas + "${dir:%s:other}" % folder, 'PlainLoginModule required user_a="hush";', other),
                ("ssl.key.password=${file:%s:key}" % other, "key=hush", other),
                ("listener.name.plaintext.ssl.keystore.location=%s" % other, "hush", other),
                ("penstock.jaas.file=%s" % other, 'KafkaServer { PlainLoginModule required user_a="hush"; };', other),
                ("penstock.mirror.source=%s" % other, "sasl.password=hush", other)):
            assert named(line, content) == [exposed], line
            assert named(line, content, mode=0o640) == named(line, content, top_mode=0o750) == [], line
        for line in ("ssl.key.password=", "ssl.key.password=${env:PATH}", jaas + "ScramLoginModule required;", "penstock.mirror.source=%s" % other,
                     "ssl.truststore.location=%s" % other, "ssl.truststore.certificates=${dir:%s:other}" % folder):
            assert named(line, "client.id=mirror") == [], line
        assert named("ssl.key.password=hush") and checked("-c", str(settings)).returncode == 0


run(neither_clients_nor_the_log_see_secrets, a_refused_setting_does_not_quote_what_a_provider_resolved,
    an_unresolved_reference_prevents_startup, a_secret_that_every_user_can_read_is_warned_of)
