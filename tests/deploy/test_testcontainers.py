"""The Kafka modules of Testcontainers for Java, Python, Go and Node.js start the image with a shell."""
import os, subprocess, sys
from pathlib import Path

from tests.deploy.host import Host, cached
from tests.harness.penstock import run

SOURCES = Path(__file__).resolve().with_name("testcontainers")


def installed(name, files, script):
    """Returns the folder in which the script has run on copies of the files. It runs on the machine, which has a network."""
    def install(folder):
        folder.mkdir()
        for file in files:
            (folder / file).write_text((SOURCES / file).read_text())
        subprocess.run(["sh", "-ec", script], cwd=folder, env=dict(os.environ, PYTHON=sys.executable), check=True)

    return cached("testcontainers-" + name, [script, *((SOURCES / file).read_text() for file in files)], install)


def check_broker_of(command):
    arguments = host.command("timeout 300 " + command)
    with subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=host.environment) as starter:
        address = starter.stdout.readline().strip()
        assert address, "no broker from " + command
        assert host.run("echo hello | penstock produce -t t -b {0}; penstock consume t -o beginning -e -b {0}".format(address)) == "hello\n"
        log = host.run("docker logs $(docker ps --quiet) 2>&1")
        assert "not found" not in log and "denied" not in log, log
        starter.communicate("\n")
    assert starter.returncode == 0, command


def python_starts_it_with_and_without_kraft():
    folder = installed("python", ["start.py"], "$PYTHON -m venv venv; venv/bin/pip install -q --no-compile --target . testcontainers==4.16.0 packaging")
    check_broker_of("python3 %s/start.py penstock:testcontainers" % folder)
    check_broker_of("python3 %s/start.py penstock-shell:8.0.0 kraft" % folder)


def java_starts_it_as_apaches_and_as_confluents_image():
    folder = installed("java", ["pom.xml", "Start.java"], """
        mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=.
        javac --release 17 -cp './*' Start.java""")
    for original in ("apache/kafka", "confluentinc/cp-kafka"):
        check_broker_of("java -XX:TieredStopAtLevel=1 -cp '{0}:{0}/*' Start penstock:shell {1}".format(folder, original))


def go_starts_it():
    folder = installed("go", ["go.mod", "go.sum", "main.go"], "CGO_ENABLED=0 GOTOOLCHAIN=local go build -o start")
    check_broker_of("%s/start penstock:shell" % folder)


def node_starts_it_with_and_without_kraft():
    folder = installed("node", ["start.js"], """
        micromamba create -q -y -p "$PWD/node" -c conda-forge 'nodejs>=26'
        PATH=$PWD/node/bin:$PATH npm install --prefix . --ignore-scripts --no-audit --no-fund @testcontainers/kafka@12.2.0""")
    versioned = host.run("docker images --format '{{.Tag}}' penstock | grep -x '[0-9.]*-shell'").strip()
    for image in ("penstock:" + versioned, "penstock-shell:8.0.0"):
        check_broker_of("{0}/node/bin/node {0}/start.js {1}".format(folder, image))


with Host() as host:
    # The first two variables keep Testcontainers from pulling images of its own.
    host.environment.update(TESTCONTAINERS_RYUK_DISABLED="true", TESTCONTAINERS_CHECKS_DISABLE="true", TESTCONTAINERS_HOST_OVERRIDE="localhost")
    host.start_docker()
    host.install_command()
    host.run("docker tag penstock:testcontainers penstock-shell:8.0.0")
    run(python_starts_it_with_and_without_kraft, java_starts_it_as_apaches_and_as_confluents_image, go_starts_it, node_starts_it_with_and_without_kraft)
