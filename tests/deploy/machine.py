"""A machine that boots systemd inside a test host. The host needs cgroup_v2=True, and a bridge named `machines`."""
import shlex

from tests import ROOT
from tests.deploy.host import poll


class BootedMachine:
    """Machine `number` is named kafka-N. Its files start as those of the folder `root`, and it sees the folder `packages` as /packages."""

    def __init__(self, host, number, root, packages):
        self.host, self.number, self.name, self.root, self.packages = host, number, "kafka-%d" % number, root, packages

    def inside(self, script):
        return 'nsenter --all --target "$(pgrep -x -P "$(cat %s.pid)" systemd)" bash -ec %s' % (self.name, shlex.quote(script))

    def run(self, script, stdin="", seconds=300):
        return self.host.run(self.inside(script), stdin, seconds)

    def wait_until(self, script):
        poll(lambda: self.host.succeeds(self.inside(script)), "%s on %s" % (script, self.name), 900)

    def boot(self):
        self.process = self.host.start(self.name, "%s/tests/deploy/machine.sh %d %s %s" % (ROOT, self.number, self.root, self.packages))
        self.wait_until("systemctl is-active multi-user.target")
        self.host.start(self.name + "-journal", self.inside("journalctl --follow --unit penstock"))
        return self

    def crash(self):
        self.host.run('kill -KILL "$(pgrep -x -P "$(cat %s.pid)" systemd)"' % self.name)
        self.process.wait()
