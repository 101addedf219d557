#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the request latency of an established connection while many TLS handshakes arrive at once.

  tests/bench/handshakes.py [--count 1000] [--rsa] [--daemon build/release/penstockd]

The broker has one CPU and the clients another.  Each client sends a ClientHello and waits for the response, which contains the
broker's expensive work.  Completing the handshake would only measure the clients' CPU."""
import argparse, concurrent.futures, multiprocessing, os, select, socket, subprocess, time

from tests import ROOT
from tests.bench.shared.brokers import Conditions, Penstock
from tests.clients.kafka import free_ports
from tests.harness.client import Client

PAUSE_S = 0.001  # between two requests of the open connection


class Encrypting(Penstock):
    """A broker with a plaintext listener and a TLS listener."""

    def __init__(self, conditions, daemon, certificate):
        super().__init__("handshakes", daemon, conditions, ["ssl.keystore.type=PEM", "ssl.keystore.location=" + certificate])
        self.port, self.tls_port = free_ports(2)
        self.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,SSL://127.0.0.1:%d" % (self.port, self.tls_port))


def make_certificate(folder, rsa):
    path, key = os.path.join(folder, "broker.pem"), os.path.join(folder, "key.pem")
    kind = ["rsa:2048"] if rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"]
    subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj", "/CN=localhost", "-newkey", *kind, "-keyout", key, "-out", path],
                   check=True, capture_output=True)
    with open(path, "a") as certificate, open(key) as f:
        certificate.write(f.read())
    return path


def client_hello():
    """Returns a ClientHello that offers X25519, as Java clients do.  OpenSSL's default depends on the system's settings."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = subprocess.Popen(["openssl", "s_client", "-groups", "X25519", "-connect", "127.0.0.1:%d" % server.getsockname()[1]],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        with server.accept()[0] as peer:
            hello = peer.recv(65536)
        client.wait()
        return hello


def storm(port, count):
    """Returns the seconds until the broker has responded to every ClientHello."""
    hello, began, peers = client_hello(), time.monotonic(), []
    for _ in range(count):
        peers.append(socket.create_connection(("127.0.0.1", port)))
        peers[-1].sendall(hello)
    for peer in peers:
        assert select.select([peer], [], [], 60)[0] and peer.recv(5)[:1] == b"\x16", "no response to a ClientHello"
    taken = time.monotonic() - began
    for peer in peers:
        peer.close()
    return taken


def waits(client, until):
    """Returns the sorted request latencies in milliseconds."""
    found = []
    while not until():
        began = time.monotonic()
        client.api_versions()
        found.append((time.monotonic() - began) * 1000)
        time.sleep(PAUSE_S)
    return sorted(found)


def show(title, found):
    print("%-28s %6d responses, ms p50 %.2f / p99 %.2f / longest %.1f" % (
        title, len(found), found[len(found) // 2], found[len(found) * 99 // 100], found[-1]))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--count", type=int, default=1000, help="handshakes")
    parser.add_argument("--rsa", action="store_true", help="use a 2048-bit RSA key, which costs the broker more than an EC key")
    parser.add_argument("--daemon", default=os.path.join(ROOT, "build/release/penstockd"))
    options = parser.parse_args()
    with Conditions() as conditions:
        broker = Encrypting(conditions, options.daemon, make_certificate(conditions.folder, options.rsa))
        broker.start()
        conditions.on_client_cpu()
        try:
            client, end = Client(broker.port), time.monotonic() + 3
            show("quiet", waits(client, lambda: time.monotonic() > end))
            with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
                taken = pool.submit(storm, broker.tls_port, options.count)
                during = waits(client, taken.done)
            show("%d handshakes in %.2f s" % (options.count, taken.result()), during)
            print(conditions.describe())
        finally:
            broker.stop()


if __name__ == "__main__":
    main()
