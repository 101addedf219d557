"""HTTP authenticates as one Kafka listener does, applies its ACLs and writes audit lines."""
import base64, http.client, json, os, re, shutil, signal, ssl, subprocess, time

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.http_api import AUTHORIZER, next_line, plain_users
from tests.harness.http_workers import HttpWorker, answer_of, await_waiting, counts
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

HTTPS = "penstock.http.listener=https://127.0.0.1:0"
WITH_SASL = "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"


def certify(name, issuer=None, subject=None):
    """Writes NAME.crt, and NAME.pem with the key as well."""
    signed = ["-addext", "keyUsage=keyCertSign,cRLSign"]
    if issuer:
        signed = ["-CA", issuer + ".crt", "-CAkey", issuer + ".key", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:false"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30",
                    "-subj", "/CN=" + (subject or name), "-keyout", name + ".key", "-out", name + ".crt", *signed],
                   cwd=TMP, check=True, capture_output=True)
    with open("%s/%s.pem" % (TMP, name), "w") as both:
        for part in ("key", "crt"):
            with open("%s/%s.%s" % (TMP, name, part)) as one:
                both.write(one.read())


def tls(name=None):
    context = ssl.create_default_context(cafile=TMP + "/ca.crt")
    if name:
        context.load_cert_chain("%s/%s.pem" % (TMP, name))
    return context


def user_of(broker, **how):
    """Returns the user that the broker sees (None if anonymous), or the status of its refusal."""
    response = broker.send("/api/v1/overview", **how)
    return json.load(response)["user"] if response.status == 200 else response.status


def bearer(user, **claims):
    def part(value):
        return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")
    now = int(time.time())
    return {"Authorization": "Bearer %s.%s." % (part({"alg": "none"}), part({"sub": user, "iat": now - 100, "exp": now + 900, **claims}))}


def add_scram_user(name, user):
    subprocess.run([os.path.join(BUILD, "penstock"), "users", "add", user, "--data", os.path.join(TMP, name)], input=b"secret\n",
                   check=True, capture_output=True)


for authority in ("ca", "other-ca"):
    certify(authority)
certify("broker", "ca")
certify("admin", "ca")
certify("eve", "ca")
certify("other-admin", "other-ca", "admin")
STORES = ["ssl.keystore.location=%s/broker.pem" % TMP, "ssl.truststore.location=%s/ca.crt" % TMP]


def only_one_listeners_credentials_are_accepted():
    add_scram_user("one", "old")
    broker = Broker("one", [
        "listeners=NODES://127.0.0.1:0,CLIENTS://127.0.0.1:0,TOKENS://127.0.0.1:0,SCRAM://127.0.0.1:0",
        "listener.security.protocol.map=NODES:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT,TOKENS:SASL_PLAINTEXT,SCRAM:SASL_PLAINTEXT",
        "inter.broker.listener.name=NODES", *plain_users("NODES", "node"), *plain_users("CLIENTS", "app"),
        "listener.name.scram.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
        "listener.name.tokens.sasl.enabled.mechanisms=OAUTHBEARER",
        "listener.name.tokens.oauthbearer.sasl.server.callback.handler.class="
        "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
        "listener.name.tokens.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"], http=True)
    token = bearer("entra", groups=["%036d" % i for i in range(500)])  # 26 KB

    def admitted(*settings):
        broker.settings += settings
        broker.start()
        users = [user_of(broker, login=user + ":secret") for user in ("node", "app", "old")] + [user_of(broker, headers=token), user_of(broker)]
        broker.stop()
        return [user for user in users if user != 401]

    assert admitted() == ["app"]
    assert admitted("penstock.http.auth.listener=tokens") == ["entra"]
    assert user_of(broker.start(), headers=bearer("late", exp=int(time.time()) - 50)) == 401
    assert re.search(r" login.refused .*mechanism=HTTP-Bearer .*expired", broker.text()), broker.text()
    broker.stop()
    assert admitted("penstock.http.auth.listener=SCRAM") == ["old"]
    result = subprocess.run(broker.command() + ["--set", "penstock.http.auth.listener=NONE", "--check-config"], capture_output=True, text=True)
    assert result.returncode == 2 and "penstock.http.auth.listener=NONE" in result.stderr, result.stderr


