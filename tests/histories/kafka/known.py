"""The differences that are deliberate. Each rule names its row in the table of broker/core/api/DIFFERENCES.md."""
from collections.abc import Callable
from itertools import takewhile
from typing import NamedTuple

from tests.harness.batches import APPEND_TIME, CONTROL
from tests.harness.streams_protocol import (
    INCORRECTLY_PARTITIONED, MISSING_INTERNAL_TOPICS, MISSING_SOURCE_TOPICS, ROLES, SHUTDOWN_APPLICATION, STALE_TOPOLOGY)
from tests.histories.kafka.evidence import (
    batch_results, committed_partitions, delivered_offsets, earlier, forgotten_transactions, was_used_heres, heartbeats_of_member, holders, is_duplicate,
    log_start, on_share_topic, partition_counts, revived_settings, session_partition, skippable_offsets, status_codes, topic_of, written_batches)
from tests.histories.kafka.streams import is_equally_good
from tests.histories.kafka.streams_histories import BAD_TOPOLOGIES

UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG, OUT_OF_ORDER_SEQUENCE, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE = 3, 40, 45, 47, 48
GROUP_ID_NOT_FOUND, GROUP_SUBSCRIBED_TO_TOPIC, TRANSACTION_ABORTABLE = 69, 86, 120
MESSAGE_TOO_LARGE, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, INVALID_TIMESTAMP, INVALID_RECORD_STATE = 10, 22, 25, 32, 121
UNKNOWN_SERVER_ERROR, INVALID_REQUEST, STREAMS_INVALID_TOPOLOGY = -1, 42, 130
FIRST_STREAMS_EPOCH = 2
KNOWN = []


class Rule(NamedTuple):
    row: str
    applies: Callable
    is_lasting: bool  # the brokers' states differ from then on, so the comparison of the history ends


def known(row, *steps, is_lasting=False):
    """Makes a rule of a predicate, which gets the case and a difference in one of the steps."""
    def add(predicate):
        def applies(case, found):
            return found.step + (" failure" if found.path == ".failure" else "") in steps and predicate(case, found)
        KNOWN.append(Rule(row, applies, is_lasting))
        return predicate
    return add


@known("A write to a partition that was not added to the transaction", "produce", "retry", "commit_in_transaction")
def unverified_write(case, found):
    return found.path.endswith(".errorCode") and {found.kafka, found.ours} == {INVALID_TXN_STATE, TRANSACTION_ABORTABLE}


@known("A retry of a batch before the producer's last one, after a restart", "retry")
@known("A retry of a batch before the producer's last one, after a restart", "produce", is_lasting=True)
def older_duplicate(case, found):
    """After `produce`, the result decides the client's next sequence number, so the brokers get different requests."""
    kafka, ours = batch_results(case, found)
    return kafka["errorCode"] == OUT_OF_ORDER_SEQUENCE and is_duplicate(case, found, ours) and earlier(case, found, "restart")


@known("The time in the response to a retry, after a marker and a restart", "retry")
def time_of_duplicate(case, found):
    return (found.path.endswith(".logAppendTimeMs") and found.kafka == "now" and found.ours != -1 and
            found.arguments["producer"].startswith("txn") and earlier(case, found, "restart"))


@known("A producer whose records are all deleted, after a restart", "retry", "produce", "describe_producers", is_lasting=True)
def forgotten_producer(case, found):
    if not earlier(case, found, "restart"):
        return False
    if found.step == "describe_producers":
        kafka, ours = (results[found.index]["activeProducers"] for results in (case.kafka, case.ours))
        return all(one in ours for one in kafka) and log_start(case, found, found.arguments["topic"], found.arguments["partition"]) > 0
    kafka, ours = batch_results(case, found)
    is_remembered = is_duplicate(case, found, ours) or ours["errorCode"] in (OUT_OF_ORDER_SEQUENCE, INVALID_PRODUCER_EPOCH)
    return kafka["errorCode"] == 0 and is_remembered and log_start(case, found, topic_of(case, found), kafka["index"]) > 0


@known("An open transaction whose records are all deleted, after a restart", "produce", is_lasting=True)
def write_after_forgotten_transaction(case, found):
    """Kafka drops a producer snapshot at or below the log start. It then expects sequence 0: at once with transaction.version 2,
    and with version 1 when a marker has restored the epoch."""
    kafka, ours = batch_results(case, found)
    forgotten = forgotten_transactions(case, found, found.arguments["topic"], kafka["index"])
    return (kafka["errorCode"], ours["errorCode"]) == (OUT_OF_ORDER_SEQUENCE, 0) and found.arguments["producer"] in forgotten


