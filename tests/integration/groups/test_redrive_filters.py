"""Listing, redriving and discarding dead letters by a condition or a reason."""
import base64
import itertools
import json
import random
import subprocess
from urllib.parse import quote

from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.mock_registry import framed
from tests.harness.openapi import Description
from tests.harness.penstock import run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.queue_status import await_counts
from tests.harness.redriving import OFFSET_COMMIT, PRODUCE, HoldingProxy, dead_letter, output_of, start_redrive
from tests.harness.relaying import RelayBroker, read, send
from tests.harness.schemas import avro_record
from tests.harness.share_client import SETTINGS
from tests.harness.terminal import on_terminal


def failure(*words: str) -> subprocess.CalledProcessError:
    try:
        raise AssertionError("accepted: " + broker.cli(*words))
    except subprocess.CalledProcessError as error:
        return error


def listed(name: str, *flags: str) -> list[str]:
    return [json.loads(line)["body"] for line in broker.cli("queues", "dead-letters", name, "-J", *flags).splitlines()]


def post(path: str, name: str, body: dict, status: int = 200) -> dict:
    answer, description = broker.ask("POST", path.format(queue=name), body), Description(broker.get("/openapi.json"))
    assert answer[0] == status, answer
    description.check_answer(description.document["paths"][path]["post"], answer, path)
    return answer[1]


def give_up(name: str, *jobs: tuple[dict, str]) -> QueueClient:
    worker = create_queue(broker, name)
    for count, (job, reason) in enumerate(jobs, 1):
        worker.put(job)
        worker.settle("reject", worker.take(1), reason=reason)
        wait_for(lambda: len(broker.get("/queues/%s/dead-letters" % name)["dead_letters"]) == count, "the dead letter", 60)  # noqa: B023
    return worker


def numbered(name: str, count: int, groups: tuple[str, ...] = ("workers",)) -> None:
    """Makes a topic with dead letters whose values are {"n": 0, "third": 0}, and so on."""
    create(broker.client(), name)
    create(broker.client(), "dlq." + name)
    send(broker.client(), "dlq." + name, [dead_letter(name, n, b'{"n":%d,"third":%d}' % (n, n % 3), group=groups[n % len(groups)]) for n in range(count)])


def sent_back(name: str) -> list[int]:
    return [json.loads(one.value)["n"] for one in read(broker.client(), name)]


def the_others_stay() -> None:
    bodies = ['{"n":%d}' % n for n in range(6)]
    worker = give_up("mail", *(({"body": body, "key": "k%d" % (n % 3), "headers": [{"name": "lang", "value": "de" if n < 2 else "en"}]},
                                "timeout" if n % 2 else "bad address") for n, body in enumerate(bodies)))
    assert listed("mail", "--where", "n >= 4") == bodies[4:] and listed("mail", "--where", "key = 'k0'") == bodies[::3]
    assert listed("mail", "--reason", "timeout", "--where", "header.lang = 'en'") == bodies[3::2]
    assert listed("mail", "--reason", "timeout", "--after", "0:1", "-c", "1") == [bodies[3]]
    assert listed("mail", "--reason", "rejected") == bodies, "the broker's own words count too"
    assert [one["body"] for one in broker.get("/queues/mail/dead-letters?reason=bad&where=" + quote("n > 0"))["dead_letters"]] == bodies[2::2]
    preview = broker.cli("queues", "redrive", "mail", "--reason", "timeout", "--dry-run")
    assert preview.endswith("would send 3 back to mail, and skip 0; 3 do not match, and stay\n")
    assert broker.cli("queues", "redrive", "mail", "--reason", "timeout") == "sent 3 back to mail, skipped 0; 3 do not match, and stay\n"
    assert worker.finish(3) == bodies[1::2] and listed("mail") == bodies[::2]
    assert broker.cli("queues", "redrive", "mail", "--reason", "timeout").startswith("sent 0 back")
    assert broker.cli("queues", "discard", "mail", "--where", "n = 2") == "discarded 1; 2 do not match, and stay\n"
    await_counts(broker, "mail", [0, 0, 0, 2])
    assert post("/queues/{queue}/discard", "mail", {"where": "n = 4"}) == {"discarded": 1, "unmatched": 1, "untested": 0, "more": False}
    assert broker.cli("queues", "redrive", "mail").startswith("sent 1 back") and worker.finish(1) == bodies[:1]