def a_certificate_listener_takes_certificates_and_no_passwords():
    add_scram_user("mtls", "admin")
    shutil.copy(TMP + "/other-ca.crt", TMP + "/clients.crt")
    broker = Broker("mtls", ["listeners=SSL://127.0.0.1:0", *STORES, "ssl.client.auth=required", AUTHORIZER, "super.users=User:admin",
                             "listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/"], http=True).start()
    assert user_of(broker, login="admin:secret") == user_of(broker) == 403
    assert " http.unusable " in broker.text()
    broker.stop()
    broker.settings.append(HTTPS)
    broker.start()
    assert [user_of(broker, context=tls(name)) for name in ("admin", "eve", "other-admin", None)] == ["admin", "eve", 403, 403]
    assert user_of(broker, context=tls(), login="admin:secret") == 403
    assert [broker.send("/metrics", context=tls(name)).status for name in ("admin", "eve", None)] == [200, 403, 403]
    assert broker.send("/health/ready", context=tls()).status == 200
    assert re.search(r' login.refused .*mechanism=HTTP-Certificate user="CN=admin"', broker.text())
    broker.stop()
    broker.settings.append("listener.name.ssl.ssl.truststore.location=%s/clients.crt" % TMP)  # not the HTTPS port's store
    broker.start()
    assert [user_of(broker, context=tls(name)) for name in ("admin", "other-admin")] == [403, "admin"]
    broker.stop()
    broker.settings.append("ssl.client.auth=requested")
    broker.start()
    assert [user_of(broker, context=tls(name)) for name in ("admin", "other-admin", None)] == [403, "admin", None]
    broker.stop()


def a_revoked_certificate_is_refused_on_an_open_connection():
    def publish_crl(*revoked):
        with open(TMP + "/ca.cnf", "w") as settings, open(TMP + "/index", "w"):
            settings.write("[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\ncertificate=ca.crt\nprivate_key=ca.key\n")
        for arguments in [["-revoke", name + ".crt"] for name in revoked] + [["-gencrl", "-crldays", "9", "-out", "next.crl"]]:
            subprocess.run(["openssl", "ca", "-config", "ca.cnf", *arguments], cwd=TMP, check=True, capture_output=True)
        os.replace(TMP + "/next.crl", TMP + "/ca.crl")

    publish_crl()
    broker = Broker("revoked", ["listeners=SSL://127.0.0.1:0", HTTPS, *STORES, "ssl.client.auth=required",
                                "ssl.crl.location=%s/ca.crl" % TMP], http=True).start()
    connection = http.client.HTTPSConnection("127.0.0.1", broker.http_port, timeout=60, context=tls("eve"))

    def status():
        connection.request("GET", "/api/v1/topics")
        response = connection.getresponse()
        response.read()
        return response.status

    assert status() == 200
    publish_crl("eve")
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: status() == 403, "the revocation", 60)
    assert user_of(broker, context=tls("admin")) == "CN=admin"
    assert re.search(r' login.refused .*user="CN=eve" .*revoked', broker.text())
    broker.stop()


def a_listener_that_wants_both_gets_both():
    broker = Broker("both", ["listeners=SASL_SSL://127.0.0.1:0", HTTPS, *STORES, *plain_users("SASL_SSL", "app"),
                             "listener.name.sasl_ssl.ssl.client.auth=required"], http=True).start()
    assert user_of(broker, context=tls("eve"), login="app:secret") == "app"
    assert [user_of(broker, context=tls(name), login="app:secret") for name in (None, "other-admin")] == [403, 403]
    assert user_of(broker, context=tls("eve")) == 401
    broker.stop()


def the_https_port_can_require_certificates_of_its_own():
    broker = Broker("own", [HTTPS, *STORES, "ssl.client.auth=required"], http=True).start()
    assert [user_of(broker, context=tls(name)) for name in ("eve", "other-admin", None)] == [None, 403, 403]
    assert broker.send("/health", context=tls()).status == 200
    broker.stop()


def the_first_client_after_a_tls_reload_gets_the_new_certificate():
    certify("renewed", "ca", "broker")
    shutil.copy(TMP + "/broker.pem", TMP + "/live.pem")
    broker = Broker("renewal", [HTTPS, "listener.name.https.ssl.keystore.location=%s/live.pem" % TMP], http=True).start()
    os.replace(TMP + "/renewed.pem", TMP + "/live.pem")
    wait_for(lambda: broker.text().count(" tls.certificate listener=HTTPS") == 2, "the renewal", 60)
    with open(TMP + "/renewed.crt") as renewed:
        assert ssl.get_server_certificate(("127.0.0.1", broker.http_port)) == renewed.read()
    broker.stop()


def anonymous_requests_have_the_permissions_of_anonymous_clients():
    broker = Broker("anonymous", [AUTHORIZER], http=True).start()
    assert user_of(broker) is None and broker.send("/metrics").status == 403
    assert broker.ask("POST", "/topics", {"name": "t"})[0] == 403
    broker.stop()
    broker = Broker("mixed", [WITH_SASL, *plain_users("SASL_PLAINTEXT", "app")], http=True).start()
    assert user_of(broker) == 401 and user_of(broker, login="app:secret") == "app"
    broker.stop()


def secured(name):
    broker = Broker(name, [WITH_SASL, "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", AUTHORIZER,
                           "super.users=User:ANONYMOUS;User:root"], http=True).start()
    for user in ("root", "eve"):
        broker.cli("users", "add", user, stdin="secret\n")
    assert broker.client().create_topic("t")[0] == 0
    broker.cli("acls", "allow", "eve", "read", "topic", "t")
    return broker


