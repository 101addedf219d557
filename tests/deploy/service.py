"""A machine whose systemd runs the repository's units with the programs of the build directory, so that no package has to be built."""
from pathlib import Path

from tests import ROOT
from tests.deploy.machine import BootedMachine
from tests.harness.penstock import BUILD

PROGRAMS, JARS = Path(BUILD).resolve(), Path(ROOT, "build/controller").resolve()  # the host must share both
UNITS = "/etc/systemd/system/"
INSTALLED_UNIT = Path(ROOT, "conf/penstock.service").read_text().replace("\nRestartSec=2s\n", "\nRestartSec=100ms\n")  # as by `make install`


class ServiceMachine(BootedMachine):
    def __init__(self, host, number, root):
        super().__init__(host, number, root, host.work / "files")
        host.run(f"[ ! -d files ] || exit 0; mkdir -p files/bin files/share/penstock; cp {PROGRAMS}/penstock{{,d}} files/bin; "
                 f"[ ! -d {JARS} ] || cp -rL {JARS} files/share/penstock/controller; chmod -R a+rX files")

    def write(self, path, text):
        self.run(f"mkdir -p {Path(path).parent}; cat > {path}", text)

    def install_unit(self, text):
        self.write(UNITS + "penstock.service", text.replace("@PREFIX@", "/packages").replace("@SYSCONFDIR@", "/etc"))
        self.run("systemctl daemon-reload")

    def install(self, settings=""):
        self.run("systemd-sysusers -; ln -s /packages/bin/penstock /usr/bin", Path(ROOT, "conf/penstock.sysusers").read_text())
        self.write("/etc/penstock/penstock.properties", settings + "\n")
        self.write(UNITS + "penstock-pause.service", Path(ROOT, "conf/penstock-pause.service").read_text())
        self.write(UNITS + "penstock.service.d/controller.conf", Path(ROOT, "conf/controller/controller.conf").read_text())
        self.install_unit(INSTALLED_UNIT)
        return self

    def kill_broker(self):
        self.run('pid=$(systemctl show penstock --value --property MainPID); [ "$pid" != 0 ]; kill -KILL "$pid"')