@known("An open transaction whose records are all deleted, after a restart", "share_fetch", is_lasting=True)
def delivery_past_forgotten_transaction(case, found):
    forgotten = forgotten_transactions(case, found, "a", found.arguments["partition"])
    is_open = {arguments["producer"]: "writes" in arguments
               for arguments, result in earlier(case, found, "produce", "end_transaction", "init_producer")
               if "writes" in arguments or result["errorCode"] == 0}
    return case.ours[found.index] == {"errorCode": 0, "records": []} and any(is_open[producer] for producer in forgotten)


@known("A marker in a topic with `LogAppendTime`", "fetch", "read_topic", "compact")
def marker_time_type(case, found):
    return found.path.endswith(".attributes") and found.kafka & CONTROL and found.kafka ^ found.ours == APPEND_TIME


@known("The largest timestamp belongs to a deleted record", "list_offsets")
def deleted_largest_timestamp(case, found):
    start = log_start(case, found, found.arguments["topic"], found.arguments["partition"])
    kafka, ours = case.kafka[found.index], case.ours[found.index]
    is_valid = ours["errorCode"] == 0 and ours.get("offset") not in range(start)
    return found.arguments["time"] == -3 and kafka.get("offset", 0) in range(start) and is_valid


@known("DeleteRecords removes the start of an open transaction", "fetch", "read_topic", "list_offsets")
def stable_offset_below_start(case, found):
    if found.step == "list_offsets":
        start = log_start(case, found, found.arguments["topic"], found.arguments["partition"])
        return found.arguments["time"] == -1 and found.arguments["isolation"] == 1 and found.kafka < found.ours == start
    if not found.path.endswith(".lastStableOffset"):
        return False
    start = holders(case, found)[0]["logStartOffset"] or log_start(case, found, found.arguments["topic"], found.arguments.get("partition"))
    return found.kafka < found.ours == start


@known("A group without offsets that has never completed a rebalance", "delete_group", "delete_offset", "describe_group", "commit")
def group_without_state(case, found):
    errors = case.kafka[found.index]["errorCode"], case.ours[found.index]["errorCode"]
    expected = 0, GROUP_ID_NOT_FOUND
    if found.step == "commit":
        expected = UNKNOWN_MEMBER_ID, GROUP_ID_NOT_FOUND if found.arguments["version"] >= 9 else ILLEGAL_GENERATION
    return errors == expected and not was_used_heres(case, found) and not committed_partitions(case, found)


@known("The first start offset of a share partition", "share_offsets")
def first_start_offset(case, found):
    if not found.path.endswith((".startOffset", ".lag")):
        return False
    kafka, ours = holders(case, found)
    return kafka["startOffset"] == -1 and skippable_offsets(case, found, kafka["partitionIndex"]).issuperset(range(ours["startOffset"]))


@known("The stored start offset of a share partition", "share_offsets")
def stored_start_offset(case, found):
    if not found.path.endswith((".startOffset", ".lag")):
        return False
    kafka, ours = holders(case, found)
    partition, start = kafka["partitionIndex"], kafka["startOffset"]
    skippable = {offset for offset in skippable_offsets(case, found, partition) if offset >= start}
    missed = set(range(start, ours["startOffset"])) - skippable - delivered_offsets(case, found, partition)
    return 0 <= start <= ours["startOffset"] and not missed and 0 <= kafka["lag"] - ours["lag"] <= len(skippable)


@known("A member acknowledges a deleted record that it does not hold", "share_acknowledge")
def acknowledged_below_log_start(case, found):
    if (found.kafka, found.ours) != (0, INVALID_RECORD_STATE) or "offset" not in found.arguments:
        return False
    return found.arguments["offset"] < log_start(case, found, "a", session_partition(case, found))


@known("A member acknowledges a marker, or an aborted or compacted record", "share_acknowledge")
def acknowledged_gap(case, found):
    if (found.kafka, found.ours) != (INVALID_RECORD_STATE, 0) or "offset" not in found.arguments:
        return False
    offset, partition = found.arguments["offset"], session_partition(case, found)
    return offset >= log_start(case, found, "a", partition) and offset in skippable_offsets(case, found, partition)


@known("Records that were held at a crash are deleted before the next share fetch", "share_fetch", is_lasting=True)
def share_start_below_log(case, found):
    """Kafka stores no state for a first delivery. It keeps fetching at that gap in the loaded state, even below the log start."""
    partition, ours = found.arguments["partition"], case.ours[found.index]["records"]
    start = log_start(case, found, "a", partition)
    if case.kafka[found.index] != {"errorCode": 0, "records": []} or not ours or ours[0][0] < start:
        return False
    has_crashed = False  # since the last delivery
    for arguments, result in earlier(case, found, "restart", "share_fetch"):
        if arguments.get("how") == "kill":
            has_crashed = True
        elif result and result["records"] and arguments["partition"] == partition:
            has_crashed = False
    return has_crashed and any(offset < start for offset in delivered_offsets(case, found, partition))


