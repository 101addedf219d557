#!/usr/bin/env -S PYTHONPATH=. python3
"""conf/Dockerfile, in Docker. The host reaches no registry, so the base image is a Debian that already has the packages of conf/deps.sh."""
import json, subprocess
from pathlib import Path

from tests import ROOT
from tests.deploy.host import Host, debian_root, manual_block, poll
from tests.harness.penstock import run

URL = "git://127.0.0.1/penstock.git"
BUILD = "docker build --network none --build-arg CFLAGS=-O0 "


def publish_windows_checkout() -> None:
    """Serves a repository whose files have CRLF line ends and no modes, so that one compilation covers both cases."""
    for name in subprocess.check_output(["git", "ls-files", ":!tests"], cwd=ROOT, text=True).splitlines():
        content, copy = Path(ROOT, name).read_bytes(), host.work / "penstock.git" / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(content if b"\0" in content else content.replace(b"\n", b"\r\n"))
    host.run("cd penstock.git; git init; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test")
    host.start("git", "exec git daemon --listen=127.0.0.1 --export-all --base-path=$PWD")
    poll(lambda: host.succeeds("git ls-remote " + URL), "the git server")


def check_broker() -> None:
    poll(lambda: host.succeeds("docker exec kafka penstock cluster ping"), "the broker")
    assert host.run(manual_block("operate/docker.md", "docker exec")) == "hello\n"


def settings_of(image: str) -> list:
    config = json.loads(host.run("docker inspect " + image))[0]["Config"]
    return [config.get(key) for key in ("User", "Env", "ExposedPorts", "Volumes", "WorkingDir", "Entrypoint", "Cmd", "StopSignal")]


def the_manuals_command_builds_from_a_checkout() -> None:
    shipped = settings_of("penstock")
    host.run("docker rmi penstock; cd penstock.git\n" + manual_block("operate/docker.md", "docker build").replace("docker build ", BUILD), seconds=3000)
    assert settings_of("penstock") == shipped
    host.run(manual_block("operate/docker.md", "docker run"))
    check_broker()
    host.run("docker rm -f kafka")


def the_shell_image_builds_from_a_git_url() -> None:
    host.run(BUILD + "-t own --target shell -f conf/Dockerfile " + URL, seconds=3000)
    host.run("docker run -d --name kafka --user 1234 own")
    check_broker()
    assert "arrivals" in host.run("docker exec kafka sh -c 'kafka-topics --bootstrap-server localhost:9092 --list'")
    assert settings_of("own") == settings_of("penstock:shell")


with Host() as host:
    packages = subprocess.check_output([ROOT + "/conf/deps.sh", "--print-images"], text=True).split()
    host.start_docker()
    host.run("tar -c -C %s . | docker import -c 'ENV PATH=/usr/sbin:/usr/bin' - debian:13-slim" % debian_root("compiler", packages), seconds=900)
    publish_windows_checkout()
    run(the_manuals_command_builds_from_a_checkout, the_shell_image_builds_from_a_git_url)
