"""`consume --where`: which records it prints, and what becomes of the others."""
import json
import os
from pathlib import Path

from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.terminal import on_terminal, read_screen, start_on_terminal
from tests.integration.cli.pipelines import QUICK, QUICK_BROKER, SECONDS, committed, content, fill, next_line, numbers, penstock, running

broker = Broker("where", [*QUICK_BROKER, "offsets.topic.num.partitions=1"], http=True).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)
REGISTRY = "http://127.0.0.1:%d/registry" % broker.http_port
OFFSETS = r"-f '%o\n' "
ORDERS = "".join('k%d\t{"id":%d,"tenth":%d}\n' % (i, i, i % 10) for i in range(2000)).encode()


def it_selects_by_each_kind_of_field():
    fill("orders")
    penstock(r"produce orders -K '\t' -H shop=north", ORDERS)
    assert content("orders", "--where 'id = 1500'") == b'{"id":1500,"tenth":0}\n'
    assert content("orders", OFFSETS + "--where \"key = 'k7' or offset = 9 and header.shop = 'north' and timestamp > 5\"") == b"7\n9\n"
    assert content("orders", "--where 'id < 0'") == b""
    penstock("consume orders -o beginning -e --where 'Id = 1'", says="no record that was tested has the field Id")


def ranges_count_records_and_the_count_counts_matches():
    assert penstock("consume orders -o 100:135 --where 'tenth = 3' " + OFFSETS) == numbers(103, 135, 10)
    assert penstock("consume orders -o -20 -e --where 'tenth = 3' " + OFFSETS) == b"1983\n1993\n"
    assert penstock("consume orders -o beginning -c 3 --where 'tenth = 3' " + OFFSETS) == b"3\n13\n23\n"


def a_group_commits_the_records_that_it_has_passed():
    assert content("orders", "-G passing -c 2 --where 'tenth = 3' " + OFFSETS) == b"3\n13\n" and committed("passing") == [14]
    assert content("orders", "-G passing --where 'tenth = 3' " + OFFSETS) == numbers(23, 2000, 10) and committed("passing") == [2000]
    assert content("orders", "-G none --where 'id < 0'") == b"" and committed("none") == [2000]


def a_commit_never_passes_a_match_that_was_not_written():
    penstock("groups reset-offsets piped -t orders --to-earliest --execute")
    wide = " -f '%o\\n" + "." * 50000 + "'"  # the second match exceeds the pipe
    with running("consume orders -G piped --commit-unread --where 'id = 5 or id = 700' " + QUICK + wide) as process:
        assert next_line(process.stdout) == b"5\n"
        wait_for(lambda: committed("piped") == [700], "the commit up to the second match", SECONDS)
        process.stdout.close()
        assert process.wait(SECONDS) == 1
    assert committed("piped") == [700]
    penstock("consume orders -G piped -e --where 'id = 900' >/dev/full", status=1, says="No space")
    assert committed("piped")[0] <= 900


def only_matches_run_a_command():
    line = "consume orders -o beginning -e -G jobs -j 2 -D '' --where 'id = 5 or id = 700' --exec "
    penstock(line + "'[ $PENSTOCK_RECORD_OFFSET = 5 ]'", status=1, says="700")
    assert committed("jobs") == [700]
    assert penstock(line + "cat") == b'{"id":700,"tenth":0}' and committed("jobs") == [2000]


def mistakes_are_refused():
    for flags, says in (("--share workers --where 'id = 1'", "another worker's job"), ("--where ''", "empty"), ("--where 'id ='", "--where: at the end"),
                        ("--where 'id = 1' --where 'id = 2'", "more than once")):
        penstock("consume orders -e " + flags, status=2, says=says)


def a_record_that_cannot_be_tested_is_reported_and_not_committed():
    fill("mixed")
    penstock("produce mixed", b'{"id":1}\nplain text\n{"id":1}\n')
    line = "consume mixed -q -o beginning -e --where 'id = 1' " + OFFSETS
    assert penstock(line, status=1, says="offset 1: --where cannot test") == b"0\n2\n"
    for group, flags in ("printing", " --commit-unread"), ("running", " -D '' --exec cat"):
        assert penstock(line + "-G " + group + flags, status=1, says="not (partition = 0 and offset = 1) and (EXPRESSION)") == b"0\n"
        assert committed(group) == [1]
        assert content("mixed", OFFSETS + "--where 'not (partition = 0 and offset = 1) and (id = 1)' -G " + group + flags) == b"2\n"


def it_reads_decoded_records():
    schemas = {"avro": json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}),
               "protobuf": 'syntax = "proto3"; message Order { int32 id = 1; }'}
    for kind, schema in schemas.items():
        fill(kind)
        Path(TMP, "schema").write_text(schema)
        penstock("schemas register %s-value schema --type %s -r %s" % (kind, kind, REGISTRY))
        decoding = "-s value=%s -r %s " % (kind, REGISTRY)
        penstock("produce %s %s" % (kind, decoding), b'{"id":1}\n{"id":2}\n')
        assert content(kind, decoding + "--where 'id = 2'") == b'{"id":2}\n'
        assert content(kind, decoding + OFFSETS + "--where 'id = 2' -D '' --exec cat -G " + kind) == b"1\n"
        assert content(kind, OFFSETS + "--where 'id = 2'") == b"1\n"


def a_first_attempt_is_led_to_the_search():
    def has_hint(*flags):
        return "add -o beginning -e" in on_terminal(broker.port, "consume", "orders", "--timeout", "100ms", *flags)

    assert has_hint("--where", "id = 7") and not has_hint("--where", "id = 7", "-o", "end") and not has_hint()
    assert "--where" in on_terminal(broker.port, "find", "orders", "k7", status=1)


def a_terminal_shows_the_progress():
    process, screen = start_on_terminal(broker.port, "consume", "orders", "-o", "beginning", "-c", "1", "--where", "id = 5000")
    assert "2000 read" in read_screen(screen, until="2000 read")
    penstock("produce orders", b'{"id":5000}\n')
    assert '\r\033[K{"id":5000}\n' in read_screen(screen) and process.wait() == 0


run(it_selects_by_each_kind_of_field, ranges_count_records_and_the_count_counts_matches, a_group_commits_the_records_that_it_has_passed,
    a_commit_never_passes_a_match_that_was_not_written, only_matches_run_a_command,
    mistakes_are_refused, a_record_that_cannot_be_tested_is_reported_and_not_committed, it_reads_decoded_records,
    a_first_attempt_is_led_to_the_search, a_terminal_shows_the_progress, broker.stop)
