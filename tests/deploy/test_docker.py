"""The images, the compose files for one broker and the Dockerfile, in Docker."""
import json

from tests import ROOT
from tests.deploy.host import Host, manual_block, poll
from tests.deploy.published_ports import request_published_ports
from tests.harness.penstock import run

ROUND_TRIP = "echo hello | penstock produce -t trip {0}; penstock consume trip -o beginning -e {0}"


def inspect(name):
    return json.loads(host.run("docker inspect " + name))[0]


def the_manuals_first_path_works():
    assert host.run(manual_block("operate/docker.md", "compose.yaml up")).endswith("hello\n")
    assert request_published_ports(host) == [9092, 9644]
    client = "docker run --rm --network compose_default --entrypoint penstock penstock "
    assert host.run(client + "consume greetings -o beginning -e -b penstock:19092") == "hello\n"


def a_killed_broker_comes_back_with_its_records():
    host.run("kill -KILL %d" % inspect("compose-penstock-1")["State"]["Pid"])
    poll(lambda: inspect("compose-penstock-1")["RestartCount"] == 1 and host.succeeds("penstock cluster ping"), "the restart", 60)
    assert host.run("penstock consume greetings -o beginning -e") == "hello\n"
    host.run("docker compose -f conf/compose/compose.yaml down")


def the_manuals_docker_run_works():
    host.run(manual_block("operate/docker.md", "docker run").replace("--name kafka", "--name penstock --read-only -v penstock:/var/lib/penstock"))
    poll(lambda: host.succeeds("curl -fs http://localhost:9644/api/v1/topics"), "the broker")
    assert request_published_ports(host) == [9092, 9644]
    assert host.run(ROUND_TRIP.format("")) == "hello\n"
    host.run("docker stop penstock")


def without_the_variable_the_refusal_names_it():
    host.run("docker run -d --name closed -p 127.0.0.1:9644:9644 penstock")
    poll(lambda: host.succeeds("curl -fs http://localhost:9644/health/ready"), "the broker")
    response = json.loads(host.run("curl -sS http://localhost:9644/api/v1/overview; docker stop closed >&2"))
    assert response["status"] == 403 and "KAFKA_PENSTOCK_HTTP_ANONYMOUS=true" in response["detail"], response


def the_volume_of_another_user_is_explained():
    error = host.attempt("docker run --rm --user 1000 -v compose_data:/var/lib/penstock penstock").stderr
    assert "belongs to uid 65532, but the broker runs as uid 1000" in error and "delete it" not in error, error
    assert "anonymous=local" in error, error


def an_ordinary_user_starts_the_secured_file_next():
    host.run("cp -r conf /tmp; chown -R 1000:1000 /tmp/conf; cd /tmp\n"
             'HOME=/tmp/conf setpriv --reuid 1000 --regid 1000 --groups docker bash -ec "$(cat)"', manual_block("operate/docker.md", "secured.yaml up"))
    folder = "cd /tmp/conf/compose; "
    assert request_published_ports(host, "-F /tmp/conf/compose/secrets/admin.properties") == [9092]
    assert host.run(folder + ROUND_TRIP.format("-F secrets/admin.properties")) == "hello\n"
    for topic, is_allowed in (("payouts", True), ("trip", False)):
        assert host.succeeds(folder + "cd alice; echo one | penstock produce -F alice.properties -t " + topic) == is_allowed, topic
    assert host.run(folder + "docker compose -f secured.yaml exec penstock ls /etc/kafka/secrets") == "broker.pem\n"
    log = host.run(folder + "docker compose -f secured.yaml logs; docker compose -f secured.yaml down")
    assert "warning:" not in log, log


def the_dockerfile_puts_the_same_broker_on_another_base():
    host.run("tar -chP /lib64/ld-* /lib/ld-* /lib/*/lib{c,dl,m,pthread,rt,z,gcc_s,stdc++}.so.? --ignore-failed-read | docker import - base")
    host.run("docker build --build-arg BASE=base --build-arg PENSTOCK=penstock:controller -t own - < conf/packages/Dockerfile")
    own, shipped = (inspect(name)["Config"] for name in ("own", "penstock:latest"))
    for key in ("User", "ExposedPorts", "Volumes", "WorkingDir", "Entrypoint", "StopSignal"):
        assert own[key] == shipped[key], key
    assert all(variable.startswith("PATH=") for variable in set(own["Env"]) ^ set(shipped["Env"])), own
    host.run("docker run -d --name broker --read-only --user 1234 -p 127.0.0.1:9092:9092 own")
    poll(lambda: host.succeeds("penstock cluster ping"), "the broker")
    assert host.run(ROUND_TRIP.format("")) == "hello\n"
    host.run("docker exec broker /usr/share/penstock/controller/runtime/bin/java -version; docker stop broker")
    assert inspect("broker")["State"]["ExitCode"] == 0


def a_compose_file_for_kafka_needs_only_another_image():
    compose = "docker compose -f %s/tests/deploy/kafka-compose.yaml " % ROOT
    output = host.run(compose + "run --rm setup")
    assert "retention.ms=60000" in output and output.endswith("first\n"), output
    for check in ("nc -z localhost %d", "timeout 60 nc -vz -w 5 localhost %d", "echo > /dev/tcp/localhost/%d"):
        assert [host.succeeds(compose + "exec kafka sh -c '%s'" % (check % port)) for port in (9092, 9091)] == [True, False], check
    refusal = host.attempt(compose + "exec kafka kafka-storage format -t x --add-scram=SCRAM-SHA-256=secret")
    assert refusal.returncode == 2 and "SCRAM_INITIAL_USERS" in refusal.stderr, refusal
    assert "clean=true" in host.run(compose + "stop; " + compose + "logs kafka")


def the_manuals_service_in_place_of_redpanda_works():
    (host.work / "redpanda.yaml").write_text(manual_block("operate/docker.md", "redpanda:"))
    compose = "docker compose -f redpanda.yaml "
    host.run(compose + "up -d --wait")
    assert request_published_ports(host) == [19092]
    host.run("echo hello | penstock produce -t clicks -b localhost:19092")
    assert host.run(compose + "run --rm --entrypoint penstock redpanda consume clicks -o beginning -e -b redpanda:9092") == "hello\n"
    host.run(compose + "down --volumes")


with Host() as host:
    host.start_docker()
    host.install_command()
    host.run("mkdir -p conf/compose; cp {0}/conf/compose/*.yaml conf/compose; ln -s {0}/conf/packages conf".format(ROOT))
    run(the_manuals_first_path_works, a_killed_broker_comes_back_with_its_records, the_manuals_docker_run_works,
        without_the_variable_the_refusal_names_it, the_volume_of_another_user_is_explained, an_ordinary_user_starts_the_secured_file_next,
        the_dockerfile_puts_the_same_broker_on_another_base, a_compose_file_for_kafka_needs_only_another_image,
        the_manuals_service_in_place_of_redpanda_works)
