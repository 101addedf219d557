"""The model of lookups and searches (broker/docs/reference/filters.md). A query is a JSON API's parameters."""
import json
import operator
import re

from tests.harness.batches import Record
from tests.harness.transactions import TRANSACTIONAL
from tests.histories.model.logs import Partition, Topic, require

OPERATORS = {"=": operator.eq, "!=": operator.ne, "<": operator.lt, ">=": operator.ge}

Hit = tuple[int, Record, str | None]  # the partition, the record without its producer, and the field `transaction`


def is_indexed(topic: Topic, query: dict) -> bool:
    return ("key" if "key" in query else "header:" + query["header"]) in topic.settings.get("penstock.index", "").split(",")


def lookup_matches(record: Record, query: dict) -> bool:
    return record.key == query["key"].encode() if "key" in query else (query["header"], query["value"].encode()) in record.headers


def search_matches(record: Record, query: dict) -> bool:
    def contains(data: bytes | None, text: str) -> bool:
        return data is not None and bool(re.search(text.encode(), data) if query.get("match") == "regex" else text.encode() in data)

    def has_header(name: str, colon: str, text: str) -> bool:
        return any(key == name and (not colon or value is not None and text.encode() in value) for key, value in record.headers)

    def compares(name: str, comparison: str, number: str) -> bool:
        found = record.offset if name == "offset" else json.loads(record.value or "{}").get(name)
        return found is not None and OPERATORS[comparison](found, int(number))

    return (("key" not in query or contains(record.key, query["key"])) and ("value" not in query or contains(record.value, query["value"])) and
            ("header" not in query or has_header(*query["header"].partition(":"))) and ("where" not in query or compares(*query["where"].split())))


def state_of(partition: Partition, record: Record) -> str | None:
    if record.offset >= partition.stable_end and partition.batch_at(record.offset).attributes & TRANSACTIONAL:
        return "pending"
    return "aborted" if record.offset in partition.aborted else None


def require_hits(topic: Topic, query: dict, hits: list[Hit], is_lookup: bool) -> None:
    """The manual does not say whether a query finds records that are past the TTL, so they are optional."""
    matches = lookup_matches if is_lookup else search_matches
    rule = "a lookup " if is_lookup else "a search "
    require(not is_lookup or [hit[0] for hit in hits] == sorted(hit[0] for hit in hits), rule + "has the wrong order", query, hits)
    for partition in topic.partitions:
        found = [hit[1:] for hit in hits if hit[0] == partition.index]
        found_offsets = {record.offset for record, _ in found}
        unexpired, removable = partition.unexpired_start(), partition.removable()
        expected = [(record._replace(producer=None), state_of(partition, record))
                    for record in partition.records(query.get("isolation") != "read_uncommitted")
                    if query.get("partition", partition.index) == partition.index and matches(record, query)
                    and (record.offset in found_offsets or (record.offset >= unexpired and record.offset not in removable))]
        if query.get("from") == "newest":
            expected.reverse()
        require(found == expected, rule + "has the wrong result", partition, query, "\nexpected", expected, "\nfound   ", found)
