"""An agent may write a secret after the boot. So a file that cannot be read ends the broker with 1, after which the service starts it again."""
import os
import signal
import subprocess
from pathlib import Path

from tests.harness.penstock import TMP, Broker, run

LATE = Path(TMP, "late")
LOGIN = ["listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-512"]


def status_of(*settings: str, flags: tuple = (), **variables: str) -> int:
    done = subprocess.run(Broker("missing", settings).command() + list(flags), env=os.environ | variables, capture_output=True, text=True, timeout=60)
    assert "error: " in done.stderr, done
    return done.returncode


def every_missing_file_lets_the_service_try_again() -> None:
    for settings in (["broker.rack=${file:%s:rack}" % LATE], ["broker.rack=${dir:%s:rack}" % LATE], ["broker.rack=${dir:%s:late}" % TMP],
                     [*LOGIN, "penstock.jaas.file=%s" % LATE], [*LOGIN, "penstock.scram.users.dir=%s" % LATE],
                     ["listeners=SSL://127.0.0.1:0", "ssl.keystore.location=%s" % LATE], ["penstock.apply.file=%s" % LATE],
                     ["penstock.mirror.source=%s" % LATE]):
        assert (status_of(*settings), status_of(*settings, flags=("--check-config",))) == (1, 2), settings
    assert status_of(flags=("-c", str(LATE))) == 1
    assert status_of(flags=("--environment",), KAFKA_SSL_KEY_PASSWORD_FILE=str(LATE)) == 1


def a_mistake_still_keeps_the_service_down() -> None:
    Path(TMP, "present").write_text("rack=a\n")
    for settings in (["num.partitions=many"], ["broker.rack=${file:%s/present:zone}" % TMP], [*LOGIN, "penstock.jaas.file=%s/present" % TMP],
                     ["super.users=admin", "penstock.scram.users.dir=%s" % LATE]):
        assert status_of(*settings) == 2, settings


def a_reload_without_the_file_is_refused() -> None:
    secret = Path(TMP, "secret")
    secret.write_text("rack=a\n")
    broker = Broker("reloaded", ["broker.rack=${file:%s:rack}" % secret]).start()
    secret.unlink()
    broker.process.send_signal(signal.SIGHUP)
    broker.wait_for_event(" daemon.reload.refused ").stop()


run(every_missing_file_lets_the_service_try_again, a_mistake_still_keeps_the_service_down, a_reload_without_the_file_is_refused)
