"""The daemon follows its TLS files: reloaded certificates and trust stores, CRLs, and stores with several keys."""
import os, pathlib, re, signal, ssl, struct, subprocess, time, urllib.request

from tests.harness.client import Closed
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

HERE = pathlib.Path(TMP)
VECTORS = pathlib.Path("tests/vectors/tls").resolve()


def openssl(words, *more):
    return subprocess.run(["openssl", *words.split(), *more], cwd=TMP, check=True, capture_output=True, text=True).stdout


def certify(name, issuer=None, subject=None, days=30, extension="subjectAltName=IP:127.0.0.1"):
    """Writes NAME.key, NAME.crt, and NAME.pem with both and the issuer's certificate."""
    extension = extension if issuer else "basicConstraints=critical,CA:true -addext keyUsage=keyCertSign,cRLSign"
    openssl("req -new -nodes -keyout %s.key -out request -subj /CN=%s -addext %s -newkey ec -pkeyopt ec_paramgen_curve:P-256" % (
        name, subject or name, extension))
    signer = "-CA %s.crt -CAkey %s.key" % (issuer, issuer) if issuer else "-key %s.key" % name
    openssl("x509 -req -in request -copy_extensions copy -days %d -out %s.crt %s" % (days, name, signer))
    publish(name + ".pem", name + ".key", name + ".crt", *([issuer + ".crt"] if issuer else []))


def publish(name, *parts):
    (HERE / "next").write_bytes(b"".join((HERE / part).read_bytes() for part in parts))
    (HERE / "next").replace(HERE / name)


def make_crl(issuer, *revoked, expired=False):
    (HERE / "index").write_text("")
    (HERE / "ca.cnf").write_text("[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n")
    command = "ca -config ca.cnf -cert %s.crt -keyfile %s.key" % (issuer, issuer)
    for name in revoked:
        openssl(command, "-revoke", name + ".crt")
    times = "-crl_lastupdate 20200101000000Z -crl_nextupdate 20200102000000Z" if expired else "-crldays 3"
    openssl("%s -gencrl -out %s.crl %s" % (command, issuer, times))
    return issuer + ".crl"