def metrics_settings_and_directories_need_their_permissions():
    broker = secured("acls")

    def seen():
        return ([broker.send(path, login="eve:secret").status for path in ("/metrics", "/metrics/partitions")],
                broker.get("/topics/t", login="eve:secret")["cleanup"], broker.get("/topics", login="eve:secret")["topics"][0]["retention_bytes"],
                broker.get("/topics/t/partitions", login="eve:secret")["partitions"][0]["dir"] is not None)

    assert seen() == ([403, 403], None, None, False)
    assert re.search(r' acl.refused principal="User:eve" host=127.0.0.1 operation=DESCRIBE resource=CLUSTER .* api=HTTP ', broker.text())
    broker.cli("acls", "allow", "eve", "describe", "cluster")
    broker.cli("acls", "allow", "eve", "describe-configs", "topic", "t")
    assert seen() == ([200, 200], "delete", -1, True)
    broker.stop()


def a_stream_ends_when_access_is_withdrawn():
    broker = secured("streams")
    client = broker.client()

    def follow():
        stream = broker.send("/api/v1/topics/t/records?from=end&follow=1", login="eve:secret")
        assert client.produce("t", batch([b"allowed"]))[0] == 0
        assert "record" in next_line(stream, "record", "end")
        return stream

    stream = follow()
    broker.cli("acls", "delete", "eve")
    assert client.produce("t", batch([b"withdrawn"]))[0] == 0
    end = next_line(stream, "record", "end")["end"]
    assert (end["reason"], end["resume"]) == ("denied", None)
    broker.cli("acls", "allow", "eve", "read", "topic", "t")
    stream = follow()
    broker.cli("users", "delete", "eve")
    assert next_line(stream, "end")["end"]["reason"] == "denied"
    broker.stop()


def a_lag_chart_counts_no_hidden_topic():
    def chart(user):
        return charted.get("/series?minutes=1&names=lag:g", login=user + ":secret")["series"]["lag:g"]

    wait_for(lambda: 1 in chart("root"), "the chart's first value", 60)
    assert set(chart("eve")) == {None}
    charted.cli("acls", "allow", "eve", "describe", "topic", "hidden")
    assert 1 in chart("eve")
    charted.stop()


def broker_with_lag():
    broker = secured("lag")
    assert broker.client().create_topic("hidden")[0] == broker.client().produce("hidden", batch([b"v"]))[0] == 0
    GroupClient(broker.port).find_coordinator("g")
    wait_for(lambda: GroupClient(broker.port).commit("g", {("hidden", 0): 0}) == 0, "a commit")
    broker.cli("acls", "allow", "eve", "describe", "group", "g")
    return broker


def a_worker_waits_for_jobs_with_a_certificate():
    broker = Broker("jobs", [HTTPS, *STORES, "ssl.client.auth=required", "offsets.topic.num.partitions=1"], http=True).start()
    create(broker.client(), "jobs")
    worker = HttpWorker(broker, "workers", "jobs", context=tls("eve")).join()
    leaving, staying = worker.begin_waiting(), worker.begin_waiting()
    await_waiting(broker, 2, worker.context)
    leaving.close()
    await_waiting(broker, 1, worker.context)
    worker.add(1)
    jobs = answer_of(staying)[1]["jobs"]
    assert counts(jobs) == [(0, 1)]
    worker.settle("accept", jobs)
    broker.stop()


def the_log_names_the_user():
    broker = secured("audit")
    assert user_of(broker, login="eve:guess") == user_of(broker, login='x" reason="forged:guess') == 401
    assert re.search(r' login.refused peer=127.0.0.1:\d+ mechanism=HTTP-Basic user="eve"', broker.text())
    assert "guess" not in broker.text() and 'reason="forged' not in broker.text()
    client = broker.client()
    client.api_versions()
    peer = "127.0.0.1:%d" % client.socket.getsockname()[1]
    connection, = [one for one in broker.get("/connections", login="root:secret")["connections"] if peer in one.values()]
    assert broker.ask("DELETE", "/connections/" + connection["id"], login="root:secret")[0] == 204
    assert ' conn.closed_by_operator principal="User:root" host=127.0.0.1 peer=' + peer in broker.text()
    broker.stop()


charted = broker_with_lag()  # charts get a value every ten seconds; the other tests run meanwhile
run(only_one_listeners_credentials_are_accepted, a_certificate_listener_takes_certificates_and_no_passwords, a_listener_that_wants_both_gets_both,
    a_revoked_certificate_is_refused_on_an_open_connection, a_worker_waits_for_jobs_with_a_certificate,
    the_https_port_can_require_certificates_of_its_own, anonymous_requests_have_the_permissions_of_anonymous_clients,
    metrics_settings_and_directories_need_their_permissions, a_stream_ends_when_access_is_withdrawn, the_log_names_the_user,
    the_first_client_after_a_tls_reload_gets_the_new_certificate, a_lag_chart_counts_no_hidden_topic)
