"""What the steps before a difference, and Kafka's results, say about the state. Each function gets the case and the difference."""
from collections import defaultdict


def earlier(case, found, *steps):
    """Returns the arguments and Kafka's result of the steps with these names before the difference."""
    return [(arguments, result) for (name, arguments), result in zip(case.steps[:found.index], case.kafka) if name in steps]


def holders(case, found):
    """Returns the structs of Kafka and of Penstock that hold the differing field."""
    pair = case.kafka[found.index], case.ours[found.index]
    for part in found.path.split(".")[1:-1]:
        pair = [one[int(part[1:-1]) if part.startswith("[") else part] for one in pair]
    return pair


def batch_results(case, found):
    """Returns both results of the Produce request that differs."""
    index = int(found.path.split(".")[1][1:-1])
    return case.kafka[found.index][index], case.ours[found.index][index]


def log_start(case, found, topic, partition):
    start = 0
    for arguments, result in earlier(case, found, "delete_records", "create_topic"):
        if arguments["topic"] == topic and arguments.get("partition", partition) == partition and result["errorCode"] == 0:
            start = result.get("lowWatermark", 0)
    return start


def sent_batches(case, found):
    """Returns the topic and Kafka's result of each request of the producer. The last one is the request that differs."""
    topics, sent = [], []
    for (name, arguments), results in zip(case.steps[:found.index + 1], case.kafka):
        if name in ("produce", "retry") and arguments["producer"] == found.arguments["producer"]:
            if name == "produce":
                topics += [arguments["topic"]] * len(results)
            sent += zip(topics[-len(results):], results)
    while sent[-1][1] is not batch_results(case, found)[0]:
        sent.pop()
    return sent


def topic_of(case, found):
    if found.step == "retry":
        return sent_batches(case, found)[-1][0]
    return found.arguments["name" if found.step == "configure" else "topic"]


def is_duplicate(case, found, result):
    """Returns whether the producer has had this offset before."""
    *before, last = sent_batches(case, found)
    places = {(topic, one["index"], one["baseOffset"]) for topic, one in before}
    return result["errorCode"] == 0 and result["logAppendTimeMs"] != -1 and (last[0], result["index"], result["baseOffset"]) in places


def forgotten_transactions(case, found, topic, partition):
    """Returns the producers whose transaction was open at a restart, when all their records in the partition were deleted."""
    open_at, start, forgotten = {}, 0, set()  # open_at has the offset of each producer's last batch
    for (name, arguments), result in zip(case.steps[:found.index], case.kafka):
        if name == "restart":
            forgotten.update(producer for producer, offset in open_at.items() if offset < start)
        elif name in ("end_transaction", "init_producer") and result["errorCode"] == 0:
            open_at.pop(arguments["producer"], None)
        elif arguments.get("topic") != topic:
            continue
        elif name == "create_topic" and result["errorCode"] == 0:
            open_at, start, forgotten = {}, 0, set()
        elif name == "delete_records" and arguments["partition"] == partition:
            start = max(start, result["lowWatermark"])
        elif name == "produce" and arguments["producer"].startswith("txn"):
            open_at.update((arguments["producer"], one["baseOffset"]) for one in result if (one["index"], one["errorCode"]) == (partition, 0))
    return forgotten


def committed_partitions(case, found):
    """Returns the (topic, partition) pairs for which the group has an offset, also in an open transaction."""
    offsets = set()  # (topic, partition, the producer whose transaction is open or None)
    for (name, arguments), result in zip(case.steps[:found.index], case.kafka):
        if not isinstance(result, dict) or result.get("errorCode") != 0:
            continue
        place, producer = (arguments.get("topic"), arguments.get("partition")), arguments.get("producer")
        if name in ("commit", "commit_in_transaction"):
            offsets.add((*place, producer))
        elif name in ("end_transaction", "init_producer"):
            ended = {one for one in offsets if one[2] == producer}
            offsets -= ended
            offsets.update((*one[:2], None) for one in ended if arguments.get("commit"))
        elif name == "delete_offset":
            offsets = {one for one in offsets if one[:2] != place}
        elif name == "delete_topic":
            offsets = {one for one in offsets if one[0] != arguments["topic"]}
        elif name == "delete_group":
            offsets.clear()
    return {one[:2] for one in offsets}


def was_used_heres(case, found):
    """Counts the members that got an assignment since the group was last deleted."""
    steps = earlier(case, found, "delete_group", "sync", "consumer_heartbeat", "streams_heartbeat", "share_join", "share_fetch")
    successful = [arguments for arguments, result in steps if result and result.get("errorCode", 0) == 0]
    return bool(successful) and "group" not in successful[-1]


