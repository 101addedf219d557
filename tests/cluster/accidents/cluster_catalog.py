"""What can happen to three combined nodes on one bad day, and how the seed combines it."""
import dataclasses
import random

from tests.cluster.testbed import BROKERS

Nodes = tuple[int, ...]
WORDS = {"leaves": ("stop", "kill"), "room": ("free", "delete", "late"), "segment": ("missing", "empty", "damaged"),
         "place": ("first", "middle"), "topic": ("small", "table"), "operator": ("waits", "forces")}

# The run without --seconds has all of these, and --ci has those of IN_CI.
NAMED = {
    "outage": "power=123",
    "outage_without_a_node": "away=3 leaves=kill power=12",
    "outage_in_an_election": "leader=2 power=123",
    "stale_replica": "away=3 power=12 order=312",
    "empty_after_outage": "power=123 empty=1 order=123",
    "forced_election": "power=123 late=3 operator=forces",
    "forced_stale_replica": "away=3 power=12 late=2 operator=forces",
    "lost_segment": "kill=1 spoiled=1 segment=missing place=first",
    "hole_after_outage": "power=123 spoiled=2 segment=empty place=middle",
    "damaged_batch": "spoiled=3 segment=damaged",
    "old_disk_after_outage": "power=23 old=1",
    "all_full": "full=123 room=delete",
    "full_at_start": "full=12 room=late power=12",
    "stalled_disk": "stall=2",
    "two_disks_lost": "power=123 empty=12",
}
IN_CI = ("outage_in_an_election", "stale_replica", "empty_after_outage", "forced_stale_replica", "lost_segment", "all_full")


@dataclasses.dataclass(frozen=True)
class Accident:
    """The fields are in the order of events."""

    away: Nodes = ()  # it goes down first, and the other two go on without it
    leaves: str = "stop"
    full: Nodes = ()
    room: str = "free"  # the operator frees space, or deletes a topic, or frees space only after the nodes have been started again
    stall: Nodes = ()
    leader: Nodes = ()  # it takes over the busiest topic just before the next two
    power: Nodes = ()  # they lose power at the same moment
    kill: Nodes = ()  # they crash at that moment, and lose nothing
    empty: Nodes = ()  # they get a new disk
    old: Nodes = ()  # they get a backup from before the accident
    spoiled: Nodes = ()  # a closed segment of each partition of `topic` is missing, empty or damaged
    segment: str = "missing"
    place: str = "first"
    topic: str = "small"
    order: Nodes = BROKERS  # of the starts
    late: Nodes = ()  # it stays away until the operator has dealt with the other two
    operator: str = "waits"  # for the late node, or forces an election if partitions have no leader without it

    def __str__(self) -> str:
        changed = {field.name: getattr(self, field.name) for field in dataclasses.fields(self) if getattr(self, field.name) != field.default}
        return " ".join("%s=%s" % (name, "".join(map(str, value))) for name, value in changed.items())

    @classmethod
    def parse(cls, text: str) -> "Accident":
        """Takes a name of NAMED, or the form that str() gives."""
        values = {}
        for word in NAMED.get(text, text).split():
            name, _, value = word.partition("=")
            if value in WORDS.get(name, ()):
                values[name] = value
            elif name in cls.__annotations__ and name not in WORDS and value and set(value) <= set("123"):
                values[name] = tuple(map(int, value))
            else:
                raise ValueError("%r is not part of an accident" % word)
        if sorted(values.get("order", BROKERS)) != list(BROKERS):
            raise ValueError("the order has to name each node once")
        return cls(**values)

    def down(self) -> set[int]:
        """The nodes that have to be started again."""
        return {*self.away, *self.power, *self.kill, *self.empty, *self.old, *self.spoiled, *self.late}

    def new_voters(self) -> set[int]:
        """The nodes that lose their controller's log."""
        return {*self.empty, *self.old}

    def can_lose_records(self, is_durable: bool) -> bool:
        """An acknowledged record is on two nodes. A forced election does without the late one."""
        if not is_durable:
            return len({*self.power, *self.empty, *self.old}) > 1
        return len({*self.empty, *self.old, *(self.late if self.operator == "forces" else ())}) > 1

    def spares_disks(self) -> bool:
        return not (self.empty or self.old or self.spoiled)

    def only_stops_nodes(self) -> bool:
        return self.spares_disks() and not (self.full or self.stall)

    def hits_one_node(self) -> bool:
        return len({*self.down(), *self.full, *self.stall}) == 1

    def kinds(self) -> list[str]:
        """The parts of the accident without the node ids, for the summary."""
        counted = ["%s*%d" % (name, len(getattr(self, name))) for name in ("full", "power", "kill", "empty", "old") if getattr(self, name)]
        return counted + [name for name in ("away", "stall", "leader", "late") if getattr(self, name)] + [self.segment + "_segment"] * len(self.spoiled)


def draw(chance: random.Random) -> Accident:
    """At least one disk keeps its data, and with it the metadata."""
    def some(*weights: int, among: Nodes = BROKERS) -> Nodes:
        """weights: of no node, of one node, and so on."""
        count = chance.choices(range(len(weights)), weights)[0]
        return tuple(sorted(chance.sample(among, min(count, len(among)))))

    def without(*nodes: int) -> Nodes:
        return tuple(node for node in BROKERS if node not in nodes)

    def words(*names: str) -> dict[str, str]:
        return {name: chance.choice(WORDS[name]) for name in names}

    away, power, empty = some(6, 4), some(2, 2, 3, 5), some(14, 5, 1)
    old = some(8, 2, among=without(*empty)) if len(empty) < 2 else ()
    accident = Accident(away=away, full=some(15, 2, 1, 2), stall=some(9, 1, among=without(*away)), power=power,
                        kill=some(6, 2, 1, among=without(*away, *power)), empty=empty, old=old, spoiled=some(7, 3, among=without(*empty, *old)),
                        order=tuple(chance.sample(BROKERS, len(BROKERS))))
    late = some(5, 5, among=tuple(sorted(accident.down())))
    details = words(*["leaves"] * len(away), *["room"] * bool(accident.full), *["operator"] * len(late),
                    *["segment", "place", "topic"] * len(accident.spoiled))
    leader = some(7, 3, among=without(*away)) if power and not (accident.full or accident.stall) else ()
    return dataclasses.replace(accident, late=late, leader=leader, **details) if accident.kinds() else draw(chance)