@known("The default of `share.isolation.level`", "configure", is_lasting=True)
def default_share_isolation(case, found):
    return found.path.endswith(".value") and (found.kafka, found.ours) == ("read_uncommitted", "read_committed") and any(
        key == "share.isolation.level" and value is None for key, _, value in found.arguments["changes"])


@known("A record fails five times in a group without a dead letter topic, and nobody has set a limit", "share_fetch", "share_offsets", is_lasting=True)
def retry_beyond_the_default_limit(case, found):
    return any(count >= 5 for _, result in earlier(case, found, "share_fetch") if result for _, count, _ in result["records"])


@known("A share partition starts inside an aborted batch", "share_fetch", is_lasting=True)
def start_in_aborted_batch(case, found):
    partition = found.arguments["partition"]
    starts = {arguments["offset"] for arguments, _ in on_share_topic(case, found, "share_reset") if arguments["partition"] == partition}
    starts.add(log_start(case, found, "a", partition))
    return (found.path, found.kafka, found.ours) == (".errorCode", UNKNOWN_SERVER_ERROR, 0) and any(
        is_aborted and starts.intersection(offsets[1:]) for offsets, is_aborted in written_batches(case, found, partition).items())


@known("DeleteRecords ends inside a batch that a share group has yet to finish", "share_fetch", is_lasting=True)
def delivery_of_deleted_records(case, found):
    kafka, start = case.kafka[found.index], log_start(case, found, "a", found.arguments["partition"])
    return case.ours[found.index] == {**kafka, "records": [record for record in kafka["records"] if record[0] >= start]}


@known("A transaction's first batch, after a refused or repeated batch with a lower sequence number", "produce", "retry", is_lasting=True)
def lowest_sequence(case, found):
    producer, (kafka, ours) = found.arguments["producer"], batch_results(case, found)
    if not producer.startswith("txn") or (kafka["errorCode"], ours["errorCode"]) != (OUT_OF_ORDER_SEQUENCE, 0):
        return False
    for (name, arguments), results in reversed(list(zip(case.steps[:found.index + 1], case.kafka))):
        if name == "restart":
            break
        if name in ("produce", "retry") and arguments["producer"] == producer:
            before = [one for one in takewhile(lambda one: one is not kafka, results) if one["index"] == kafka["index"]]
            if any(name == "retry" or one["errorCode"] for one in before):
                return True
    return False


@known("OffsetDelete while a classic group rebalances, for a topic of a member that has left", "delete_offset", is_lasting=True)
def subscription_of_former_member(case, found):
    changes = earlier(case, found, "join", "leave")
    return (found.kafka, found.ours) == (GROUP_SUBSCRIBED_TO_TOPIC, 0) and changes and "topics" not in changes[-1][0]


@known("An invalid setting for a topic that does not exist", "configure")
def two_faults(case, found):
    return (found.path, found.kafka, found.ours) == (".errorCode", INVALID_CONFIG, UNKNOWN_TOPIC_OR_PARTITION)


@known("A topic is deleted and created again, and the broker restarts",
       "produce", "retry", "fetch", "read_topic", "configure", "compact", "compact failure", is_lasting=True)
def settings_of_deleted_topic(case, found):
    revived = revived_settings(case, found)
    if found.step == "configure":
        return any(name in found.path for name in revived)
    if found.path == ".failure":
        return "failure" not in found.ours and revived & {"message.timestamp.type", "message.timestamp.before.max.ms", "max.message.bytes"}
    if found.path.endswith(".errorCode"):
        return {MESSAGE_TOO_LARGE: "max.message.bytes", INVALID_TIMESTAMP: "message.timestamp.before.max.ms"}.get(found.kafka) in revived
    return {"attributes": "compression.type", "logAppendTimeMs": "message.timestamp.type"}.get(found.path.split(".")[-1]) in revived


@known("A search by time whose matches in the first segment are all deleted", "list_offsets")
def search_ends_early(case, found):
    start = log_start(case, found, found.arguments["topic"], found.arguments["partition"])
    kafka, ours = case.kafka[found.index], case.ours[found.index]
    return found.arguments["time"] >= 0 and kafka["offset"] == -1 and 0 < start <= ours["offset"] and earlier(case, found, "compact")


@known("Which member of a streams group gets a task", "streams_heartbeat", is_lasting=True)
def choice_of_member(case, found):
    kafka, ours = case.kafka[found.index], case.ours[found.index]
    has_same_epochs = all(kafka["group"][name] == ours["group"][name] for name in ("groupEpoch", "assignmentEpoch"))
    return has_same_epochs and kafka["targets"] != ours["targets"] and is_equally_good(kafka["targets"], ours["targets"])


