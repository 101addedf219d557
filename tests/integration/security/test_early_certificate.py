"""A key's file has the old certificate, and the named one is not valid yet. The broker and the library take it up in time."""
import os
import socket
import ssl
import subprocess
import time
from pathlib import Path

from tests.harness.certificates import AUTHORITY, openssl_date
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

SOON_SECONDS = 4


def openssl(words: str) -> None:
    subprocess.run(["openssl", *words.split()], cwd=TMP, check=True, capture_output=True)


def issue(name: str, start: float, subject: str = "node") -> bytes:
    """Writes a self-signed certificate for the one key, and returns it in DER."""
    Path(TMP, "expired.index").write_text("")
    openssl(f"req -new -key key -subj /CN={subject} -out request")
    openssl("ca -batch -config authority -name authority -selfsign -keyfile key -md sha256 -create_serial -notext -outdir . -in request "
            f"-startdate {openssl_date(start)} -days 90 -out {name}")
    return ssl.PEM_cert_to_DER_cert(Path(TMP, name).read_text())


Path(TMP, "authority").write_text(AUTHORITY)
openssl("genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out key")
OLD = issue("old", time.time() - 1000)
Path(TMP, "both").write_text(Path(TMP, "key").read_text() + Path(TMP, "old").read_text())


def start_broker(certificate: str) -> Broker:
    return Broker(certificate + "-data", ["listeners=SSL://127.0.0.1:0", "inter.broker.listener.name=SSL", "ssl.keystore.key=${dir:%s:both}" % TMP,
                                          "ssl.keystore.certificate.chain=${dir:%s:%s}" % (TMP, certificate)]).start()


def presented_by(broker: Broker) -> bytes:
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", broker.port)))


def await_client_with(certificate: str, wanted: bytes) -> None:
    """One process keeps connecting to a server that hangs up after each handshake."""
    def presents_it() -> bool:
        try:
            with context.wrap_socket(server.accept()[0], server_side=True) as connection:
                return connection.getpeercert(binary_form=True) == wanted
        except OSError:
            return False

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(Path(TMP, "both"))
    context.load_verify_locations(cadata=OLD + wanted)
    settings = ["security.protocol=SSL", "enable.ssl.certificate.verification=false", "ssl.key.location=both", "ssl.certificate.location=" + certificate,
                "reconnect.backoff.max.ms=200", "request.timeout.ms=60000"]  # by default, the command gives up after 5 s
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(1)
        words = [os.path.join(BUILD, "penstock"), "consume", "t", "--group", "g", "-b", "127.0.0.1:%d" % server.getsockname()[1]]
        with subprocess.Popen(words + [word for one in settings for word in ("-X", one)], stdout=subprocess.DEVNULL, cwd=TMP) as client:
            try:
                wait_for(presents_it, "the client's certificate")
            finally:
                client.kill()


def the_broker_takes_it_up() -> None:
    new = issue("soon", time.time() + SOON_SECONDS)
    broker = start_broker("soon")
    wait_for(lambda: presented_by(broker) == new, "the new certificate")
    assert not broker.has_logged("tls.renewal.refused")
    broker.stop()


def the_library_takes_it_up() -> None:
    await_client_with("client", issue("client", time.time() + SOON_SECONDS, "client"))


def the_old_one_stays_until_then() -> None:
    issue("distant", time.time() + 86400)
    broker = start_broker("distant")
    await_client_with("distant", OLD)
    assert presented_by(broker) == OLD
    broker.stop()


run(the_broker_takes_it_up, the_library_takes_it_up, the_old_one_stays_until_then)
