"""Schemas for the chaos run. Two clients register new schemas, each at the next broker.

No id may stand for two schemas, and in the end every broker must have every schema that got an id. The load is off with --apache."""
import http.client
import json
import time
from collections.abc import Callable

from tests.cluster.testbed import Testbed
from tests.cluster.workers import Fault, Worker
from tests.harness.schemas import Schemas, avro_record

AVOID_SECONDS = 5


class Registrar(Worker):
    def __init__(self, load: "Load", index: int) -> None:
        super().__init__(load.bed.cluster, "registrar-%d" % index, 0.25)
        self.load, self.index = load, index
        self.due: dict[int, float] = {}  # a broker that has failed gets its next turn later

    def turn(self) -> None:
        node_id = min(self.load.bed.daemons, key=lambda one: self.due.get(one, 0))
        text = avro_record("R", client=self.index, number=self.successes)
        try:
            error, found = Schemas(self.load.bed.daemons[node_id], timeout=3).offer("chaos-%d" % (self.successes // 100), text)
        except (OSError, AssertionError, http.client.HTTPException, json.JSONDecodeError) as problem:  # a kill can cut off the headers
            error, found = 503, repr(problem)
        self.due[node_id] = time.monotonic() + (AVOID_SECONDS if error else 0)
        if error == 0:
            if self.load.given.setdefault(found["id"], text) != text:
                raise Fault("broker %d has given the schema id %d again" % (node_id, found["id"]))
            self.successes += 1
        elif str(error).startswith(("5", "429")):
            self.problem = found[:200]
        else:
            raise Fault("broker %d has refused a schema with %d: %s" % (node_id, error, found))


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed = bed
        bed.serves_http = True
        self.given: dict[int, str] = {}

    def set_up(self) -> list[Worker]:
        if self.bed.cluster.apache:
            return []
        self.bed.wait(lambda: Schemas(self.bed.daemons[1]).register("first", '"int"'), "the topic _schemas")
        return [Registrar(self, index) for index in range(2)]

    def check_ids(self) -> list[str]:
        problems = []
        for node_id, daemon in self.bed.daemons.items():
            stored = {one["id"]: one["schema"] for one in Schemas(daemon).get("/schemas")}
            if wrong := [number for number, text in self.given.items() if stored.get(number) != text]:
                problems.append("broker %d has lost or changed the schemas %s" % (node_id, wrong[:10]))
            if len(set(stored.values())) != len(stored):
                problems.append("broker %d has one schema under two ids" % node_id)
        return problems

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_ids] if self.given else []

    def summary(self) -> dict[str, int]:
        return {"schemas registered": len(self.given)}
