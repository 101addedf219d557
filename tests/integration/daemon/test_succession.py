#!/usr/bin/env -S PYTHONPATH=. python3
"""A machine does not take the place of another with its node id. A script is the quorum's leader; the scenario test_members.py has a real one."""
import contextlib
import os
import re
import socket
import socketserver
import struct
import threading

from tests.harness.batches import batch
from tests.harness.idle_controllers import IdleNode
from tests.harness.messages import encode, uuid_text
from tests.harness.penstock import run, wait_for

OTHER, LEADER = uuid_text(b"o" * 16), uuid_text(b"l" * 16)
API_VERSIONS, DESCRIBE_QUORUM, DESCRIBE_CLUSTER = 18, 55, 60
CONTROL, VOTERS_KEY = 0x20, struct.pack(">hh", 0, 6)
ASKED_ENOUGH = 3  # a node that asks this often has decided to wait


class Responder(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(OSError):
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size, "big"))
                response = request[4:8] + self.server.respond(*struct.unpack(">hh", request[:4]))
                self.wfile.write(struct.pack(">i", len(response)) + response)
                if request[4:8] == b"PENS":  # this query waits for the end of the connection
                    self.request.shutdown(socket.SHUT_WR)


class Controller(socketserver.ThreadingTCPServer):
    """Node 2. `voter` and `observer` are directory ids of node 1, which have last fetched `silent_ms` ago."""
    daemon_threads = True

    def __init__(self, voter: str | None = None, silent_ms: int = 60000) -> None:
        super().__init__(("127.0.0.1", 0), Responder)
        self.port, self.voter, self.observer, self.silent_ms = self.server_address[1], voter, None, silent_ms
        self.leads, self.leader_port, self.cluster, self.asked = True, self.port, "test", 0
        self.fetched_ms = None  # of node 1, in place of silent_ms
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def respond(self, key: int, version: int) -> bytes:
        if key == API_VERSIONS:
            keys = [{"apiKey": each, "minVersion": 0, "maxVersion": 2} for each in (DESCRIBE_QUORUM, DESCRIBE_CLUSTER)]
            return encode("ApiVersionsResponse", version, {"apiKeys": keys})
        if key == DESCRIBE_CLUSTER:
            leader = {"brokerId": 2, "host": "127.0.0.1", "port": self.leader_port}
            return b"\0" + encode("DescribeClusterResponse", version, {"clusterId": self.cluster, "controllerId": 2, "brokers": [leader]})
        self.asked += 1
        now_ms = 10 ** 9 + 500 * self.asked

        def replicas(node: int, directory: str | None, silent_ms: int) -> list[dict]:
            fetched_ms = self.fetched_ms if node == 1 and self.fetched_ms else now_ms - silent_ms
            return [{"replicaId": node, "replicaDirectoryId": directory, "lastFetchTimestamp": fetched_ms}] if directory else []
        quorum = {"errorCode": 0 if self.leads else 6, "leaderId": 2, "observers": replicas(1, self.observer, self.silent_ms),
                  "currentVoters": replicas(2, LEADER, 0) + replicas(1, self.voter, self.silent_ms)}
        return b"\0" + encode("DescribeQuorumResponse", version, {"topics": [{"topicName": "__cluster_metadata", "partitions": [quorum]}]})

    def keeps_out(self, node: IdleNode) -> None:
        asked = self.asked
        wait_for(lambda: self.asked >= asked + ASKED_ENOUGH or node.has_logged("controller.started"), "more questions", node.patience)
        assert node.is_alive() and not node.has_logged("controller.started"), node.text()


def identity(node: IdleNode) -> str:
    return re.search(r"directory\.id=(\S+)", (node.home / "meta.properties").read_text())[1]


def may_join(node: IdleNode) -> bool:
    return "auto.join.enable=true" in (node.home / "controller.properties").read_text()


def append_voters(node: IdleNode, directory: str | None) -> None:
    """Writes to the log, as the controller does when it fetches a change of the voters."""
    voters = [{"voterId": node_id, "voterDirectoryId": each} for node_id, each in ((1, directory), (2, LEADER)) if each]
    node.offset = getattr(node, "offset", -1) + 1
    records = bytearray(batch([encode("VotersRecord", 0, {"voters": voters})], keys=[VOTERS_KEY], attributes=CONTROL, base_offset=node.offset))
    records[12:16] = struct.pack(">i", 1)  # the epoch
    with open(node.home / "__cluster_metadata-0" / ("0" * 20 + ".log"), "ab") as log:
        log.write(records)


def joined_node(name: str, leader: Controller) -> IdleNode:
    node = IdleNode(name, leader.port).launch()
    node.wait_for_starts(1)
    assert may_join(node)
    leader.voter = identity(node)
    append_voters(node, leader.voter)
    wait_for((node.home / "__cluster_metadata-0/was-voter").exists, "the node to see that it votes", node.patience)
    return node


def with_broker(node: IdleNode) -> IdleNode:
    node.settings += ["process.roles=broker,controller", "listeners=PLAINTEXT://127.0.0.1:0," + node.listener]
    return node


