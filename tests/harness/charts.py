"""Copies of the Helm chart, and the part of Kubernetes' API that its lookups read."""
import json, shutil, subprocess, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests import ROOT
from tests.harness.releases import RELEASES

CHART = Path(ROOT, "conf/helm/penstock")
FIRST_COMMIT = RELEASES["0.4.0"]
ONLINE = ("--dry-run=server", "--disable-openapi-validation", "--take-ownership")
UPGRADE = (*ONLINE, "--is-upgrade")
KINDS = {"v1": ["ConfigMap", "PersistentVolumeClaim", "Secret", "Service"], "apps/v1": ["StatefulSet"],
         "networking.k8s.io/v1": ["NetworkPolicy"], "policy/v1": ["PodDisruptionBudget"], "cert-manager.io/v1": ["Certificate", "Issuer"]}


def has_first_chart() -> bool:
    """A shallow clone and a source archive lack it."""
    return subprocess.run(["git", "cat-file", "-e", FIRST_COMMIT], cwd=ROOT, capture_output=True).returncode == 0


def first_chart(folder: Path) -> Path:
    """Unpacks the chart of release 0.4.0, which gave the release's name to the objects of a dependency too."""
    return chart_at(FIRST_COMMIT, folder)


def chart_at(commit: str, folder: Path) -> Path:
    folder.mkdir()
    archive = subprocess.check_output(["git", "archive", commit, "conf/helm", "conf/prometheus"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return folder / "conf/helm/penstock"


def parent_of(chart: Path, folder: Path) -> Path:
    shutil.copytree(chart, folder / "charts/penstock")
    (folder / "Chart.yaml").write_text('{apiVersion: v2, name: app, version: 1.0.0, dependencies: [{name: penstock, version: "*"}]}')
    return folder


class ApiHandler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        found = self.server.pages().get(self.path.split("?")[0])
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(found or {"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}).encode())

    def log_message(self, *_: object) -> None:
        pass


class ApiMock(ThreadingHTTPServer):
    """Serves `objects` in the namespace "shop"."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ApiHandler)
        self.objects: list[dict] = []
        self.url = "http://127.0.0.1:%d" % self.server_port
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def install(self, objects: dict[tuple[str, str], dict], is_rolled_out: bool = True) -> None:
        """Serves them as the objects of the release "kafka"."""
        self.objects = list(objects.values())
        for each in self.objects:
            each["metadata"].setdefault("annotations", {})["meta.helm.sh/release-name"] = "kafka"
            if each["kind"] == "StatefulSet":
                replicas = each["spec"]["replicas"]
                each["metadata"]["generation"] = 1
                each["status"] = {"observedGeneration": 1, "readyReplicas": replicas, "updatedReplicas": replicas if is_rolled_out else 1}

    def pages(self) -> dict[str, dict]:
        groups = [{"name": name.split("/")[0], "versions": [{"groupVersion": name, "version": "v1"}]} for name in KINDS if "/" in name]
        pages = {"/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"}, "/api": {"versions": ["v1"]}, "/apis": {"groups": groups}}
        for version, kinds in KINDS.items():
            base = "/api/v1" if version == "v1" else "/apis/" + version
            pages[base] = {"groupVersion": version, "resources": [{"name": kind.lower() + "s", "kind": kind, "namespaced": True} for kind in kinds]}
            for kind in kinds:
                path, items = "%s/namespaces/shop/%ss" % (base, kind.lower()), [each for each in self.objects if each["kind"] == kind]
                pages[path] = {"apiVersion": version, "kind": kind + "List", "items": items}
                pages |= {path + "/" + each["metadata"]["name"]: each for each in items}
        return pages


def parse_objects(text: str) -> dict[tuple[str, str], dict]:
    """Returns the objects by their kind and name. Only the system's Python has PyYAML."""
    to_json = "import json, sys, yaml; print(json.dumps(list(yaml.load_all(sys.stdin, yaml.CSafeLoader))))"
    objects = json.loads(subprocess.check_output(["/usr/bin/python3", "-c", to_json], input=text, text=True))
    return {(each["kind"], each["metadata"]["name"]): each for each in objects if each}
