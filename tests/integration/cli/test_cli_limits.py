"""The command line refuses input past a limit quickly, and says so."""
import json, os, subprocess

from tests.harness.mock_registry import PATIENT, MockRegistry
from tests.harness.penstock import TMP, Broker, run
from tests.integration.cli.pipelines import QUICK_BROKER, SECONDS, await_message, command, fill, next_line, penstock, running

MIB = 1 << 20
broker = Broker("limits", QUICK_BROKER).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def an_endless_line_is_not_read_to_its_end():
    fill("endless")
    penstock("queues create endless-jobs")
    for line, says in (("produce endless", "max.request.size"), ("produce endless -D ,", "max.request.size"),
                       ("queues send endless-jobs", "max.request.size"),
                       ("users create ann", "line 1 has more"), ("groups reset-offsets endless --from-file -", "line 1 has more")):
        with open(os.path.join(TMP, "zeros"), "w+b", buffering=0) as zeros:
            zeros.truncate(64 * MIB)
            done = subprocess.run(command(line), stdin=zeros, capture_output=True, text=True, timeout=SECONDS)
            assert done.returncode == 1 and says in done.stderr and zeros.tell() < 20 * MIB, line
    penstock("produce -t endless /dev/zero", status=1, says="max.request.size")
    penstock("users create ann --password-file /dev/zero", status=1, says="line 1 has more")


def a_long_line_passes_if_its_record_fits():
    fill("long")
    line = "produce -t long --dry-run "
    assert b"1 record" in penstock(line + "-X message.max.bytes=25000000", b"x" * 20 * MIB)
    assert b'"records":1,' in penstock(line + "-J -X max.request.size=5000000", json.dumps({"payload": "\1" * 4 * MIB}).encode())
    assert b'"records":2000,' in penstock(line + "-J -X max.request.size=11000", b'{"payload":"%s"}\n' % (b"x" * 10000) * 2000)
    for form, text in ("-J", b'{"fields":"%s","payload":"kept"}'), ("-f '%o %s'", b"%s kept"):
        penstock("produce long -X max.request.size=10000 " + form, text % (b"x" * 17 * MIB), says="may exceed max.request.size")
    assert penstock("consume long -o beginning -c 2") == b"kept\n" * 2


def a_text_may_be_far_larger_than_its_encoded_record():
    fill("encoded")
    registry, symbol = MockRegistry(), "S" * 500
    schema = registry.add(json.dumps({"type": "array", "items": {"type": "enum", "name": "E", "symbols": [symbol]}}))
    line = "produce encoded -X max.request.size=41000 -X %s -r %s --value-schema %d" % (PATIENT, registry.url, schema["id"])
    penstock(line, json.dumps([symbol] * 40000).encode())
    registry.stop()


def a_large_text_with_cr_line_ends_gets_advice():
    fill("returns")
    penstock("produce returns", (b"x" * 1023 + b"\r") * 20000, status=1, says="if CR ends its lines, add -D")


def a_name_that_fits_no_request_is_refused():
    fill("named")
    for line in ("consume -c 1 -G %s named", "consume -c 1 -G %s named -X group.protocol=consumer -X retry.backoff.ms=0", "consume -c 1 --share %s named",
                 "consume -c 1 named -o stored -X group.id=%s", "groups describe %s", "groups delete %s",
                 "produce named -X transactional.id=%s", "transactions describe %s", "topics list -X client.id=%s"):
        penstock(line % ("n" * 32768), status=1, says="32767 bytes")
    penstock("consume --commit-unread -G named " + "n" * 32768, status=1, says="INVALID_ARGUMENT")
    penstock("consume --commit-unread named -e -G " + "n" * 32767)


def a_running_producer_reports_each_new_refusal():
    penstock("topics create small -c max.message.bytes=1000")
    with running("produce small --offsets") as process:
        for _ in range(2):
            process.stdin.write(b"x" * 2000 + b"\n")
            await_message(process, "MESSAGE_TOO_LARGE")
            process.stdin.write(b"fits\n")
            assert next_line(process.stdout)
        errors = process.communicate((b"x" * 20000 + b"\n") * 3, timeout=SECONDS)[1]
        assert errors.count(b"MESSAGE_TOO_LARGE") == 1 and b"5 of 7 records" in errors and process.returncode == 1


try:
    run(an_endless_line_is_not_read_to_its_end, a_long_line_passes_if_its_record_fits, a_name_that_fits_no_request_is_refused,
        a_text_may_be_far_larger_than_its_encoded_record, a_large_text_with_cr_line_ends_gets_advice,
        a_running_producer_reports_each_new_refusal)
    broker.stop()
finally:
    broker.kill()
