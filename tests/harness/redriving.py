"""Runs `penstock redrive`, and stops it at a chosen request."""
import contextlib
import os
import queue
import socket
import subprocess
import threading

from tests.harness.batches import Sent
from tests.harness.penstock import BUILD

PRODUCE, FETCH, OFFSET_COMMIT, OFFSET_FETCH = 0, 1, 8, 9


def dead_letter(topic: str, offset: int, value: bytes | None = None, partition: int = 0, group: str = "workers") -> Sent:
    """Returns a dead letter as earlier releases wrote it: without the topic's id."""
    origin = {"topic": topic, "partition": partition, "offset": offset, "group": group}
    return Sent(value, [("__dlq.errors." + name, str(text).encode()) for name, text in origin.items()], None)


def start_redrive(ports: int | list[int], topic: str, *flags: str) -> subprocess.Popen:
    brokers = ",".join("127.0.0.1:%d" % port for port in ([ports] if isinstance(ports, int) else ports))
    return subprocess.Popen([os.path.join(BUILD, "penstock"), "redrive", "-b", brokers, "dlq." + topic, topic, *flags],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def output_of(process: subprocess.Popen, status: int = 0) -> str:
    output = process.communicate(timeout=180)[0]
    assert process.returncode == status, (process.args, process.returncode, output)
    return output


class HoldingProxy:
    """Forwards requests to the port `target`, but can hold one back. The broker must advertise the proxy's port."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.target = self.listener.getsockname()[1], 0
        self.api_key, self.left = -1, 0
        self.loses_response = False  # that of the held request, together with its connection
        self.held: queue.Queue[threading.Event] = queue.Queue()
        threading.Thread(target=self.accept, daemon=True).start()

    def hold(self, api_key: int, number: int, topic: str, *flags: str) -> tuple[subprocess.Popen, threading.Event]:
        """Starts a redrive, and waits for its request of this API and number, from 1. That goes on when the event is set."""
        self.api_key, self.left = api_key, number
        return start_redrive(self.port, topic, *flags), self.held.get(timeout=120)

    def kill_at(self, api_key: int, number: int, topic: str, *flags: str) -> None:
        process, _ = self.hold(api_key, number, topic, *flags)
        process.kill()
        output_of(process, -9)

    def accept(self) -> None:
        while True:
            threading.Thread(target=self.carry, args=(self.listener.accept()[0],), daemon=True).start()

    def carry(self, client: socket.socket) -> None:
        def frame_of(source: socket.socket) -> bytes:
            size = source.recv(4, socket.MSG_WAITALL)
            if len(size) < 4:
                raise ConnectionError
            return size + source.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL)

        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target)) as broker:
            while request := frame_of(client):
                is_lost = False
                if int.from_bytes(request[4:6], "big") == self.api_key:
                    self.left -= 1
                    if self.left == 0:
                        self.held.put(release := threading.Event())
                        release.wait()
                        is_lost, self.loses_response = self.loses_response, False
                broker.sendall(request)
                response = frame_of(broker)
                if is_lost:
                    return
                client.sendall(response)
