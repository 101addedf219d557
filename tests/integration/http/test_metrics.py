"""The contents of /metrics and /metrics/partitions."""
import os, subprocess, time

from tests.harness.batches import batch
from tests.harness.file_systems import locking_pages
from tests.harness.groups import by_partition, commit_request
from tests.harness.messages import ask
from tests.harness.metrics import scrape
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import Producer

STRANGE = "a\"b\\c\n\u00e4"
ESCAPED = "a\\\"b\\\\c\\n\u00e4"


def commit(client, group, topic, partition, offset):
    ask(client, "FindCoordinator", 0, {"key": group})  # creates __consumer_offsets
    response = ask(client, "OffsetCommit", 2, commit_request(group, {(topic, partition): offset}, None))
    return by_partition(response)[topic, partition]["errorCode"] == 0


def groups_lag_in_records_and_seconds():
    broker = Broker("lag", http=True).start()
    client = broker.client()
    hour_ago = int(time.time() * 1000) - 3600 * 1000
    assert client.create_topic("t", 2)[0] == 0
    for age in (0, 1000 * 1000):
        assert client.produce("t", batch([b"v"] * 5, hour_ago + age), 1)[0] == 0
    wait_for(lambda: commit(client, STRANGE, "t", 1, 2), "the coordinator")
    assert commit(client, STRANGE, "t", 0, 7), "above the end: no lag, and none below zero"
    assert commit(client, "idle", "t", 1, 10) and commit(client, "gone", "none", 0, 1) is False
    place = '{group="%s",topic="t"}' % ESCAPED

    found = scrape(broker)
    assert found["penstock_group_lag_records" + place] == 8
    assert 3600 <= found["penstock_group_lag_seconds" + place] < 3700
    assert found["penstock_group_committed_records_total" + place] == 0
    assert found['penstock_group_lag_records{group="idle",topic="t"}'] == 0
    assert found['penstock_group_lag_seconds{group="idle",topic="t"}'] == 0
    assert found['penstock_group_members{group="idle"}'] == 0 and found['penstock_groups{state="Empty"}'] == 2

    assert commit(client, STRANGE, "t", 1, 6)
    found = scrape(broker)
    assert found["penstock_group_lag_records" + place] == 4
    assert 2600 <= found["penstock_group_lag_seconds" + place] < 2700
    assert found["penstock_group_committed_records_total" + place] == 4

    found = scrape(broker, "/metrics/partitions")
    place = '{group="%s",topic="t",partition="1"}' % ESCAPED
    assert found["penstock_group_partition_offset" + place] == 6 and found["penstock_group_partition_lag_records" + place] == 4
    assert found['penstock_partition_end_offset{topic="t",partition="1"}'] == 10

    broker.restart()  # commits that are loaded at startup are not counted again
    found = wait_for(lambda: [found for found in [scrape(broker)] if 'penstock_group_members{group="idle"}' in found], "groups")[0]
    assert found['penstock_group_committed_records_total{group="%s",topic="t"}' % ESCAPED] == 0
    assert found['penstock_group_lag_records{group="%s",topic="t"}' % ESCAPED] == 4
    broker.stop()


def topics_requests_and_connections_are_counted():
    broker = Broker("counts", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 2)[0] == 0
    data = batch([b"v" * 100] * 3)
    for partition in (0, 1, 1):
        assert client.produce("t", data, partition)[0] == 0
    assert client.fetch("t", 0, 1)[0] == 0
    assert client.fetch("t", 6, 1, max_wait=700)[0] == 0  # waits for records until its timeout
    broker.client().close()
    found = wait_for(lambda: [found for found in [scrape(broker)]
                              if found['penstock_connections_closed_total{listener="PLAINTEXT",reason="client"}'] == 1], "the end")[0]
    assert found['penstock_connections_opened_total{listener="PLAINTEXT"}'] == 2
    assert found['penstock_topic_partitions{topic="t"}'] == 2 and found['penstock_topic_size_bytes{topic="t"}'] == 3 * len(data)
    assert found['penstock_topic_written_records_total{topic="t"}'] == 9
    assert found['penstock_topic_written_bytes_total{topic="t"}'] == 3 * len(data)
    assert found['penstock_topic_read_bytes_total{topic="t"}'] == 2 * len(data)
    assert (found['penstock_partitions{state="online"}'], found['penstock_partitions{state="offline"}']) == (2, 0)
    assert found['penstock_log_dir_size_bytes{dir="%s"}' % broker.dir] == 3 * len(data)
    assert found['penstock_request_seconds_count{api="Produce"}'] == 3
    assert found['penstock_request_seconds_bucket{api="Produce",le="+Inf"}'] == 3
    assert found['penstock_request_seconds_count{api="Fetch"}'] == 2
    assert found['penstock_request_seconds_sum{api="Fetch"}'] < 0.6, "a fetch's wait for records is not the broker's time"
    assert 3 * len(data) < found['penstock_received_bytes_total{listener="PLAINTEXT"}'] < 9 * len(data)
    assert 2 * len(data) < found['penstock_sent_bytes_total{listener="PLAINTEXT"}'] < 9 * len(data)
    assert found["process_start_time_seconds"] > 1e9 and 10 < found["process_open_fds"] < found["process_max_fds"]
    assert client.delete_topic("t") == 0
    wait_for(lambda: scrape(broker)['penstock_log_deleted_bytes_total{dir="%s",reason="request"}' % broker.dir] == 3 * len(data),
             "the topic's end")
    broker.stop()