def heartbeats_of_member(case, found):
    """Returns the responses that have accepted this member of a streams group, and None for each restart."""
    return [result for arguments, result in earlier(case, found, "streams_heartbeat", "restart")
            if not result or (result["errorCode"] == 0 and all(arguments[name] == found.arguments[name] for name in ("application", "member")))]


def partition_counts(case, found):
    """Returns the last count of each topic."""
    counts = {}
    for arguments, result in earlier(case, found, "create_topic", "add_partitions", "streams_heartbeat"):
        counts |= {topic: one["partitions"] for topic, one in result.get("created", {}).items()}
        if "topic" in arguments and result["errorCode"] == 0:
            counts[arguments["topic"]] = arguments.get("count") or arguments["partitions"]
    return counts


def status_codes(response):
    return {one["statusCode"] for one in response["status"]}


def on_share_topic(case, found, step):
    """Is like earlier(), but only for the steps that have had a result since the share group's topic was last created."""
    steps = []
    for arguments, result in earlier(case, found, step, "create_topic"):
        if result and arguments.get("topic", "a") == "a":
            if "configs" not in arguments:
                steps.append((arguments, result))
            elif result["errorCode"] == 0:
                steps.clear()
    return steps


def removed_offsets(case, found, partition):
    """Returns the offsets that DeleteRecords and compaction have removed from the share group's topic."""
    removed = set(range(log_start(case, found, "a", partition)))
    for _, logs in on_share_topic(case, found, "compact"):
        for log in logs[partition:partition + 1]:
            removed |= set(range(log["highWatermark"])) - {record[0] for batch in log["batches"] for record in batch["records"]}
    return removed


def delivered_offsets(case, found, partition):
    fetches = on_share_topic(case, found, "share_fetch")
    return {record[0] for arguments, result in fetches if arguments["partition"] == partition for record in result["records"]}


def written_batches(case, found, partition):
    """Returns {range of offsets: whether it is aborted} for the producers' batches in the share group's topic."""
    batches, sent, pending = {}, defaultdict(list), defaultdict(list)
    for (name, arguments), result in zip(case.steps[:found.index], case.kafka):
        producer = arguments.get("producer")
        if name == "create_topic" and (arguments["topic"], result["errorCode"]) == ("a", 0):
            batches.clear()
            pending.clear()
        elif name in ("end_transaction", "init_producer") and result["errorCode"] == 0:
            batches.update(dict.fromkeys(pending.pop(producer, ()), not arguments.get("commit")))
        elif name in ("produce", "retry"):
            sent[producer] += [(arguments["topic"], write) for write in arguments.get("writes", ())]
            for (topic, write), one in zip(sent[producer][-len(result):], result):
                offsets = range(one["baseOffset"], one["baseOffset"] + len(write["keys"]))
                if (topic, one["index"], one["errorCode"]) != ("a", partition, 0) or offsets in batches:
                    continue
                batches[offsets] = False
                if producer.startswith("txn") and write.get("flaw") != "outside":
                    pending[producer].append(offsets)
    return batches


def skippable_offsets(case, found, partition):
    """Returns the offsets of removed records, aborted records and markers. Each ended transaction may have a marker after the last batch."""
    batches = written_batches(case, found, partition)
    end = max((offsets.stop for offsets in batches), default=0) + len(earlier(case, found, "end_transaction", "init_producer"))
    due = {offset for offsets, is_aborted in batches.items() if not is_aborted for offset in offsets}
    return (set(range(end)) - due - delivered_offsets(case, found, partition)) | removed_offsets(case, found, partition)


def session_partition(case, found):
    fetches = on_share_topic(case, found, "share_fetch")
    return [arguments["partition"] for arguments, _ in fetches if arguments["member"] == found.arguments["member"]][-1]


def revived_settings(case, found):
    """Returns the names of the settings that the topic had when it was deleted before a restart."""
    topic, current, deleted, revived = topic_of(case, found), set(), set(), set()
    for name, arguments in case.steps[:found.index]:
        if name == "create_topic" and arguments["topic"] == topic:
            current.update(arguments["configs"])
        elif name == "configure" and arguments["name"] == topic:
            current.update(key for key, _, _ in arguments["changes"])
        elif name == "delete_topic" and arguments["topic"] == topic:
            deleted |= current
        elif name == "restart":
            revived |= deleted
    return revived