@known("A member of a streams group has an endpoint, and the topics are not ready", "streams_heartbeat", is_lasting=True)
def endpoints_without_topics(case, found):
    ours = case.ours[found.index]
    return (case.kafka[found.index]["errorCode"] == UNKNOWN_SERVER_ERROR and ours["partitionsByUserEndpoint"]
            and status_codes(ours) & {MISSING_SOURCE_TOPICS, INCORRECTLY_PARTITIONED, MISSING_INTERNAL_TOPICS})


@known("A member reports other tasks than it is assigned", "streams_heartbeat")
def tasks_sent_again(case, found):
    role = found.path[1:]
    if role not in ROLES or found.kafka is not None:
        return False
    sent = [result[role] for result in heartbeats_of_member(case, found) if result and result[role] is not None]
    return found.ours == sent[-1] and (found.arguments.get("reports") == "former" or role in found.arguments.get("fields", {}))


@known("A member's first heartbeat to a new coordinator", "streams_heartbeat")
def endpoints_sent_again(case, found):
    return (found.path, found.kafka) == (".partitionsByUserEndpoint", None) and heartbeats_of_member(case, found)[-1:] == [None]


@known("StreamsGroupDescribe, or the end of the initial delay, after the topics have changed", "streams_describe")
def described_partition_count(case, found):
    """Kafka also forgets the counts that it derives while it creates the group."""
    steps = earlier(case, found, "streams_heartbeat", "restart", "create_topic", "delete_topic", "add_partitions")
    is_current = ["member" in arguments and "created" not in result and result["group"]["groupEpoch"] > FIRST_STREAMS_EPOCH
                  for arguments, result in steps if "member" not in arguments or result["memberEpoch"] > 0]
    return found.path.startswith(".topology.") and found.path.endswith(".partitions") and not is_current[-1]


@known("ListGroups for the state `NotReady`", "list_group")
def name_of_state(case, found):
    return "notready" in found.arguments["states"] and not case.kafka[found.index] and case.ours[found.index][0]["groupState"] == "NotReady"


@known("An endpoint's partitions of a topic that has fewer partitions than there are tasks", "streams_heartbeat")
def partitions_of_endpoint(case, found):
    def listed(results):
        return sorted((topic["topic"], index, role, *one["userEndpoint"].values()) for one in results[found.index]["partitionsByUserEndpoint"]
                      for role in ("activePartitions", "standbyPartitions") for topic in one[role] for index in topic["partitions"])

    if not found.path.startswith(".partitionsByUserEndpoint."):
        return False
    counts = partition_counts(case, found)
    return listed(case.kafka) != listed(case.ours) == [one for one in listed(case.kafka) if one[1] < counts[one[0]]]


@known("A member with an endpoint converts an empty classic group", "streams_heartbeat", is_lasting=True)
def endpoint_epoch_of_converted_group(case, found):
    return (found.path, found.kafka, found.ours, case.kafka[found.index]["memberEpoch"]) == (".endpointInformationEpoch", 1, 0, FIRST_STREAMS_EPOCH)


@known("A request to shut down in a group's first heartbeat, or to an empty group", "streams_heartbeat", is_lasting=True)
def shutdown_without_members(case, found):
    kafka, ours = status_codes(case.kafka[found.index]), status_codes(case.ours[found.index])
    requests = [result for arguments, result in earlier(case, found, "streams_heartbeat") if arguments.get("fields", {}).get("shutdownApplication")]
    if not found.path.startswith(".status") or kafka ^ ours != {SHUTDOWN_APPLICATION}:
        return False
    if SHUTDOWN_APPLICATION in ours:
        return any(result["memberEpoch"] == FIRST_STREAMS_EPOCH for result in requests)
    return any(result["errorCode"] == UNKNOWN_MEMBER_ID and not result["targets"] for result in requests)


def refuses_bad_topology(case, found):
    sent = found.arguments.get("fields", {}).get("topology") or {}
    return found.path == ".errorCode" and found.ours == STREAMS_INVALID_TOPOLOGY and sent.get("subtopologies") in BAD_TOPOLOGIES


@known("A member joins with an invalid topology", "streams_heartbeat")
def invalid_topology_with_other_fault(case, found):
    return refuses_bad_topology(case, found) and found.kafka in (INVALID_REQUEST, GROUP_ID_NOT_FOUND)


@known("A member joins with an invalid topology", "streams_heartbeat", is_lasting=True)
def invalid_stale_topology(case, found):
    return refuses_bad_topology(case, found) and STALE_TOPOLOGY in status_codes(case.kafka[found.index])


@known("Internal topics are missing, and the member's topology epoch is stale", "streams_heartbeat", is_lasting=True)
def creation_for_stale_member(case, found):
    return found.path == ".created" and STALE_TOPOLOGY in status_codes(case.kafka[found.index])
