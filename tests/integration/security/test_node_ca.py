"""penstock certs --nodes gives the nodes a CA of their own, and warns of a cluster that lacks one."""
import os
import re
import subprocess
from pathlib import Path

from tests.harness.node_pem import internal_pem
from tests.harness.penstock import BUILD, TMP, run

TOP = Path(TMP).resolve()
WARNING = "Give the nodes their own CA"


def certs(folder: Path, *words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), "certs", folder, *words], text=True, capture_output=True, timeout=60)


def settings(folder: Path, node: int) -> dict[str, str]:
    return dict(line.split("=", 1) for line in (folder / f"node{node}.properties").read_text().splitlines() if line and line[0] != "#")


def internal(folder: Path, node: int, listener: str, setting: str) -> Path:
    """Returns a file with the text to which a setting refers. That text must be in the node's own PEM file."""
    path, part = re.fullmatch(r"\$\{file:(.*):internal\.(\w+)}", settings(folder, node)[f"listener.name.{listener}.ssl.{setting}"]).groups()
    assert path == str(folder / f"node{node}.pem")
    copy = TOP / f"{node}.{part}"
    copy.write_text(internal_pem(path, part))
    return copy


def trusts(truststore: Path, certificate: Path) -> bool:
    return subprocess.run(["openssl", "verify", "-no-CApath", "-CAfile", truststore, "-untrusted", certificate, certificate],
                          capture_output=True, timeout=60).returncode == 0


def daemon_warns(folder: Path) -> bool:
    done = subprocess.run([os.path.join(BUILD, "penstockd"), "-c", folder / "node1.properties", "--set", f"log.dirs={folder}/data", "--check-config"],
                          text=True, capture_output=True, timeout=60)
    return WARNING in done.stderr


def make_old_cluster(folder: Path) -> None:
    certs(folder, "--nodes", "a,b,c")
    for path in folder.glob("node*"):
        path.write_text(re.sub(r"^(internal\.|listener\.name\.\w+\.ssl\.\w+store\.).*\n", "", path.read_text(), flags=re.M))


def the_nodes_ports_take_no_certificate_of_a_client() -> None:
    folder = TOP / "new"
    assert certs(folder, "--nodes", "a,b,c").returncode == 0
    assert {path.name for path in folder.glob("*.pem")} == {"ca.pem", "ca-key.pem", "client.pem", "node1.pem", "node2.pem", "node3.pem"}
    before = internal(folder, 1, "controller", "truststore.certificates"), internal(folder, 1, "nodes", "keystore.certificate.chain")
    for words in ["--nodes", "a,b,c,d"], ["--nodes", "a,b,c,d", "--replace"], ["--client", "ann"]:
        done = certs(folder, *words)
        assert done.returncode == 0 and WARNING not in done.stderr, done
    for listener in "controller", "nodes":
        truststore, certificate = (internal(folder, 4, listener, setting) for setting in ("truststore.certificates", "keystore.certificate.chain"))
        assert not trusts(truststore, folder / "ann.pem")
        assert trusts(truststore, before[1]) and trusts(before[0], certificate), "the nodes renew their files one at a time"
    assert trusts(folder / "ca.pem", folder / "node4.pem") and not daemon_warns(folder)
    assert (folder / "node4.pem").read_text().count("-----BEGIN ") == 3, "readers of PEM must see only what the clients' listener needs"


def a_cluster_with_one_ca_can_grow_and_is_warned() -> None:
    folder = TOP / "old"
    make_old_cluster(folder)
    before = settings(folder, 1)
    assert daemon_warns(folder)
    for words in ["--nodes", "a,b,c,d"], ["--nodes", "a,b,c,d", "--replace"], ["--client", "ann"]:
        done = certs(folder, *words)
        assert done.returncode == 0 and WARNING in done.stderr, done
    assert settings(folder, 1) == before and settings(folder, 4).keys() == before.keys()
    assert "BEGIN CERTIFICATE" in internal_pem(folder / "node1.pem", "ca"), "the file is ready for the remedy"


def no_setting_refers_to_what_cannot_be_read() -> None:
    folder = TOP / "providers"
    certs(folder, "--host", "a")
    with open(folder / "broker.properties", "a") as file:
        file.write("config.providers=env\n")
    for folder in TOP / "providers", TOP / "at 10:30":
        done = certs(folder, "--nodes", "a,b,c")
        assert done.returncode == 0 and WARNING in done.stderr and "${" not in (folder / "node1.properties").read_text(), done

    folder = TOP / "old certificates"
    make_old_cluster(folder)
    for path in [*folder.glob("*.properties"), *folder.glob("client.*")]:
        path.unlink(missing_ok=True)
    assert "use --replace" in certs(folder, "--nodes", "a,b,c").stderr and not (folder / "node1.properties").exists()
    assert certs(folder, "--nodes", "a,b,c", "--replace").returncode == 0 and internal(folder, 1, "nodes", "keystore.key")


def the_crl_of_a_promoted_broker_applies_only_to_clients() -> None:
    folder = TOP / "promoted"
    certs(folder, "--host", "a")
    with open(folder / "broker.properties", "a") as file:
        file.write("ssl.crl.location=/etc/crl.pem\n")
    assert certs(folder, "--nodes", "a,b,c").returncode == 0
    found = settings(folder, 2)
    assert [found[prefix + "ssl.crl.location"] for prefix in ("", "listener.name.controller.", "listener.name.nodes.")] == ["/etc/crl.pem", "", ""]


if __name__ == "__main__":
    run(the_nodes_ports_take_no_certificate_of_a_client, a_cluster_with_one_ca_can_grow_and_is_warned, no_setting_refers_to_what_cannot_be_read,
        the_crl_of_a_promoted_broker_applies_only_to_clients)