def mistakes_change_nothing() -> None:
    give_up("odd", ({"body": "no JSON"}, "a"), ({"body": '{"n":1}'}, "b"))
    for words, says in ((["redrive", "--where", ""], "empty"), (["discard", "--reason", ""], "needs a text"), (["redrive", "--where", "n >"], "--where"),
                        (["redrive", "0:1", "--reason", "b"], "either by position"), (["discard", "--all", "--reason", "b"], "either"),
                        (["dead-letters", "--where", "reason = 'b'"], "use --reason")):
        assert says in failure("queues", words[0], "odd", *words[1:]).stderr, words
    for body, status in ({"where": ""}, 400), ({"reason": ""}, 400), ({"where": "n >"}, 400), ({"reason": "b", "positions": ["0:0"]}, 422):
        post("/queues/{queue}/redrive", "odd", body, status)
    error = failure("queues", "redrive", "odd", "--where", "not n = 2")
    assert error.stdout.startswith("sent 1 back") and "cannot test 1 of the dead letters, such as 0:0" in error.stderr and listed("odd") == ["no JSON"]


def a_plan_does_only_what_its_preview_showed() -> None:
    worker = give_up("plan", *(({"body": '{"n":%d}' % n}, "why") for n in range(6)))
    path, odd = "/queues/{queue}/redrive", {"where": "n = 1 or n = 3 or n = 5"}
    preview = post(path, "plan", odd | {"dry_run": True, "count": 2})
    assert (preview["sent"], preview["more"]) == (2, True)
    for other in {}, {"where": "n > 0"}:
        assert post(path, "plan", other | {"plan": preview["plan"]}, 409)["field"] == "plan"
    first = post(path, "plan", odd | {"plan": preview["plan"], "count": 1})
    second = post(path, "plan", odd | {"plan": first["plan"]})
    assert (first["sent"], second["sent"], second["more"]) == (1, 1, False)
    assert worker.finish(2) == ['{"n":1}', '{"n":3}'] and len(listed("plan")) == 4


def fields_of_a_schema_are_decoded() -> None:
    url = "http://127.0.0.1:%d/registry" % broker.http_port
    broker.cli("schemas", "register", "bills-value", "-", "--type", "avro", "--registry", url, stdin=avro_record("Bill", "price", "quantity"))
    values = [framed(1, b"\x02\x04"), framed(1, b"\xc8\x01\x04"), framed(1, b"\x06\x02")]  # the second has the length of a number
    give_up("bills", *(({"body": None, "body_base64": base64.b64encode(value).decode()}, "why") for value in values))
    flags = ["--registry", url]
    assert '{"price":1,"quantity":2}' in on_terminal(broker.port, "queues", "dead-letters", "bills", *flags)
    first = broker.cli("queues", "dead-letters", "bills", "-c", "1", "-J", "-s", "value=avro", *flags)
    assert json.loads(first)["decoded_body"] == '{"price":1,"quantity":2}'
    assert len(broker.get("/queues/bills/dead-letters?where=quantity%3D2")["dead_letters"]) == 2
    said = failure("queues", "redrive", "bills", "--where", "offset = 0 or quantity = 2", "--registry", url + "/elsewhere").stderr
    assert "nothing was changed" in said and len(listed("bills")) == 3, said
    assert broker.cli("queues", "redrive", "bills", "--where", "quantity = 2", *flags).startswith("sent 2 back")


