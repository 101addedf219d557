"""Nodes whose controller is a process that does nothing, for tests of the daemon around it."""
import os
from pathlib import Path

from tests.harness.penstock import TMP, Broker, reserve_port, wait_for, write_executable

HOME = Path(TMP, "idle-controller")


class IdleNode(Broker):
    """Node 1 of a quorum of two. Its settings follow those of a controller without a broker."""
    patience = 120

    def __init__(self, name: str, other_port: int, *settings: str) -> None:
        if not HOME.exists():
            os.makedirs(HOME / "runtime/bin")
            os.makedirs(HOME / "libs")
            (HOME / "libs/kafka_2.13-4.4.0.jar").touch()
            write_executable(HOME / "runtime/bin/java", "#!/bin/sh\nexec sleep 600\n")
        self.holder = reserve_port()
        self.controller_port = self.holder.getsockname()[1]
        self.listener = "CONTROLLER://127.0.0.1:%d" % self.controller_port
        super().__init__(name, [
            "process.roles=controller", "node.id=1", "penstock.cluster.id=test", "listeners=" + self.listener, "penstock.http.listener=",
            "controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d" % (self.controller_port, other_port), "penstock.controller.dir=%s" % HOME,
            *settings])
        self.home = Path(self.dir, "controller")

    def wait_for_starts(self, count: int) -> None:
        wait_for(lambda: len(self.logged_lines(" controller.started ")) >= count, "%d starts in %s" % (count, self.log), self.patience)
