"""A terminal shows records with a schema decoded. Pipes, files and --exec get the bytes, and no registry can fail a plain consume."""
import base64, json, os, socket, struct
from pathlib import Path

from tests.harness.mock_registry import framed
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.schemas import avro_record
from tests.harness.terminal import on_terminal
from tests.integration.cli.pipelines import QUICK_BROKER, content, penstock

ORDER, ORDER_BYTES, ESCAPED = '{"price":1,"quantity":2}', framed(1, b"\x02\x04"), r"\x00\x00\x00\x00\x01\x02\x04"


def store(topic: str, *values: bytes) -> None:
    lines = (json.dumps({"key": "k", "payload_base64": base64.b64encode(value).decode()}) for value in values)
    penstock("produce -q -J -t " + topic, "\n".join(lines).encode())


def shown(line: str, status: int = 0) -> str:
    return on_terminal(broker.port, *line.split(), *SETTINGS, status=status, columns=200)


def a_terminal_gets_json() -> None:
    assert shown("consume orders -o beginning -e -K :") == "k:%s\nk:text\n" % ORDER
    assert shown("find orders k -c 1") == "0\t0\t%s\n" % ORDER
    assert shown("consume orders -G seen -q -c 1") == ORDER + "\n"


def the_bytes_can_be_seen() -> None:
    for flag in "-s raw", "-s value=raw":
        assert shown("consume orders -o beginning -c 1 " + flag) == ESCAPED + "\n"
        assert shown("find orders k -c 1 " + flag) == "0\t0\t%s\n" % ESCAPED
    assert shown("consume orders -o beginning -c 1 -f %s{hex}") == ORDER_BYTES.hex()
    assert shown("consume orders -o beginning -e -J").encode() == content("orders", "-J")


def programs_get_the_bytes() -> None:
    assert content("orders", FLAGS) == ORDER_BYTES + b"\ntext\n"
    assert penstock("find orders k -c 1 " + FLAGS) == b"0\t0\t" + ORDER_BYTES + b"\n"
    on_terminal(broker.port, "consume", "orders", "-G", "work", "-c", "1", "-D", "", "--exec", "cat > %s/input" % TMP, *SETTINGS)
    assert Path(TMP, "input").read_bytes() == ORDER_BYTES


def flags_decode_everywhere() -> None:
    assert content("orders", "-s value=auto " + FLAGS) == ORDER.encode() + b"\ntext\n"
    assert penstock("find orders k -c 1 -s value=avro -f %s " + FLAGS) == ORDER.encode()
    penstock("find orders k -s value=avro " + FLAGS, status=1, says="it has no schema ID")


def a_search_by_field_needs_no_format() -> None:
    assert shown("consume orders -o beginning -q -c 1 --where quantity=2") == ORDER + "\n"
    assert content("orders", "-c 1 --where quantity=2 " + FLAGS) == ORDER_BYTES + b"\n"


def jobs_and_dead_letters_are_decoded() -> None:
    penstock("queues create billing")
    penstock("produce billing -s value=avro --value-schema orders-value " + FLAGS, ORDER.encode())
    assert ORDER in shown("queues peek billing")
    assert ORDER in shown("queues receive billing -c 1 --ack reject")
    wait_for(lambda: penstock("queues dead-letters billing -J"), "the dead letter")
    assert ORDER in shown("queues dead-letters billing")
    assert "price" not in shown("queues dead-letters billing -s raw") and b"price" not in penstock("queues dead-letters billing")


def what_only_looks_like_a_schema_stays() -> None:
    """The first number has the ID of the orders' schema, and ends with an order that fits it."""
    store("numbers", framed(1, b"\xc8\x01\x04"), struct.pack(">q", 1700000000000), b"\x01" * 20, b"\0\0\0\7")
    assert shown("consume numbers -o beginning -e") == shown("consume numbers -o beginning -e -s raw")
    penstock("consume numbers -o 1:2 -e --where quantity=2 " + FLAGS, status=1, says="cannot test this record")
    store("orders", framed(1, b"\xc8\x01\x04"), framed(99, b"unknown"), framed(1, b"too long"), ORDER_BYTES)
    lines = shown("consume orders -o 2 -e").splitlines()
    notes = [line for line in lines if line.startswith("penstock")]
    assert len(notes) == 1 and "offset 3: the value seems to have a schema, but is printed as it is" in notes[0], lines
    lines.remove(notes[0])
    assert lines == ['{"price":100,"quantity":2}', r"\x00\x00\x00\x00cunknown", r"\x00\x00\x00\x00\x01too long", ORDER]


def a_silent_registry_is_asked_once_and_only_for_a_schema() -> None:
    store("plain", b"text", b'{"a":1}', b"\xff\xfe")
    store("many", *(framed(number, b"ab") for number in range(1, 11)))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.setblocking(False)
        for topic, connections in ("plain", 0), ("many", 1):
            url = "http://127.0.0.1:%d" % silent.getsockname()[1]
            screen = on_terminal(broker.port, "consume", topic, "-o", "beginning", "-e", "-X", "schema.registry.url=" + url)
            assert screen.count("cannot be reached") == connections and screen.count("ab\n") == 10 * connections, screen
            for _ in range(connections):
                silent.accept()[0].close()
            try:
                silent.accept()
                raise AssertionError("one request too many for " + topic)
            except BlockingIOError:
                pass


broker = Broker(settings=QUICK_BROKER).start()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
SETTINGS = ["-X", "schema.registry.timeout.ms=30s"]  # a loaded machine may need longer than a terminal waits
FLAGS = " ".join(SETTINGS)
penstock("schemas register orders-value - --type avro " + FLAGS, avro_record("Order", "price", "quantity").encode())
penstock("topics create orders -p 1 -c penstock.index=key")
store("orders", ORDER_BYTES, b"text")
run(a_terminal_gets_json, the_bytes_can_be_seen, programs_get_the_bytes, flags_decode_everywhere, a_search_by_field_needs_no_format,
    jobs_and_dead_letters_are_decoded, what_only_looks_like_a_schema_stays, a_silent_registry_is_asked_once_and_only_for_a_schema)
broker.stop()
