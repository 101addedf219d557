"""Draws the history of one installation from a seed: the operator's steps, and the accidents between them."""
import random
from typing import NamedTuple

STEPS = 9
TOPICS = ("orders", "payments", "table", "events", "events", "invoices", "mail")
CHOICES = {"after": ("stop", "kill"), "topic": TOPICS, "operator": ("starts", "examines"), "consumers": ("survive", "fail")}
ACCIDENTS = {"kill": (), "power_cut": ("consumers",), "lost_folder": ("topic", "after", "operator"), "changed_byte": ("topic", "after", "operator"),
             "full_disk": ()}


class Step(NamedTuple):
    name: str
    arguments: dict[str, str | int]

    def __str__(self) -> str:
        return " ".join([self.name, *("%s=%s" % pair for pair in self.arguments.items())])


def possible(done: list[str], may_promote: bool) -> dict[str, int]:
    """Returns the weights of the steps that can follow. The previous release gets no accident that destroys data, because no fix reaches it."""
    weights = {"upgrade": 6, "back_up": 8, "secure": 2, "kill": 1, "full_disk": 1}
    if "upgrade" in done:
        weights |= {"power_cut": 3, "lost_folder": 3, "changed_byte": 2, "clean_up_groups": 2}
        if "back_up" in done:
            weights |= {"delete_and_undelete": 2, "restore": 2}
        weights |= {"examine_directory": 1, "promote": 20 * may_promote}
    if "promote" in done:
        weights |= {"add_node": 6, "replace_node": 6, "secure": 0, "restore": 0, "examine_directory": 0}
    return {name: weight for name, weight in weights.items()
            if weight and not (name in done and name in ("upgrade", "back_up", "secure", "promote", "add_node", "replace_node"))}


def draw(seed: int) -> list[Step]:
    """A cluster needs three JVMs, so only one life in four becomes one, and late."""
    chance, steps = random.Random(seed), []
    becomes_cluster = chance.random() < 0.25
    while len(steps) < STEPS:
        done = [step.name for step in steps]
        weights = possible(done, becomes_cluster and len(steps) >= STEPS - 4)
        (name,) = ["upgrade"] if len(steps) == 2 and "upgrade" not in done else chance.choices(list(weights), list(weights.values()))
        arguments = {"node": chance.choice((1, 2, 3)) if "promote" in done else 1} if name in (*ACCIDENTS, "replace_node") else {}
        for argument in ACCIDENTS.get(name, ("after",) if name == "upgrade" else ()):
            arguments[argument] = chance.choice(CHOICES[argument])
        steps.append(Step(name, arguments))
    return with_move(steps, seed)


def with_move(steps: list[Step], seed: int) -> list[Step]:
    """Two lives in three move to a new installation, after the upgrade and as a single node. A generator of its own leaves the other steps as they are."""
    chance, names = random.Random("mirror %d" % seed), [step.name for step in steps]
    if chance.random() < 1 / 3:
        return steps
    place = chance.randint(names.index("upgrade") + 1, names.index("promote") if "promote" in names else len(names) - 1)
    move = Step("move", {"first": chance.choice(("consumers", "producers")), "copy": chance.choice(("runs", "killed"))})
    return [*steps[:place], move, *steps[place:]]
