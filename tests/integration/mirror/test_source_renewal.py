"""The mirror uses a renewed certificate or password without a restart, and keeps the old ones if the new files are of no use."""
import shutil
import subprocess
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.certificates import make_dated, openssl_date
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import BUILD, TMP, Broker, reserve_port, run, wait_for
from tests.harness.switching import FAST_SOURCE

DAY = 86400
CERTS, STORE = Path(TMP, "tls"), Path(TMP, "mirror.pem")
subprocess.run([Path(BUILD, "penstock"), "certs", "-q", "-H", "127.0.0.1", CERTS], check=True)
holders = [reserve_port(), reserve_port()]
SASL_PORT, TLS_PORT = (holder.getsockname()[1] for holder in holders)
source = Broker("source", [
    f"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:{SASL_PORT},SSL://127.0.0.1:{TLS_PORT}", "ssl.client.auth=required",
    "ssl.keystore.type=PEM", f"ssl.keystore.location={CERTS}/broker.pem", "ssl.truststore.type=PEM", f"ssl.truststore.location={CERTS}/ca.pem",
    "sasl.enabled.mechanisms=SCRAM-SHA-256", "connection.failed.authentication.delay.ms=0"]).start()
create(source.client(), "orders")


def replace_file(path: Path, text: str) -> None:
    Path(TMP, "next").write_text(text)
    Path(TMP, "next").rename(path)


def install_certificate(start: int, end: int) -> None:
    """The times are seconds from now."""
    replace_file(STORE, "".join(Path(path).read_text() for path in make_dated(CERTS, time.time() + start, time.time() + end)))


def assert_copies_on_new_connections(target: Target) -> None:
    source.stop()
    source.start().cli("produce", "-t", "orders", stdin="1\n")
    await_copy(source, target, "orders")


def await_status(target: Target, words: str, is_there: bool = True) -> None:
    command = [Path(BUILD, "penstock"), "cluster", "status", "-b", "127.0.0.1:%d" % target.port]
    wait_for(lambda: (words in subprocess.run(command, capture_output=True, text=True, timeout=60).stdout) == is_there, words, 60)


