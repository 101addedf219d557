"""The limits on clients that have not logged in. $LOGIN_CLIENTS sets the number of good clients that connect at once."""
import asyncio, functools, itertools, os, re, resource, select, struct, time
from unittest import mock

from tests.harness import scram_client
from tests.harness.admin import create
from tests.harness.client import Client
from tests.harness.messages import ask, decode_response, encode, encode_request
from tests.harness.penstock import Broker, run, wait_for

CLIENTS = int(os.environ.get("LOGIN_CLIENTS", 300))
SCRAM = "SCRAM-SHA-256"
AUTHENTICATION_FAILED = 58


def start(name, open_files):
    broker = Broker(name, wrapper=["prlimit", "--nofile=%d" % open_files], http=True, settings=[
        "listeners=OPEN://127.0.0.1:0,USERS://127.0.0.1:0", "listener.security.protocol.map=OPEN:PLAINTEXT,USERS:SASL_PLAINTEXT",
        "inter.broker.listener.name=OPEN", "penstock.http.auth.listener=USERS", "sasl.enabled.mechanisms=" + SCRAM, "num.network.threads=2"]).start()
    users = [{"name": user, "mechanism": 1, "iterations": 4096, "salt": b"salt", "saltedPassword": scram_client.salted(SCRAM, "right", b"salt")}
             for user in ("app", "other")]
    ask(Client(broker.port_of("OPEN")), "AlterUserScramCredentials", 0, {"upsertions": users})
    return broker


def metric(broker, name):
    return int(re.search(r"^penstock_%s (\d+)" % re.escape(name), broker.send("/metrics", login="other:right").read().decode(), re.M)[1])


def count_closed(clients):
    return len(select.select([client.socket for client in clients], [], [], 0)[0])


class NextToken(Exception):
    pass


def next_token(user, password, challenges):
    def send(token):
        if not challenges:
            raise NextToken(token)
        return challenges.pop()
    try:
        scram_client.scram(send, SCRAM, user, password)
    except NextToken as found:
        return {"authBytes": found.args[0]}