def open_transactions_are_seen():
    broker = Broker("transactions", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    producer = Producer(client, "x")
    found = scrape(broker)
    assert (found["penstock_transactions_open"], found["penstock_transaction_oldest_open_seconds"]) == (0, 0)
    assert producer.send("t", [b"v"])[0] == 0
    wait_for(lambda: scrape(broker)["penstock_transaction_oldest_open_seconds"] > 0, "a moment")
    assert scrape(broker)["penstock_transactions_open"] == 1
    assert producer.end() == 0
    found = scrape(broker)
    assert (found["penstock_transactions_open"], found["penstock_transaction_oldest_open_seconds"]) == (0, 0)
    broker.stop()


def errors_are_counted_by_api_and_class():
    broker = Broker("errors", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0

    def heartbeat(client):
        return ask(client, "Heartbeat", 0, {"groupId": "g", "generationId": 1, "memberId": "m"})["errorCode"]

    def errors():
        return {name[len("penstock_request_errors_total"):]: value for name, value in scrape(broker).items()
                if name.startswith("penstock_request_errors_total")}

    assert client.produce("t", batch([b"v"]), acks=1)[0] == 0 and client.fetch("t", 0)[0] == 0
    assert errors() == {}
    assert heartbeat(client) == 15, "nothing has made the topic for offsets"
    assert client.produce("none", batch([b"v"]))[0] == 3 and client.fetch("none", 0)[0] == 3
    assert client.fetch("t", 7)[0] == client.fetch("t", 8)[0] == 1
    assert client.create_topic("t")[0] == 36
    seen = errors()
    assert seen == {'{api="Heartbeat",error="COORDINATOR_NOT_AVAILABLE",class="broker"}': 1,
                    '{api="Produce",error="UNKNOWN_TOPIC_OR_PARTITION",class="client"}': 1,
                    '{api="Fetch",error="UNKNOWN_TOPIC_OR_PARTITION",class="client"}': 1,
                    '{api="Fetch",error="OFFSET_OUT_OF_RANGE",class="client"}': 2,
                    '{api="CreateTopics",error="TOPIC_ALREADY_EXISTS",class="client"}': 1}, seen
    # with acks=0 there is no error response; the broker only closes the connection
    client.send_raw(client.frame(0, 3, client.produce_body("none", batch([b"v"]), acks=0)))
    wait_for(lambda: errors()['{api="Produce",error="UNKNOWN_TOPIC_OR_PARTITION",class="client"}'] == 2, "the error")

    def rates():
        now = broker.get("/overview")
        return now["errors_per_s"] and now["broker_errors_per_s"]

    other = broker.client()
    wait_for(lambda: heartbeat(other) == 15 and rates(), "a step of the series", seconds=30)
    series = broker.get("/series?names=errors,broker_errors&minutes=1")["series"]
    assert series["errors"][-1] >= series["broker_errors"][-1] > 0
    broker.stop()


def cold_reads_are_counted():
    broker = Broker("cold", http=True).start()
    client = broker.client()
    assert client.create_topic("t", configs=[("segment.bytes", "1048576")])[0] == 0
    for _ in range(3):
        assert client.produce("t", batch([os.urandom(600_000)]))[0] == 0
    name = 'penstock_log_cold_read_bytes_total{dir="%s"}' % broker.dir
    segment = os.path.join(broker.dir, "t-0", "%020d.log" % 0)
    with locking_pages(segment) as lock:
        lock(600_000)
        assert client.fetch("t", 0)[0] == 0 and scrape(broker)[name] == 0
    broker.restart()  # the records are on disk
    client = broker.client()

    def read_cold():
        with open(segment, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert client.fetch("t", 0)[0] == 0
        return scrape(broker)[name]

    if subprocess.run(["stat", "-f", "-c", "%T", broker.dir], capture_output=True, text=True).stdout.strip() != "tmpfs":
        assert 600_000 < wait_for(read_cold, "pages to leave the memory") < 700_000
    broker.stop()


def a_standalone_broker_is_never_under_replicated():
    broker = Broker("alone", http=True).start()
    assert broker.client().create_topic("t", 3)[0] == 0
    found = scrape(broker)
    assert found['penstock_replicas{role="leader"}'] == 3 and found['penstock_brokers{state="online"}'] == 1
    for name in ("under_replicated_partitions", "under_min_isr_partitions", "at_min_isr_partitions", "reassigning_partitions",
                 "leaderless_partitions", "isr_shrinks_total", "isr_expands_total", "isr_failed_updates_total",
                 "replica_lag_max_records", 'brokers{state="fenced"}'):
        assert found["penstock_" + name] == 0, name
    assert not any(name.startswith("penstock_follower_lag_records") for name in found)
    broker.stop()


def coordinators_report_write_latency():
    broker = Broker("coordinators", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    count = 'penstock_coordinator_write_seconds_count{topic="__consumer_offsets"}'
    assert scrape(broker)[count] == 0
    wait_for(lambda: commit(client, "g", "t", 0, 0), "the coordinator")
    found = wait_for(lambda: [found for found in [scrape(broker)]
                              if found['penstock_coordinator_loading_partitions{topic="__consumer_offsets"}'] == 0], "loading")[0]
    assert found[count] == 1 and found['penstock_coordinator_write_seconds_count{topic="__transaction_state"}'] == 0
    assert found["penstock_compaction_oldest_dirty_seconds"] == 0
    broker.stop()


def closed_connections_are_counted_by_reason():
    broker = Broker("ends", http=True).start()

    def closed():
        return {reason: scrape(broker)['penstock_connections_closed_total{listener="PLAINTEXT",reason="%s"}' % reason]
                for reason in ("client", "idle", "slow", "limit", "refused", "operator", "error")}

    stranger, victim = broker.client(), broker.client()
    stranger.socket.sendall(b"GET / HTTP/1.1\r\n\r\n")
    assert victim.api_versions()
    (one,) = [one for one in broker.get("/connections")["connections"] if one["requests"]]
    assert broker.ask("DELETE", "/connections/%s" % one["id"])[0] == 204
    broker.client().close()
    wait_for(lambda: sum(closed().values()) == 3, "three ends")
    assert {reason for reason, count in closed().items() if count == 1} == {"refused", "operator", "client"}
    broker.stop()
    broker = Broker("idle", ["connections.max.idle.ms=10"], http=True).start()
    idle = broker.client()
    wait_for(lambda: closed()["idle"] == 1, "an idle connection's end")
    idle.close()
    broker.stop()


def waits_for_quotas_are_counted():
    broker = Broker("quotas", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    name = '%s{quota="producer_byte_rate"}'
    waits, seconds = name % "penstock_quota_waits_total", name % "penstock_quota_wait_seconds_total"
    found = scrape(broker)
    assert (found[waits], found[seconds]) == (0, 0)
    op = {"key": "producer_byte_rate", "value": 1000, "remove": False}
    entity = [{"entityType": "client-id", "entityName": None}]
    answer = ask(client, "AlterClientQuotas", 1, {"entries": [{"entity": entity, "ops": [op]}], "validateOnly": 0})
    assert answer["entries"][0]["errorCode"] == 0
    assert client.produce("t", batch([b"x" * 12000]))[0] == 0
    found = scrape(broker)
    assert found[waits] == 1 and 0 < found[seconds] < 60
    assert found['penstock_quota_waits_total{quota="consumer_byte_rate"}'] == 0
    broker.stop()


def the_server_counts_its_own_requests():
    broker = Broker("http", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0 and client.produce("t", batch([b"v" * 1000]))[0] == 0
    assert len(broker.get("/topics/t/records?value=v")) > 1
    assert broker.ask("GET", "/topics/none")[0] == 404 and broker.ask("GET", "/none")[0] == 404
    count = 'penstock_http_request_seconds_count{route="%s",method="%s",code="%s"}'
    found = scrape(broker)
    assert found[count % ("/api/v1/topics/{}/records", "GET", 200)] == 1
    assert found[count % ("/api/v1/topics/{}", "GET", 404)] == 1 and found[count % ("", "", 404)] == 1
    assert found["penstock_http_searches"] == 0 and found["penstock_http_search_read_bytes_total"] > 1000
    assert scrape(broker)[count % ("/metrics", "GET", 200)] == 1, "the first answer has ended"
    broker.stop()


if __name__ == "__main__":
    run(groups_lag_in_records_and_seconds, topics_requests_and_connections_are_counted,
        open_transactions_are_seen, errors_are_counted_by_api_and_class,
        cold_reads_are_counted, a_standalone_broker_is_never_under_replicated, coordinators_report_write_latency,
        closed_connections_are_counted_by_reason, waits_for_quotas_are_counted, the_server_counts_its_own_requests)