def a_new_password_goes_only_to_the_same_source():
    target = Target([SASL_PORT], "password", properties=(
        *FAST_SOURCE, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=reader", "sasl.password=first-secret")).start()
    path = Path(target.dir + ".source.properties")
    source.cli("users", "add", "reader", stdin="second-secret\n")
    renewed = path.read_text().replace("first-secret", "second-secret")
    replace_file(path, renewed)
    assert_copies_on_new_connections(target)

    replace_file(path, renewed.replace(str(SASL_PORT), str(TLS_PORT)).replace("second-secret", "other-secret"))
    await_status(target, "the change of bootstrap.servers")
    assert_copies_on_new_connections(target)
    replace_file(path, renewed)
    await_status(target, "needs a restart", False)
    target.stop()
    assert "-secret" not in target.text()


def the_file_may_get_a_password_before_the_source():
    source.cli("users", "add", "early", stdin="first-secret\n")
    target = Target([SASL_PORT], "prepared", properties=(
        *FAST_SOURCE, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=early", "sasl.password=first-secret")).start()
    path = Path(target.dir + ".source.properties")
    source.stop()
    replace_file(path, path.read_text().replace("first-secret", "second-secret"))
    target.wait_for_event(" mirror.renewed ")
    source.start().cli("produce", "-t", "orders", stdin="1\n")
    await_copy(source, target, "orders")
    source.cli("users", "add", "early", stdin="second-secret\n")
    assert_copies_on_new_connections(target)
    target.stop()


def the_files_may_get_another_authority_before_the_source():
    other = Path(TMP, "other-tls")
    subprocess.run([Path(BUILD, "penstock"), "certs", "-q", "-H", "127.0.0.1", other], check=True)
    for name in "ca.pem", "broker.pem":
        own = shutil.copytree(CERTS, Path(TMP, "tls-" + name))
        target = Target([TLS_PORT], "other-" + name, properties=(
            *FAST_SOURCE, "security.protocol=SSL", f"ssl.ca.location={own}/ca.pem", "ssl.keystore.type=PEM",
            f"ssl.keystore.location={own}/broker.pem")).start()
        source.stop()
        replace_file(own / name, (other / name).read_text())
        target.wait_for_event(" mirror.renewed ")
        source.start().cli("produce", "-t", "orders", stdin="1\n")
        await_copy(source, target, "orders")
        target.stop()


def a_certificate_is_replaced_only_by_a_valid_one():
    install_certificate(-2 * DAY, -DAY)
    target = Target([TLS_PORT], "certificate", properties=(
        *FAST_SOURCE, "security.protocol=SSL", f"ssl.ca.location={CERTS}/ca.pem", "ssl.keystore.type=PEM", f"ssl.keystore.location={STORE}")).start()
    await_status(target, "the mirror's certificate has expired")
    install_certificate(-90 * DAY, DAY)
    assert_copies_on_new_connections(target)
    await_status(target, "the mirror's certificate expires soon")

    install_certificate(DAY, 90 * DAY)
    await_status(target, "is not valid yet")
    replace_file(STORE, "half a file")
    await_status(target, "ssl.keystore.location")
    assert_copies_on_new_connections(target)
    install_certificate(3, 90 * DAY)
    await_status(target, "the mirror's certificate", False)
    await_status(target, "keeps its old", False)
    assert_copies_on_new_connections(target)
    target.stop()


def start_with_two_files(name: str) -> tuple[Target, Path, Path]:
    """Also returns the files of a certificate that expires soon, and of its key."""
    certificate, key = (Path(path).rename(f"{path}.{name}") for path in make_dated(CERTS, time.time() - 90 * DAY, time.time() + DAY))
    target = Target([TLS_PORT], name, properties=(
        *FAST_SOURCE, "security.protocol=SSL", f"ssl.ca.location={CERTS}/ca.pem",
        f"ssl.certificate.location={certificate}", f"ssl.key.location={key}")).start()
    await_status(target, "the mirror's certificate expires soon")
    return target, certificate, key


def emptied_files_do_not_take_the_certificate_away():
    target, certificate, key = start_with_two_files("emptied")
    certificate.write_text("")
    key.write_text("")
    await_status(target, "the new files have no certificate")
    assert_copies_on_new_connections(target)
    target.stop()


def the_old_certificate_is_reported_until_the_source_accepts_a_new_one():
    target, certificate, key = start_with_two_files("refused")
    await_copy(source, target, "orders")

    def install(authority: Path) -> None:
        for path, made in zip((certificate, key), make_dated(authority, time.time() - DAY, time.time() + 900 * DAY), strict=True):
            replace_file(path, Path(made).read_text())

    subprocess.run([Path(BUILD, "penstock"), "certs", "-q", "-H", "127.0.0.1", Path(TMP, "unknown-tls")], check=True)
    install(Path(TMP, "unknown-tls"))
    await_status(target, "the mirror's former certificate expires soon")
    assert_copies_on_new_connections(target)
    await_status(target, "the mirror's former certificate expires soon")
    install(CERTS)
    await_status(target, "expires soon", False)
    target.stop()


def a_certificate_that_is_installed_early_replaces_the_one_beside_the_key():
    target, certificate, key = start_with_two_files("early")
    replace_file(key, key.read_text() + certificate.read_text())
    Path(CERTS, "expired.index").write_text("")
    subprocess.run(["openssl", *"ca -batch -config expired.conf -name authority -cert ca.pem -keyfile ca-key.pem -md sha256 -notext".split(),
                    "-outdir", ".", "-in", "old.csr",
                    "-startdate", openssl_date(time.time() + 4), "-days", "90", "-out", certificate], cwd=CERTS, check=True, capture_output=True)
    await_status(target, "the mirror's certificate", False)
    assert_copies_on_new_connections(target)
    target.stop()


run(a_new_password_goes_only_to_the_same_source, the_file_may_get_a_password_before_the_source, the_files_may_get_another_authority_before_the_source,
    a_certificate_is_replaced_only_by_a_valid_one, emptied_files_do_not_take_the_certificate_away,
    the_old_certificate_is_reported_until_the_source_accepts_a_new_one, a_certificate_that_is_installed_early_replaces_the_one_beside_the_key)
source.stop()