async def log_in(port, user, password):
    """Connects again after a closed connection, as clients do. Returns the error code, the number of those, and the open connection."""
    async def call(api, values):
        key, version, body = encode_request(api, 1, values)
        frame = encode("RequestHeader", 1, {"requestApiKey": key, "requestApiVersion": version, "clientId": "test"}) + body
        writer.write(struct.pack(">i", len(frame)) + frame)
        return decode_response(api, 1, (await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big")))[4:])

    for closed in itertools.count():
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        try:
            await call("SaslHandshake", {"mechanism": SCRAM})
            challenge = (await call("SaslAuthenticate", next_token(user, password, [])))["authBytes"]
            return (await call("SaslAuthenticate", next_token(user, password, [challenge])))["errorCode"], closed, writer
        except (asyncio.IncompleteReadError, ConnectionError):
            writer.close()


async def log_in_at_once(port, count, user, password):
    """Returns the error codes that the clients got, and how often a connection was closed."""
    results = await asyncio.wait_for(asyncio.gather(*(log_in(port, user, password) for _ in range(count))), 120)
    for _, _, writer in results:
        writer.close()
    return {error for error, _, _ in results}, sum(closed for _, closed, _ in results)


def errors_of_logins(broker, count, user, password):
    return asyncio.run(log_in_at_once(broker.port_of("USERS"), count, user, password))[0]


def silent_connections_make_room_only_on_a_listener_with_logins():
    broker = start("silent", 400)
    anonymous, silent = ([Client(broker.port_of(listener)) for _ in range(130)] for listener in ("OPEN", "USERS"))
    assert errors_of_logins(broker, 1, "app", "right") == {0}
    wait_for(lambda: count_closed(silent) > 30, "the evictions")
    assert count_closed(anonymous) == 0
    assert metric(broker, 'connections_closed_total{listener="USERS",reason="limit"}') > 0
    broker.stop()


def unfinished_requests_share_16_mib():
    broker = start("large", 400)
    clients = [Client(broker.port_of("USERS")) for _ in range(50)]
    for client in clients:
        client.send_raw(struct.pack(">i", 500000))
    wait_for(lambda: count_closed(clients) >= 50 - (16 << 20) // 500000, "the evictions")
    assert errors_of_logins(broker, 1, "app", "right") == {0}
    broker.stop()


def after_failures_each_answer_waits_and_is_then_given():
    def over_http(path):
        return lambda broker, password: {200: True, 401: False}[broker.send(path, login="app:" + password).status]

    def over_sasl(broker, password):
        return {0: True, AUTHENTICATION_FAILED: False}[errors_of_logins(broker, 1, "app", password).pop()]

    for index, logs_in in enumerate((over_sasl, over_http("/metrics"), over_http("/api/v1/topics/orders/records"))):
        broker = start("guesses-%d" % index, 400)
        create(Client(broker.port_of("OPEN")), "orders")
        assert errors_of_logins(broker, 60, "app", "wrong") == {AUTHENTICATION_FAILED}
        for password in ("wrong", "right"):
            began = time.monotonic()
            assert logs_in(broker, password) == (password == "right")
            assert time.monotonic() - began >= 0.9, (index, password)
        assert metric(broker, "failed_logins_total") == 61
        broker.stop()


def only_the_repeated_nonce_of_old_librdkafka_is_accepted():
    broker = start("nonces", 400)
    tokens = []

    def connect():
        client = Client(broker.port_of("USERS"))
        ask(client, "SaslHandshake", 1, {"mechanism": SCRAM})
        return lambda token: tokens.append(token) or ask(client, "SaslAuthenticate", 1, {"authBytes": token})

    def logs_in(change_nonce, password="right"):
        send = connect()
        return scram_client.scram(lambda token: send(token)["authBytes"], SCRAM, "app", password, change_nonce)

    assert logs_in(lambda nonce: b"nonce" + nonce)
    replay = connect()
    assert [replay(token)["errorCode"] for token in tokens[:2]] == [0, AUTHENTICATION_FAILED]
    assert not logs_in(lambda nonce: b"nonce" + nonce, "wrong")
    for form in (b"other%s", b"nonc%s", b"noncenonce%s", b"%snonce"):
        assert not logs_in(form.__mod__), form
    assert not logs_in(lambda nonce: b"nonce" + nonce[:-1])
    assert not logs_in(lambda nonce: b"nonce" + nonce[:-1] + b"!")
    broker.stop()


async def connect_beside(port, wrong_user):
    async def keep_failing():
        while wrong_user:
            error, _, writer = await log_in(port, wrong_user, "wrong")
            writer.close()
            assert error == AUTHENTICATION_FAILED

    if wrong_user:
        await log_in_at_once(port, 10, wrong_user, "wrong")
    neighbour = asyncio.create_task(keep_failing())
    began = time.monotonic()
    errors, closed = await log_in_at_once(port, CLIENTS, "app", "right")
    print("%d clients, wrong password for %s: %.1f s, %d closed" % (CLIENTS, wrong_user, time.monotonic() - began, closed))
    assert errors == {0}
    assert closed == 0 or time.monotonic() - began >= 5  # the broker takes slower clients for a flood
    if not neighbour.cancel():
        neighbour.result()


def many_clients_of_one_address_log_in_at_once_after_a_start():
    for wrong_user in (None, "other", "app"):
        broker = start("many-%s" % wrong_user, 2 * CLIENTS)
        asyncio.run(connect_beside(broker.port_of("USERS"), wrong_user))
        broker.stop()


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
with mock.patch.object(scram_client, "salted", functools.cache(scram_client.salted)):
    run(silent_connections_make_room_only_on_a_listener_with_logins, unfinished_requests_share_16_mib, after_failures_each_answer_waits_and_is_then_given,
        only_the_repeated_nonce_of_old_librdkafka_is_accepted, many_clients_of_one_address_log_in_at_once_after_a_start)
