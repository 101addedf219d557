"""The known faults of the broker, which the histories avoid. Remove an entry when its fault is fixed."""

# `run --include NAME` stops avoiding one of these, and then finds it.
EXCLUSIONS: dict[str, str] = {}

# No step leads to these. Each needs a new kind of step, or a decision on what the manual should promise.
NOT_GENERATED = [
    "A dead letter that is too large for its topic stops the partition.",
]
