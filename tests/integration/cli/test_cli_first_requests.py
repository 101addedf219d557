"""A new client waits for no retry backoff before it reaches a coordinator or a leader."""
from tests.harness.penstock import Broker, run

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "share.coordinator.state.topic", "transaction.state.log")]
ENDLESS_BACKOFF = ("-X", "retry.backoff.ms=300000", "-X", "retry.backoff.max.ms=300000")
COMMANDS = ("produce out -X transactional.id=loop",
            "groups reset-offsets readers -t out --to-earliest --execute",
            "consume out -G readers -c 1",
            "queues send jobs",
            "queues receive jobs -c 1 --ack reject",
            "queues redrive jobs",
            "offsets out",
            "topics list",
            "status")


def no_command_waits_for_a_backoff() -> None:
    broker.cli("topics", "create", "out")
    broker.cli("queues", "create", "jobs", "--partitions", "1")
    for flags in (), ENDLESS_BACKOFF:  # the first round waits for the coordinators' topics
        for command in COMMANDS:
            broker.cli(*command.split(), *flags, stdin="job\n")


broker = Broker("data", [*SMALL, "group.initial.rebalance.delay.ms=0"]).start()
run(no_command_waits_for_a_backoff)
broker.stop()
