"""A TCP proxy that resets connections under load.

Each connection may send a random number of bytes, from a fixed seed so that runs are repeatable. The proxy then resets it,
alternating between two ways. Either it forwards only part of a request. Or it forwards the request and drops the response,
so that the client must resend records that the broker has already written. After `most` resets the proxy forwards
everything, so that the load always finishes."""

import random, select, socket, struct, threading

RESET = struct.pack("ii", 1, 0)  # SO_LINGER on, 0 s: close() sends a reset


class ResettingProxy:
    def __init__(self, seed, least_bytes=16 << 10, most_bytes=48 << 10, most=40):
        self.random = random.Random(seed)
        self.least_bytes, self.most_bytes, self.most = least_bytes, most_bytes, most
        self.lock = threading.Lock()
        self.in_request = self.in_response = 0
        self.target = None
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]

    def start(self, target_port):
        self.target = ("127.0.0.1", target_port)
        threading.Thread(target=self.accept, daemon=True).start()

    def stop(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:  # stopped
                return
            threading.Thread(target=self.carry, args=(client,), daemon=True).start()

    def next_reset(self):
        """Returns where to reset the next connection: 'request', 'response', or None after `most` resets."""
        with self.lock:
            if self.in_request + self.in_response >= self.most:
                return None
            if self.in_request <= self.in_response:
                self.in_request += 1
                return "request"
            self.in_response += 1
            return "response"

    def carry(self, client):
        with self.lock:
            left = self.random.randint(self.least_bytes, self.most_bytes)
        broker = socket.create_connection(self.target)
        try:
            self.pump(client, broker, left)
        except OSError:  # one side has closed its connection
            pass
        for end in (client, broker):
            end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
            end.close()

    def pump(self, client, broker, left):
        reset_at = None
        while True:
            readable = select.select([client, broker], [], [])[0]
            if broker in readable:
                data = broker.recv(1 << 16)
                if not data or reset_at == "response":
                    return
                client.sendall(data)
            if client in readable:
                data = client.recv(1 << 14)
                if not data:
                    return
                left -= len(data)
                if left <= 0 and reset_at is None:
                    reset_at = self.next_reset()
                    if reset_at == "request":
                        broker.sendall(data[:len(data) // 2])
                        return
                broker.sendall(data)