def the_original_is_tested_if_there_is_no_copy() -> None:
    for name in "plain", "dlq.plain":
        create(broker.client(), name)
    send(broker.client(), "plain", [Sent(b'{"n":%d}' % n, [("lang", b"de" if n else b"en")], None) for n in range(3)])
    send(broker.client(), "dlq.plain", [dead_letter("plain", n, group="g%d" % n) for n in range(3)])
    broker.cli("redrive", "dlq.plain", "plain", "--where", "n < 5 and header.lang = 'de' and header.__dlq.errors.group != 'g2'")
    assert sent_back("plain") == [0, 1, 2, 1]


def any_sequence_of_filters_sends_each_once() -> None:
    groups, dice = ("a", "a", "b", "a", "b"), random.Random(1)
    for name in "mixed0", "mixed1", "mixed2":
        numbered(name, 40, groups)
        expected: list[int] = []
        for _ in range(5):
            low, third, group, count = dice.randrange(30), dice.randrange(3), dice.choice(["a", "b", None]), dice.choice([3, 100])
            broker.cli("redrive", "dlq." + name, name, "--where", "n >= %d and third != %d" % (low, third), "-c", str(count),
                       *(["--share", group] if group else []))
            expected += [n for n in range(low, 40) if n not in expected and n % 3 != third and group in (None, groups[n % 5])][:count]
            assert sent_back(name) == expected
        broker.cli("redrive", "dlq." + name, name)
        assert sorted(sent_back(name)) == list(range(40))


def a_kill_at_any_request_repeats_and_hides_nothing() -> None:
    matching, others = [n for n in range(7) if n % 3 != 2], [2, 5]
    for api_key, number in itertools.chain(((PRODUCE, n) for n in (1, 2, 3)), ((OFFSET_COMMIT, n) for n in range(1, 5))):
        name = "killed-%d-%d" % (api_key, number)
        numbered(name, 7)
        proxy.kill_at(api_key, number, name, "--where", "third != 2")
        if number % 2:  # a run with another filter also finishes the interrupted batch as it was
            output_of(start_redrive(proxy.port, name, "--where", "n > 100"))
        output_of(start_redrive(proxy.port, name, "--where", "third != 2"))
        assert sent_back(name) == matching
        output_of(start_redrive(proxy.port, name))
        assert sent_back(name) == matching + others


def scattered_matches_are_sent_once() -> None:
    numbered("many", 3 * 140)
    proxy.kill_at(OFFSET_COMMIT, 136, "many", "--where", "third = 1")
    for _ in range(2):
        output_of(start_redrive(proxy.port, "many", "--where", "third = 1"))
        assert sent_back("many") == list(range(1, 420, 3))
    broker.cli("redrive", "dlq.many", "many")
    assert sorted(sent_back("many")) == list(range(420))


def a_full_progress_changes_nothing_and_has_a_way_on() -> None:
    create_queue(broker, "full")
    for first in range(0, 24000, 2000):
        send(broker.client(), "full.dead", [dead_letter("full", n, b'{"odd":%d}' % (n % 2), group="full") for n in range(first, first + 2000)])
    assert broker.cli("queues", "discard", "full", "--where", "odd = 1 and offset < 20000").startswith("discarded 10000;")
    said = failure("queues", "discard", "full", "--where", "odd = 1").stderr
    assert "nothing was changed" in said, said
    await_counts(broker, "full", [0, 0, 0, 14000])
    assert len(listed("full", "--where", "odd = 1")) == 2000
    for condition in said.split('"')[1], "odd = 1":
        broker.cli("queues", "discard", "full", "--where", condition)
    assert set(listed("full")) == {'{"odd":0}'}


proxy = HoldingProxy()
broker = RelayBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
                              "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
proxy.target = broker.port
run(the_others_stay, mistakes_change_nothing, a_plan_does_only_what_its_preview_showed, fields_of_a_schema_are_decoded,
    the_original_is_tested_if_there_is_no_copy, any_sequence_of_filters_sends_each_once, a_kill_at_any_request_repeats_and_hides_nothing,
    scattered_matches_are_sent_once, a_full_progress_changes_nothing_and_has_a_way_on)
broker.stop()
