"""Kafka accepts a certificate that is signed with SHA-1, so Penstock's refusal names the cause and the remedy."""
import contextlib, os, socket, ssl, subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, Broker, left_out, run, wait_for

ADVICE = "signed with SHA-1 or another weak hash; have it issued again with SHA-256"
CERTS = os.path.join(TMP, "certs")
SETTINGS = ["listeners=SSL://127.0.0.1:0", "ssl.client.auth=required", "ssl.truststore.location=%s/ca.pem" % CERTS]


def issue(digest):
    """Returns the path of a file with a key and its certificate."""
    line = "openssl req -x509 -CA ca.pem -CAkey ca-key.pem -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -subj /CN=old -" + digest
    allowed = dict(os.environ, OPENSSL_ENABLE_SHA1_SIGNATURES="1")  # for Fedora
    Path(CERTS, digest).write_bytes(subprocess.check_output(line.split(), cwd=CERTS, env=allowed))
    return os.path.join(CERTS, digest)


def a_weak_key_store_is_explained():
    for digest, status in ("sha256", 0), ("sha1", 2):
        flags = [word for setting in SETTINGS + ["ssl.keystore.location=" + issue(digest)] for word in ("--set", setting)]
        done = subprocess.run([os.path.join(BUILD, "penstockd"), "--check-config", *flags], capture_output=True, text=True, timeout=60)
        if done.returncode == 0 != status:  # OpenSSL 3.6.5, for example, leaves the check of a signature to the peer
            return left_out("this OpenSSL loads a certificate with any signature")
        assert done.returncode == status and (ADVICE in done.stderr) == (status != 0), done


def a_weak_client_certificate_is_explained():
    broker = Broker("weak", SETTINGS + ["ssl.keystore.location=%s/broker.pem" % CERTS]).start()
    context = ssl.create_default_context(cafile=CERTS + "/ca.pem")
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(issue("sha1"))
    plain = socket.create_connection(("127.0.0.1", broker.port), 60)
    with contextlib.suppress(OSError), context.wrap_socket(plain, server_hostname="127.0.0.1") as link:
        link.recv(1)
    wait_for(lambda: "s certificate is " in Path(broker.log).read_text(), "the refusal")
    assert ADVICE in Path(broker.log).read_text()
    broker.stop()


subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", CERTS, "--host", "127.0.0.1"], check=True)
run(a_weak_key_store_is_explained, a_weak_client_certificate_is_explained)
