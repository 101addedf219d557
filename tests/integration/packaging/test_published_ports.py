"""The manual's `docker run` commands and compose files publish ports that work and that are safe. This test needs no container engine.

A request through a published port does not come from the broker's own machine. Here a proxy's header has the same effect."""
import glob, http.client, os, re
from typing import NamedTuple

from tests import ROOT
from tests.deploy.published_ports import HTTP_PATHS
from tests.harness.manual import blocks, pages, read
from tests.harness.penstock import TMP, Broker, run


class Example(NamedTuple):
    where: str
    ports: list[str]  # as [ADDRESS:]OUTER:INNER
    variables: dict[str, str]
    tester: str | None


class Container(Broker):
    """Of the variables, only those for HTTP apply, because the others name fixed ports and other containers."""

    def __init__(self, variables):
        root = os.path.join(TMP, "image")
        os.makedirs(root, exist_ok=True)
        super().__init__(http=True, environment={"PENSTOCK_IMAGE_ROOT": root, **{name: value for name, value in variables.items() if "_HTTP_" in name}})

    def command(self, port=0):
        return super().command(port) + ["--environment"]

    def request_from_outside(self, method, path, headers=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.logged_port(" http.listening "), timeout=60)
        connection.request(method, path, headers={"Host": "localhost:9644", "X-Forwarded-For": "192.0.2.1", **(headers or {})})
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")


def compose_example(where, text, tester):
    text = re.sub(r"(?m)#.*$", "", text)
    ports = [port for listed in re.findall(r"ports:(.*\n(?: *- .*\n)*)", text) for port in re.findall(r"\d[\d.:]*", listed)]
    return Example(where, ports, dict(re.findall(r'(KAFKA_\w+)(?:: |=)"?([^"\n]*)', text)), tester)


def all_examples():
    found = [block for page in (*pages(), "conf/packages/README.md") for block in blocks(page)]
    for block in found:
        for line in re.findall(r"\b(?:docker|podman) run .*", block.text.replace("\\\n", " ")):
            yield Example(block.where, re.findall(r" (?:-p|--publish)[ =](\S+)", line), dict(re.findall(r" (?:-e|--env) (\w+)=(\S*)", line)),
                          block.notes.get("tested by"))
        if block.language == "yaml" and "services:" in block.text:
            yield compose_example(block.where, block.text, block.notes.get("tested by"))
    for path in glob.glob("conf/compose/*.yaml", root_dir=ROOT):
        testers = [block.notes.get("tested by") for block in found if os.path.basename(path) + " up" in block.text]
        yield compose_example(path, read(path), testers[0] if testers else None)


def a_test_with_an_engine_requests_each_examples_ports():
    for example in EXAMPLES:
        assert example.tester and "request_published_ports(" in read(example.tester), example


def a_port_without_a_login_is_published_only_to_this_machine():
    for example in EXAMPLES:
        needs_login = re.fullmatch("SASL_SSL://[^,]*", example.variables.get("KAFKA_ADVERTISED_LISTENERS", ""))
        assert needs_login or all(port.startswith("127.0.0.1:") for port in example.ports), example


def the_console_the_queues_and_the_registry_answer():
    for example in EXAMPLES:
        if any(port.endswith(":9644") for port in example.ports):
            container = Container(example.variables).start()
            for path in HTTP_PATHS:
                status, body = container.request_from_outside("GET", path)
                assert status == 200, (example.where, path, body)
            container.stop()


def in_an_image_the_refusals_name_variables():
    anonymous = {"KAFKA_PENSTOCK_HTTP_ANONYMOUS": "true"}
    for variables, headers, expected, remedy in (
            ({}, {}, 403, "KAFKA_PENSTOCK_HTTP_ANONYMOUS=true"),
            (anonymous, {"Host": "kafka.example.com:9644"}, 421, "add it to the variable KAFKA_PENSTOCK_HTTP_HOSTS"),
            (anonymous, {"Origin": "https://example.com"}, 403, "add that origin to the variable KAFKA_PENSTOCK_HTTP_HOSTS")):
        container = Container(variables).start()
        status, body = container.request_from_outside("POST", "/api/v1/topics", headers)
        assert status == expected and remedy in body and "penstock.http" not in body, body
        container.stop()


EXAMPLES = [example for example in all_examples() if example.ports]
assert {example.where.split(":")[0] for example in EXAMPLES} >= {"broker/docs/operate/docker.md", "conf/compose/compose.yaml", "conf/compose/cluster.yaml"}
run(the_console_the_queues_and_the_registry_answer, in_an_image_the_refusals_name_variables,
    a_port_without_a_login_is_published_only_to_this_machine, a_test_with_an_engine_requests_each_examples_ports)
