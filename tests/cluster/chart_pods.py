"""Runs the pods that the Helm chart renders, without Kubernetes. A folder stands for each pod's root, and a loopback address for its Service."""
import re
import subprocess
from pathlib import Path

from tests.cluster.combined import START_SECONDS
from tests.harness.penstock import BUILD, Broker


class Pod(Broker):
    patience = START_SECONDS

    def __init__(self, release: str, index: int, owner: dict, secrets: dict[str, dict[str, str]]) -> None:
        super().__init__("%s-%d" % (release, index))
        (self.container,) = owner["spec"]["template"]["spec"]["containers"]
        self.address = "127.0.0.1%d" % index
        self.environment = {"PATH": self.environment["PATH"], "PENSTOCK_DEFAULT_LOG_DIRS": self.dir + "/var/lib/penstock",
                            "PENSTOCK_DEFAULT_PENSTOCK_HTTP_LISTENER": self.localized("http://:9644")}
        Path(self.dir, "var/lib/penstock").mkdir(parents=True, exist_ok=True)
        fields = {"metadata.namespace": "shop", "metadata.name": "kafka-%d" % index}
        for source in self.container.get("envFrom", []):
            self.environment |= secrets[source["secretRef"]["name"]]
        for each in self.container["env"]:
            self.environment[each["name"]] = self.localized(each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]])

    def localized(self, text: str) -> str:
        text = re.sub(r"\$\((\w+)\)", lambda found: self.environment[found[1]], text)
        text = re.sub(r"/(etc|run|var/lib)/penstock", lambda found: self.dir + found[0], text)
        return re.sub(r"kafka-(\d)\.shop\.svc\.cluster\.local", r"127.0.0.1\1", text).replace("://:", "://%s:" % self.address)

    def mount(self, path: str, source: dict) -> None:
        folder = Path(self.localized(path))
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in source["data"].items():
            (folder / name).write_text(self.localized(text))

    def command(self, port: int = 0) -> list[str]:
        program, *words = self.container.get("command", ["penstockd", "--environment"]) + self.container["args"]
        return [BUILD + "/" + program, *map(self.localized, words), *(word for setting in self.settings for word in ("--set", setting))]

    def admin(self, words: str, stdin: str = "", check: bool = True) -> subprocess.CompletedProcess:
        return subprocess.run([BUILD + "/penstock", *words.split(), "-b", self.address + ":9092"], input=stdin,
                              stdout=subprocess.PIPE, text=True, check=check)


def stop(pods: list[Pod]) -> None:
    for pod in pods:
        pod.process.terminate()
    assert not any(pod.process.wait(START_SECONDS) for pod in pods)
