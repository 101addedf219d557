"""Runs many histories side by side on one broker. Each has its own names and connections, and they share the restarts."""
from concurrent.futures import ThreadPoolExecutor

from tests.harness.client import Closed
from tests.histories.kafka import groups, producing, reading, shares, streams, topics
from tests.histories.kafka.servers import HOUR_MS
from tests.histories.kafka.session import Session

STEPS = {step.__name__: step for module in (groups, producing, reading, shares, streams, topics) for step in module.STEPS}
RESTARTS = ["kill", "stop", "kill"]  # the restarts of every history are a slice of these


class Run:
    def __init__(self, server, steps, expected):
        self.session, self.steps, self.expected = Session(server), steps, expected
        self.results, self.is_over = [], False
        restarts = [arguments["how"] for name, arguments in steps if name == "restart"]
        self.first_round = RESTARTS.index(restarts[0]) if restarts else 0

    def advance(self):
        """Performs the steps up to the next restart. A step that cannot be completed ends the history."""
        session = self.session
        try:
            for name, arguments in self.steps[len(self.results):]:
                if name == "restart":
                    self.results.append(None)
                    return self.prepare_restart(arguments["how"])
                if self.expected is not None:
                    session.expected = self.expected[len(self.results)] or {}
                self.results.append(session.normalize(STEPS[name](session, **arguments)))
        except (AssertionError, Closed, TimeoutError) as error:
            self.results.append({"failure": session.normalize(repr(error))})
        self.finish()

    def prepare_restart(self, how):
        """When Kafka stops, the release of acquired records races with the end of its share coordinator."""
        if how == "stop":
            for member in list(self.session.share_sessions):
                shares.share_close(self.session, member)

    def finish(self):
        session, self.is_over = self.session, True
        session.disconnect()
        session.ask("DeleteTopics", 5, timeoutMs=HOUR_MS, topicNames=[session.prefix + topic for topic in session.partition_counts])
        session.disconnect()


def run_histories(server, histories, expected=None):
    """Returns the results of each history's steps. `expected` has the other broker's results, if there are any."""
    if expected is None:
        runs = [Run(server, steps, None) for steps in histories]
    else:
        runs = [Run(server, steps[:len(results)], results) for steps, results in zip(histories, expected)]
    with ThreadPoolExecutor(server.threads) as pool:
        for number, how in enumerate([*RESTARTS, None]):
            active = [run for run in runs if run.first_round <= number and not run.is_over]
            list(pool.map(Run.advance, active))
            if not all(run.is_over for run in active):
                server.restart_by(how)
            for run in active:
                run.session.disconnect()
    return [run.results for run in runs]