def a_replaced_machine_waits_until_the_replacement_is_undone() -> None:
    listed, leader = Controller(), Controller(OTHER)  # the successor is down, and the node's options do not list the leader
    node = joined_node("replaced", listed)
    node.kill()
    brokers_file = node.home.parent / "meta.properties"
    listed.leads, listed.leader_port = False, leader.port
    with_broker(node).launch().wait_for_event(" controller.replaced ")
    leader.leads = False
    leader.keeps_out(node)
    assert not brokers_file.exists(), "the broker has started"
    leader.observer, leader.silent_ms, leader.voter, leader.leads = OTHER, 0, None, True  # a successor is about to add itself
    leader.keeps_out(node)
    leader.observer = None
    node.wait_for_starts(1)
    wait_for(brokers_file.exists, "the broker to start", node.patience)
    assert may_join(node)
    node.kill()


def without_a_leader_a_voter_starts_but_cannot_join() -> None:
    leader = Controller()
    node = joined_node("leaderless", leader)
    node.kill()
    leader.leads = False
    with_broker(node).launch().wait_for_starts(1)
    assert not may_join(node)
    append_voters(node, OTHER)
    node.process.wait(node.patience)
    assert node.has_logged("controller.replaced"), node.text()
    node.launch().wait_for_event(" controller.replaced ")
    leader.keeps_out(node)
    node.kill()


def a_machine_that_was_only_cut_off_ends_its_controller() -> None:
    leader = Controller()
    node = joined_node("cut-off", leader)
    leader.voter = OTHER
    append_voters(node, OTHER)
    node.wait_for_event(" controller.killed ").wait_for_event(" controller.replaced ")
    assert len(node.logged_lines(" controller.started ")) == 1
    node.stop()


def a_voter_that_was_only_removed_joins_again() -> None:
    leader = Controller()
    node = joined_node("removed", leader)
    node.kill()
    leader.cluster, leader.voter = "another", OTHER  # the voters of another cluster do not count
    node.launch().wait_for_starts(1)
    assert not may_join(node)
    leader.cluster, leader.voter = "test", None
    append_voters(node, None)
    node.wait_for_starts(2)
    assert may_join(node)
    node.kill()


def a_removed_voter_joins_only_when_a_leader_says_that_its_place_is_free() -> None:
    """Its log ends between its removal and the addition of its successor."""
    leader = Controller()
    node = joined_node("between", leader)
    node.kill()
    append_voters(node, None)
    leader.leads, leader.voter = False, None
    node.launch().wait_for_starts(1)
    assert not may_join(node)
    leader.leads = True
    node.wait_for_starts(2)
    assert may_join(node)
    node.kill()


def a_log_that_has_lost_its_end_does_not_make_a_successor_the_old_machine() -> None:
    leader = Controller(OTHER)
    node = IdleNode("shortened", leader.port).launch()
    node.wait_for_starts(1)
    folder = node.home / "__cluster_metadata-0"
    segment = folder / ("0" * 20 + ".log")
    append_voters(node, OTHER)
    size = segment.stat().st_size
    append_voters(node, identity(node))
    wait_for((folder / "was-voter").exists, "the node to see that it votes", node.patience)
    wait_for(lambda: (folder / "log-end").read_text().startswith("%020d " % 2), "the node to note the log's end", node.patience)
    node.kill()
    os.truncate(segment, size)
    leader.leads = False
    node.launch()
    wait_for(lambda: node.has_logged("controller.set_aside") or node.has_logged("controller.replaced"), "a decision", node.patience)
    assert not node.has_logged("controller.replaced"), node.text()
    node.kill()


def an_empty_disk_joins_although_the_leaders_clock_was_set_back() -> None:
    leader = Controller(OTHER)
    leader.fetched_ms = 2 * 10 ** 9
    node = IdleNode("clock", leader.port).launch()
    node.wait_for_starts(1)
    node.kill()


def an_empty_disk_replaces_only_a_voter_that_is_gone() -> None:
    leader = Controller(OTHER, silent_ms=0)
    node = IdleNode("empty", leader.port).launch().wait_for_event("another machine with this node.id")
    leader.silent_ms = 60000  # that machine may only be restarting
    leader.keeps_out(node)
    node.kill()
    node.launch().wait_for_starts(1)
    append_voters(node, OTHER)  # the successor is interrupted while it catches up
    node.kill()
    node.launch().wait_for_starts(1)
    assert may_join(node)
    node.kill()


run(a_replaced_machine_waits_until_the_replacement_is_undone, without_a_leader_a_voter_starts_but_cannot_join,
    a_machine_that_was_only_cut_off_ends_its_controller, a_voter_that_was_only_removed_joins_again, an_empty_disk_replaces_only_a_voter_that_is_gone,
    a_removed_voter_joins_only_when_a_leader_says_that_its_place_is_free, a_log_that_has_lost_its_end_does_not_make_a_successor_the_old_machine,
    an_empty_disk_joins_although_the_leaders_clock_was_set_back)
