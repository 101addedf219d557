"""Requests the ports that containers publish, from outside the containers. tests/integration/packaging/test_published_ports.py checks that
each example of the manual that publishes a port has a test that does so."""
import json

HTTP_PATHS = ("/", "/api/v1/overview", "/api/v1/queues", "/registry/subjects")  # the console, its API, the queues and the schema registry


def request_published_ports(host, login: str = "") -> list[int]:
    """Covers all running containers of a Host that has the command `penstock`, and returns the ports. `login` has that command's flags."""
    containers = json.loads(host.run("docker inspect $(docker ps --quiet)"))
    published = {int(binding["HostPort"]): inner for container in containers
                 for inner, bindings in container["NetworkSettings"]["Ports"].items() for binding in bindings or ()}
    for port, inner in published.items():
        if inner == "9644/tcp":
            for path in HTTP_PATHS:
                host.run("curl --fail-with-body -sS http://localhost:%d%s" % (port, path))
        else:
            host.run("penstock doctor -b localhost:%d %s" % (port, login))  # it also connects to the addresses that the brokers advertise
    return sorted(published)