def connect(broker, identity=None, host=None, ciphers=None):
    """Returns the broker's certificate in DER, or None if the broker refuses the client."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if identity:
        context.load_cert_chain(HERE / (identity + ".pem"))
    if ciphers:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(ciphers)
    client = broker.client()
    try:
        client.socket = context.wrap_socket(client.socket, server_hostname=host)
        client.api_versions()
        return client.socket.getpeercert(binary_form=True)
    except (OSError, Closed):
        return None
    finally:
        client.close()


def der(name):
    return ssl.PEM_cert_to_DER_cert((HERE / (name + ".crt")).read_text())


def make_broker(name, *settings):
    return Broker(name, ["listeners=SSL://127.0.0.1:0", "inter.broker.listener.name=SSL", *settings])


def store(kind, name):
    return "ssl.%s.location=%s" % (kind, HERE / name)


def check_config(*settings):
    return subprocess.run(make_broker("checked", *settings).command() + ["--check-config"], capture_output=True, text=True)


def separate_pem_files_are_watched():
    """The broker is standalone, so its trust store need not know its own CA."""
    publish("tls.key", "server.key")
    publish("tls.crt", "server.crt")
    publish("trusted.crt", "clients.crt", "middle.crt")
    broker = make_broker("two-files", "ssl.client.auth=required", "ssl.keystore.key=${dir:%s:tls.key}" % TMP,
                         "listener.name.ssl.ssl.keystore.certificate.chain=${dir:%s:tls.crt}" % TMP,
                         "ssl.truststore.certificates=${dir:%s:trusted.crt}" % TMP).start()
    assert connect(broker, "alice") == der("server") and connect(broker, "carol")
    certify("renewed", "ca", "server")
    publish("tls.key", "renewed.key")
    wait_for(lambda: "belongs to none of its certificates" in broker.text(), "a line about the half-done renewal")
    assert connect(broker, "alice") == der("server")
    publish("tls.crt", "renewed.crt")
    publish("trusted.crt", "middle.crt")
    wait_for(lambda: not connect(broker, "alice"), "the end of trust in the removed CA")
    assert connect(broker, "carol") == der("renewed")

    # changing another setting must not bring back the files' first content
    for value in (1, 2):
        subprocess.run([os.path.join(BUILD, "penstock"), "configs", "set", "-n", "default", "num.io.threads=%d" % value,
                        *reach(broker, "carol")], check=True, capture_output=True)
    assert connect(broker, "carol") == der("renewed") and not connect(broker, "alice")
    broker.stop()


def reach(broker, identity):
    return ["-b", "127.0.0.1:%d" % broker.port, "-X", "security.protocol=SSL", "-X", store("ca", "ca.crt"),
            "-X", store("keystore", identity + ".pem")]


def revoked_clients_are_refused():
    publish("crls", make_crl("clients", "bob"))
    broker = make_broker("crl", "ssl.client.auth=required", store("keystore", "server.pem"), store("crl", "crls"),
                         store("truststore", "clients.crt")).start()
    assert connect(broker, "alice") and not connect(broker, "bob")
    assert not connect(broker, "carol"), "her CA has no CRL"
    wait_for(lambda: "has been revoked" in broker.text() and "has no CRL from CN=middle" in broker.text(), "both reasons")
    publish("crls", make_crl("middle"))
    wait_for(lambda: connect(broker, "carol"), "the CRL of the intermediate CA, without one of the root")
    publish("crls", make_crl("middle"), make_crl("clients", "middle"))
    wait_for(lambda: connect(broker, "bob"), "the next CRL")
    assert not connect(broker, "carol"), "her CA is revoked"
    publish("crls", "ca.crt")
    wait_for(lambda: "holds no CRL" in broker.text(), "a line about the damaged file")
    assert connect(broker, "bob") and not connect(broker, "carol")
    openssl("crl -outform DER -out der.crl -in", make_crl("clients", expired=True))
    publish("crls", "der.crl")
    wait_for(lambda: not connect(broker, "bob"), "a refusal because of the expired CRL")
    broker.stop()
    assert "a CRL in ssl.crl.location has expired" in check_config(store("keystore", "server.pem"), store("crl", "crls")).stderr


def the_client_refuses_a_revoked_broker():
    broker = make_broker("revoked", store("keystore", "server.pem")).start()
    for revoked in ((), ("server",)):
        result = subprocess.run([os.path.join(BUILD, "penstock"), "topics", "list", *reach(broker, "alice"),
                                 "-X", store("crl", make_crl("ca", *revoked))], capture_output=True, text=True)
        assert (result.returncode != 0) == ("has been revoked" in result.stderr) == bool(revoked), result
    broker.stop()


def metrics_tell_when_certificates_expire():
    broker = Broker("metrics", ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", store("keystore", "server.pem"),
                                store("crl", make_crl("ca")), "penstock.http.listener=https://127.0.0.1:0"]).start()
    port = re.search(r"https://127.0.0.1:(\d+)", broker.text())[1]
    text = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
        context=ssl.create_default_context(cafile=HERE / "ca.crt"))).open("https://127.0.0.1:%s/metrics" % port).read().decode()
    samples = dict(line.rsplit(" ", 1) for line in text.splitlines() if line.startswith("penstock_tls_"))
    for kind, labels, days in (("certificate", 'listener="SSL",role="server"', 30), ("crl", 'listener="SSL",role="server"', 3),
                               ("certificate", 'listener="HTTPS",role="http"', 30)):
        end = int(samples["penstock_tls_%s_expiry_timestamp_seconds{%s}" % (kind, labels)])
        assert abs(end - time.time() - days * 86400) < 3600, samples
    broker.stop()


def the_key_fits_the_name_and_the_algorithm():
    broker = make_broker("keys", "ssl.keystore.location=%s/two-keys.p12" % VECTORS, "ssl.keystore.password=store-secret",
                         "ssl.key.password=key-secret",
                         "ssl.cipher.suites=SSL_RSA_WITH_RC4_128_MD5,TLS_EMPTY_RENEGOTIATION_INFO_SCSV,"
                         "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256").start()
    for host in (None, "a.example", "other.example"):
        assert b"RSA broker" in connect(broker, host=host, ciphers="aRSA")
        assert b"EC broker" in connect(broker, host=host, ciphers="aECDSA")
    broker.stop()

    for name in ("one", "two"):
        certify(name, "ca", extension="subjectAltName=DNS:*.%s.test" % name)
    write_pkcs12("names.p12", "one", "two")
    broker = make_broker("names", store("keystore", "names.p12"), "ssl.keystore.password=unused").start()
    for host, name in (("a.one.test", "one"), ("a.two.test", "two"), ("three.test", "one"), (None, "one")):
        assert connect(broker, host=host) == der(name), host
    broker.stop()


def write_pkcs12(path, *names):
    """A store of several keys without encryption or MAC, which `openssl pkcs12` cannot write."""
    def tagged(tag, *parts):
        body = b"".join(parts)
        return bytes([tag, 0x82]) + struct.pack(">H", len(body)) + body

    def typed(oid, content):
        return tagged(0x30, tagged(6, bytes.fromhex("2a864886f70d01" + oid)), tagged(0xA0, content))

    bags = []
    for name in names:
        openssl("pkcs8 -topk8 -nocrypt -outform DER -out key.der -in", name + ".key")
        bags += [typed("0c0a0101", (HERE / "key.der").read_bytes()), typed("0c0a0103", typed("091601", tagged(4, der(name))))]
    safe = typed("0701", tagged(4, tagged(0x30, *bags)))
    (HERE / path).write_bytes(tagged(0x30, b"\2\1\3", typed("0701", tagged(4, tagged(0x30, safe)))))


def a_client_picks_the_key_that_the_broker_trusts():
    write_pkcs12("client.pem", "server", "alice")
    openssl("x509 -in clients.crt -addtrust clientAuth -out trusted.crt")
    assert "BEGIN TRUSTED CERTIFICATE" in (HERE / "trusted.crt").read_text()
    broker = make_broker("picky", "ssl.client.auth=required", store("keystore", "server.pem"),
                         store("truststore", "trusted.crt")).start()
    subprocess.run([os.path.join(BUILD, "penstock"), "topics", "list", *reach(broker, "client")], check=True)
    broker.stop()


def the_check_refuses_unusable_stores():
    certify("expired", "ca", days=-1)
    assert check_config(store("keystore", "server.pem")).returncode == 0
    for settings, complaint in (([store("keystore", "expired.pem")], "has expired: renew it"),
                                (["ssl.keystore.key=/etc/tls.key"], "${dir:/DIRECTORY:FILE}")):
        result = check_config(*settings)
        assert result.returncode == 2 and complaint in result.stderr and "valid" not in result.stdout, result


def a_reload_names_the_settings_that_need_a_restart():
    path = HERE / "server.properties"
    jaas = "listener.name.plaintext.plain.sasl.jaas.config"
    module = jaas + '=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="%s";\n'
    path.write_text("super.users=User:a\nlistener.name.plaintext.ssl.client.auth=none\n" + module % "first")
    broker = Broker("reload")
    broker.command = lambda port: Broker.command(broker, port) + ["-c", str(path)]
    broker.start()

    def reload():
        since = len(broker.text())
        broker.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "daemon.reloaded" in broker.text()[since:], "the reload")
        return {key for keys in re.findall(r"daemon.restart.needed .* keys=(\S+)", broker.text()[since:]) for key in keys.split(",")}

    assert reload() == set()
    path.write_text("super.users=User:b\nnum.io.threads=3\n" + module % "s3cret")
    for _ in range(2):
        assert reload() == {"super.users", jaas, "listener.name.plaintext.ssl.client.auth"}
    assert "s3cret" not in broker.text()
    broker.stop()


def a_refused_key_does_not_hold_back_the_trust_store_or_the_crls():
    certify("stranger", "ca")
    publish("held.key", "server.key")
    publish("held.pem", "server.crt")
    publish("held.crt", "clients.crt", "ca.crt")
    publish("held.crl", make_crl("clients"), make_crl("ca"))
    broker = make_broker("held", "ssl.client.auth=required", "penstock.http.listener=",
                         "ssl.keystore.key=${dir:%s:held.key}" % TMP, store("crl", "held.crl"),
                         "ssl.keystore.certificate.chain=${dir:%s:held.pem}" % TMP,
                         "ssl.truststore.certificates=${dir:%s:held.crt}" % TMP).start()
    assert connect(broker, "bob") and connect(broker, "stranger")
    publish("held.key", "stranger.key")
    publish("held.pem", "stranger.crt")
    wait_for(lambda: "ssl.allow.dn.changes" in broker.text(), "the refusal of another subject")
    publish("held.crl", make_crl("clients", "bob"), make_crl("ca"))
    wait_for(lambda: not connect(broker, "bob"), "the new CRL")
    (HERE / "held.pem").unlink()
    publish("held.crt", "clients.crt")
    wait_for(lambda: not connect(broker, "stranger"), "the new trust store")
    assert connect(broker, "alice") == der("server")
    publish("held.key", "server.key")
    publish("held.pem", "server.crt")
    publish("held.crt", "clients.crt", "ca.crt")
    wait_for(lambda: connect(broker, "stranger"), "the first trust store")
    broker.stop()


def a_certificate_listener_does_not_take_over_http_authentication():
    settings = ["listeners=SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=SASL_PLAINTEXT",
                "sasl.enabled.mechanisms=SCRAM-SHA-256", "ssl.client.auth=required", store("keystore", "server.pem"),
                store("truststore", "clients.crt"), "penstock.http.listener=127.0.0.1:0"]
    broker = Broker("http", settings).start()
    wait_for(lambda: "http.authentication" in broker.text(), "the choice of a listener")
    assert re.search(r"http.authentication .*listener=SASL_PLAINTEXT", broker.text()), broker.text()
    assert "warning: penstock.http.auth.listener" in broker.text(), broker.text()
    broker.stop()
    for setting in ("penstock.http.auth.listener=SSL", "penstock.http.listener="):
        assert "warning: penstock.http.auth.listener" not in check_config(*settings, setting).stderr


certify("ca", days=60)
certify("clients")
certify("middle", "clients", extension="basicConstraints=critical,CA:true")
for who, signer in (("server", "ca"), ("alice", "clients"), ("bob", "clients"), ("carol", "middle")):
    certify(who, signer)
run(separate_pem_files_are_watched, revoked_clients_are_refused, the_client_refuses_a_revoked_broker,
    metrics_tell_when_certificates_expire, the_key_fits_the_name_and_the_algorithm, a_client_picks_the_key_that_the_broker_trusts,
    the_check_refuses_unusable_stores, a_reload_names_the_settings_that_need_a_restart,
    a_refused_key_does_not_hold_back_the_trust_store_or_the_crls, a_certificate_listener_does_not_take_over_http_authentication)
