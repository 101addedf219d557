"""penstock certs --nodes gives the nodes a CA of their own, and warns of a cluster that lacks one."""
import os
import subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, run

TOP = Path(TMP).resolve()
WARNING = "Give the nodes their own CA"


def certs(folder: Path, *words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), "certs", folder, *words], text=True, capture_output=True, timeout=60)


def settings(folder: Path, node: int) -> dict[str, str]:
    return dict(line.split("=", 1) for line in (folder / f"node{node}.properties").read_text().splitlines() if line and line[0] != "#")


def store(folder: Path, node: int, listener: str, kind: str) -> str:
    found = settings(folder, node)
    return found.get(f"listener.name.{listener}.ssl.{kind}.location", found[f"ssl.{kind}.location"])


def trusts(truststore: str | Path, certificate: str | Path) -> bool:
    return subprocess.run(["openssl", "verify", "-no-CApath", "-CAfile", truststore, certificate], capture_output=True, timeout=60).returncode == 0


def daemon_warns(folder: Path) -> bool:
    done = subprocess.run([os.path.join(BUILD, "penstockd"), "-c", folder / "node1.properties", "--set", f"log.dirs={folder}/data", "--check-config"],
                          text=True, capture_output=True, timeout=60)
    return WARNING in done.stderr


def the_nodes_ports_take_no_certificate_of_a_client() -> None:
    folder = TOP / "new"
    for words in ["--nodes", "a,b,c"], ["--nodes", "a,b,c,d"], ["--nodes", "a,b,c,d", "--replace"], ["--client", "ann"]:
        done = certs(folder, *words)
        assert done.returncode == 0 and WARNING not in done.stderr, done
    for listener in "controller", "nodes":
        truststore = store(folder, 4, listener, "truststore")
        assert not trusts(truststore, folder / "ann.pem")
        assert trusts(truststore, store(folder, 1, listener, "keystore"))
        assert store(folder, 4, listener, "keystore") == str(folder / "node4-internal.pem")
    assert trusts(folder / "ca.pem", store(folder, 4, "ssl", "keystore")) and trusts(store(folder, 4, "ssl", "truststore"), folder / "ann.pem")
    assert (folder / "internal-ca-key.pem").stat().st_mode & 0o077 == 0 and not daemon_warns(folder)
    for name in "internal-ca", "internal-ca-key":
        assert certs(folder, "--client", name, "--replace").returncode == 2, "a client's files must not replace the nodes' CA"


def a_cluster_with_one_ca_can_grow_and_is_warned() -> None:
    folder = TOP / "old"
    certs(folder, "--nodes", "a,b,c")
    for path in folder.glob("*internal*"):
        path.unlink()
    for path in folder.glob("node*.properties"):
        path.write_text("".join(line for line in path.read_text().splitlines(True) if "internal" not in line))
    before = settings(folder, 1)
    assert daemon_warns(folder)
    for words in ["--nodes", "a,b,c,d"], ["--nodes", "a,b,c,d", "--replace"], ["--client", "ann"]:
        done = certs(folder, *words)
        assert done.returncode == 0 and WARNING in done.stderr, done
    assert settings(folder, 1) == before and settings(folder, 4).keys() == before.keys()
    assert trusts(store(folder, 1, "controller", "truststore"), store(folder, 4, "controller", "keystore"))
    assert trusts(folder / "internal-ca.pem", folder / "node1-internal.pem"), "the files for the remedy are there"


def the_crl_of_a_promoted_broker_applies_only_to_clients() -> None:
    folder = TOP / "promoted"
    certs(folder, "--host", "a")
    with open(folder / "broker.properties", "a") as file:
        file.write("ssl.crl.location=/etc/crl.pem\n")
    assert certs(folder, "--nodes", "a,b,c").returncode == 0
    found = settings(folder, 2)
    assert [found[prefix + "ssl.crl.location"] for prefix in ("", "listener.name.controller.", "listener.name.nodes.")] == ["/etc/crl.pem", "", ""]


if __name__ == "__main__":
    run(the_nodes_ports_take_no_certificate_of_a_client, a_cluster_with_one_ca_can_grow_and_is_warned,
        the_crl_of_a_promoted_broker_applies_only_to_clients)
