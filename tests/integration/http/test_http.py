"""GET /metrics and /health, as Prometheus and load balancers use them."""
import gzip, http.client, json, os, re, socket, ssl, subprocess, time

from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for


def start(name, *settings):
    broker = Broker(name, settings=["penstock.http.listener=127.0.0.1:0", *settings]).start()  # the default scheme is http
    text = wait_for(lambda: re.search(r" http.listening address=127.0.0.1:(\d+)", broker.text()), "the HTTP server")
    return broker, int(text.group(1))


def get(port, path, method="GET", headers=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request(method, path, headers=headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def metrics(port):
    """Returns every sample by name and labels; each must belong to a declared family and occur once."""
    status, text = get(port, "/metrics")
    assert status == 200, text
    types, samples = {}, {}
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split(" ")
            types[name] = kind
            assert kind != "counter" or name.endswith("_total"), line
        elif not line.startswith("# HELP "):
            name, value = re.fullmatch(r"(\S+|\w+\{.*\}) ([-+.0-9e]+|\+Inf)", line).groups()
            family = name.split("{")[0]
            assert family in types or types[re.sub("_(bucket|sum|count)$", "", family)] == "histogram", line
            assert name not in samples, line
            samples[name] = float(value)
    return samples


def metrics_follow_activity():
    broker, port = start("num\"bers\\")
    client = broker.client()
    assert client.create_topic("t", 2, configs=[("flush.messages", "1")])[0] == 0
    for _ in range(5):
        assert client.produce("t", batch([b"v"] * 3), 1)[0] == 0
    found = metrics(port)
    place = '{dir="%s"' % broker.dir.replace("\\", "\\\\").replace('"', '\\"')
    assert found['penstock_partition_end_offset{topic="t",partition="1"}'] == 15
    assert found['penstock_partition_end_offset{topic="t",partition="0"}'] == 0
    assert found['penstock_partition_size_bytes{topic="t",partition="1"}'] == 5 * len(batch([b"v"] * 3))
    assert found['penstock_partition_mapped{topic="t",partition="0"}'] == 0
    assert found['penstock_connections{listener="PLAINTEXT"}'] == 1
    assert found["penstock_log_dir_online%s}" % place] == 1
    assert found["penstock_log_dir_free_bytes%s}" % place] > 0
    assert found["process_resident_memory_bytes"] > 1 << 20
    flushes = found["penstock_log_flush_seconds_count%s}" % place]
    buckets = [value for name, value in found.items() if name.startswith("penstock_log_flush_seconds_bucket" + place)]
    assert flushes >= 5 and buckets[-1] == flushes and buckets == sorted(buckets), buckets
    assert found["penstock_log_flush_seconds_sum%s}" % place] > 0
    broker.stop()


def health_and_unknown_paths():
    broker, port = start("health")
    assert get(port, "/health") == (200, "ok\n")
    assert get(port, "/health", "HEAD") == (200, "")
    assert get(port, "/health/live") == (200, "ok\n") and get(port, "/health/ready") == (200, "ok\n")
    assert get(port, "/none")[0] == 404
    assert get(port, "/metrics", "DELETE")[0] == 405
    assert get(port, "/health", headers={"X": "x" * 100000})[0] in (400, 413)
    silent = socket.create_connection(("127.0.0.1", port), 60)  # must not keep the broker from stopping
    silent.sendall(b"GET /metr")
    assert get(port, "/health")[0] == 200
    broker.stop()


def a_foreign_page_reads_nothing():
    broker, port = start("guards", "advertised.listeners=PLAINTEXT://penstock.default:9092")
    for path in ("/metrics", "/api/v1/topics"):
        status, text = get(port, path, headers={"Host": "rebound.example"})
        assert status == 421 and "penstock.http.hosts" in json.loads(text)["detail"], text
        assert get(port, path, headers={"Host": "penstock.default:9644"})[0] == 200
    assert re.search(r' http.refused .* host="rebound.example"', broker.text())
    assert get(port, "/health/ready", headers={"Host": "balancer.example"})[0] == 200
    assert get(port, "/metrics", headers={"Host": "localhost:%d" % port})[0] == 200
    broker.stop()


def changes_are_handled_as_client_requests():
    broker, port = start("actions")
    client = broker.client()
    status, text = get(port, "/api/v1/topics/none", "DELETE")
    assert status == 404 and json.loads(text)["code"] == "UNKNOWN_TOPIC_OR_PARTITION", text
    assert client.create_topic("t")[0] == 0
    assert get(port, "/api/v1/topics/t", "DELETE", {"Origin": "http://evil.example"})[0] == 403
    assert client.produce("t", batch([b"x"])) == (0, 0)
    assert get(port, "/api/v1/topics/t", "DELETE") == (204, "")
    assert client.produce("t", batch([b"x"]))[0] == 3
    broker.stop()


def large_responses_are_gzipped_on_request():
    broker, port = start("packed")
    client = broker.client()
    assert client.create_topic("t", 50)[0] == 0
    plain = get(port, "/metrics")[1]
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("GET", "/metrics", headers={"Accept-Encoding": "gzip, br"})
    answer = connection.getresponse()
    packed = answer.read()
    assert answer.headers["Content-Encoding"] == "gzip" and len(packed) * 3 < len(plain)
    assert "penstock_partition_end_offset" in gzip.decompress(packed).decode()
    broker.stop()


def clients_that_never_read_use_bounded_memory():
    broker = Broker("slow", ["penstock.http.listener=http://127.0.0.1:0", "message.max.bytes=60000000"]).start()
    port = int(re.search(r" http.listening address=127.0.0.1:(\d+)", broker.text()).group(1))
    assert broker.client().create_topic("t")[0] == 0
    subprocess.run([os.path.join(BUILD, "penstock"), "produce", "-b", "127.0.0.1:%d" % broker.port, "-t", "t", "-X", "buffer.memory=200000000",
                    "-X", "max.request.size=60000000", "-D", "none"], input=b"x" * 59_000_000, check=True, timeout=60)

    def ask():
        one = socket.create_connection(("127.0.0.1", port), 60)
        one.sendall(b"GET /api/v1/topics/t/records/0/0/value HTTP/1.1\r\nHost: localhost\r\n\r\n")
        return one, one.recv(12, socket.MSG_WAITALL)[-3:]

    before_kb = broker.rss_kb()
    answers = [ask()]  # the rest of these responses is never read
    while answers[-1][1] == b"200" and len(answers) < 33:  # the first refusal makes the downloads give their memory back
        answers.append(ask())
    assert answers[0][1] == b"200" and answers[-1][1] == b"503", answers
    assert broker.rss_kb() - before_kb < 1 << 20, "the memory budget is at most 1 GB"
    assert get(port, "/health")[0] == 200
    for one, _ in answers:
        one.close()
    wait_for(lambda: ask()[1] == b"200", "room for others")
    broker.stop()


def unread_responses_are_limited_in_total():
    broker, port = start("held")
    client, path = broker.client(), "/api/v1/topics/t/find?key=k&max_bytes=1048576"
    assert client.create_topic("t", 1, [("penstock.index", "key")])[0] == 0
    one_megabyte = batch([b"x" * 1_000_000])
    for _ in range(17):
        assert client.produce("t", one_megabyte)[0] == 0

    def ask():
        one = socket.create_connection(("127.0.0.1", port), 60)
        one.sendall(b"GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n" % path.encode())
        return one, one.recv(12, socket.MSG_WAITALL)[-3:]

    began = time.monotonic()
    answers = [ask() for _ in range(16)]  # 17 MB each, and the rest is never read
    refusal = get(port, path)[1]
    if time.monotonic() < began + 10:  # under a sanitizer or an emulator it can take longer, and the broker then drops the first silent client
        assert [status for _, status in answers] == [b"200"] * 15 + [b"503"]
        assert "waiting for slow clients" in refusal
    assert get(port, "/health")[0] == 200
    for one, _ in answers:
        one.close()
    wait_for(lambda: get(port, path)[0] == 200, "room for others")
    broker.stop()


def input_that_cannot_be_parsed_yet_is_bounded():
    broker, port = start("flooded")
    pipelined = b"GET /console/uplot.js HTTP/1.1\r\nHost: localhost\r\n\r\n"
    chunked = b"POST /api/v1/topics HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
    for first, repeated in ((b"", pipelined * 20000), (chunked, b"0" * 1000000)):
        with socket.create_connection(("127.0.0.1", port), 120) as one:
            try:
                one.sendall(first + repeated * 60)
            except ConnectionError:
                continue
        raise AssertionError("the daemon took 60 MB from a client that reads nothing")
    assert get(port, "/health")[0] == 200
    broker.stop()


def an_encrypted_server_has_its_own_certificate():
    folder = os.path.join(TMP, "certificates")
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", folder], check=True)
    broker = Broker("encrypted", settings=["penstock.http.listener=https://127.0.0.1:0", "listener.name.https.ssl.keystore.type=PEM",
                                           "listener.name.https.ssl.keystore.location=%s/broker.pem" % folder]).start()
    port = int(re.search(r" http.listening address=127.0.0.1:(\d+)", broker.text())[1])
    context = ssl.create_default_context(cafile=folder + "/ca.pem")
    for _ in range(3):
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=60, context=context)
        connection.request("GET", "/health")
        assert connection.getresponse().read() == b"ok\n"
    assert "warning" not in broker.text()
    with socket.create_connection(("127.0.0.1", port), 60) as plain:  # gets no response, and blocks no other client
        plain.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
        assert not plain.recv(100).startswith(b"HTTP")
    broker.stop()


def a_wrong_address_is_refused():
    broker, port = start("first")
    for value, code, reason in (("127.0.0.1", 2, "expected one address"), ("ftp://127.0.0.1:1", 2, "expected one address"),
                                ("http://127.0.0.1:%d" % port, 1, "in use")):
        other = Broker("other", settings=["penstock.http.listener=" + value])
        result = subprocess.run(other.command(), capture_output=True, text=True, timeout=60)
        assert result.returncode == code and "error: penstock.http.listener: " in result.stderr, result.stderr
        assert reason in result.stderr, result.stderr
    broker.stop()


run(metrics_follow_activity, health_and_unknown_paths, a_foreign_page_reads_nothing,
    changes_are_handled_as_client_requests,
    large_responses_are_gzipped_on_request,
    clients_that_never_read_use_bounded_memory, unread_responses_are_limited_in_total, input_that_cannot_be_parsed_yet_is_bounded,
    an_encrypted_server_has_its_own_certificate, a_wrong_address_is_refused)
