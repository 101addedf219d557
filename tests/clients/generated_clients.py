"""The suites `generated-*`: clients that are generated from openapi.json send and receive jobs."""
import json, os, shutil, sys
from pathlib import Path
from typing import Any

from tests import ROOT
from tests.clients.install import CACHE, HERE, copied, installed, need_node
from tests.harness.openapi import Description

OPENAPI = os.path.join(ROOT, "broker/services/admin/rest/openapi.json")
SOURCES = os.path.join(HERE, "generated")


def run_against_a_broker(suite: Any, *program: str) -> None:
    broker = suite.broker("broker", ["penstock.http.listener=http://127.0.0.1:0", "offsets.topic.num.partitions=1",
                                     "share.coordinator.state.topic.num.partitions=1"]).start()
    suite.test("it sends and receives jobs", suite.run, [*program, "http://127.0.0.1:%d/api/v1" % broker.http_port])
    broker.stop()


def generated_typescript(suite: Any) -> None:
    def generate() -> None:
        suite.run(["node_modules/.bin/openapi-typescript", OPENAPI, "-o", "api.d.mts"])
        # openapi-typescript needs the library of TypeScript 5, so TypeScript 7 is installed beside it.
        suite.run(["node_modules/typescript-7/bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", "jobs.mts"])

    need_node()
    folder = os.path.join(CACHE, "generated")
    os.makedirs(folder, exist_ok=True)
    copied("generated", "package.json", "package-lock.json")
    installed("generated", ["generated/package-lock.json"], [
        (["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--fetch-retries", "1"], folder)])
    os.symlink(os.path.join(folder, "node_modules"), os.path.join(suite.scratch, "node_modules"))
    shutil.copy(os.path.join(SOURCES, "jobs.mts"), suite.scratch)
    if suite.test("the program has the generated types", generate):
        run_against_a_broker(suite, "node", "jobs.mjs")


def generated_python(suite: Any) -> None:
    def generate() -> None:
        suite.run([venv + "/bin/openapi-python-client", "generate", "--path", OPENAPI, "--meta", "none", "--output-path", "penstock_api"])
        modules = {path.stem.replace("_", "") for path in Path(suite.scratch, "penstock_api/api").glob("*/*.py")}
        operations = {one["operationId"].lower() for _, _, one, _ in Description(json.loads(Path(OPENAPI).read_text())).operations()}
        assert operations <= modules, operations - modules

    venv = os.path.join(CACHE, "generated-python", "venv")
    installed("generated-python", ["generated/requirements.txt"], [
        ([sys.executable, "-m", "venv", "--clear", venv], None),
        ([venv + "/bin/pip", "install", "--retries", "1", "--only-binary", ":all:", "--no-deps", "-r", os.path.join(SOURCES, "requirements.txt")], None)])
    shutil.copy(os.path.join(SOURCES, "jobs.py"), suite.scratch)
    if suite.test("the client has every operation", generate):
        run_against_a_broker(suite, venv + "/bin/python", "jobs.py")
