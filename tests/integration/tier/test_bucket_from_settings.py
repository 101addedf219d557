"""restore, bucket and undelete take their bucket from the broker's settings file, which means what it means to the broker."""
import os
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import run
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker
from tests.harness.stores import SECRET, S3Mock, clean_environment

store = S3Mock()
broker = BackedUpBroker("old", [*store.settings(), *KEEP_ROUNDS], environment=clean_environment()).start()
for topic in "orders", "gone":
    create(broker.client(), topic)
    assert broker.client().produce(topic, batch([b"one"]))[0] == 0
broker.stop()


def private_file(name: str, *lines: str) -> str:
    path = Path(broker.dir + "." + name)
    path.write_text("".join(line + "\n" for line in lines))
    path.chmod(0o600)
    return str(path)


# Spaces, a colon, a continued line and a provider's reference are all forms that the broker reads.
SECRETS = private_file("secrets", "key=" + SECRET)
FILE = private_file("properties", *(line for line in store.settings() if "tier.url" not in line and "secret" not in line),
                    "penstock.tier.url : \\", "    " + store.url, "penstock.tier.secret.access.key=${file:%s:key}" % SECRETS)


def each_command_takes_the_bucket_and_its_keys_from_the_file():
    assert not broker.offline("bucket", "verify", "-c", FILE, "orders").stderr
    broker.offline("bucket", "describe", "--config", FILE, store.url)
    broker.lose_disk()
    broker.offline("restore", "-c", FILE, broker.dir)
    broker.start().cli("topics", "delete", "gone")
    broker.offline("undelete", "-b", "127.0.0.1:%d" % broker.port, "-c", FILE, "gone")
    assert len(broker.batches("gone")) == len(broker.batches("orders")) == 1
    broker.stop()


def a_bucket_that_is_given_twice_and_differently_is_refused():
    store.requests.clear()
    target = broker.dir + ".unused"
    assert "penstock.tier.url" in broker.offline("restore", "-c", FILE, "file://" + target, target, code=2).stderr
    assert "penstock.tier.url" in broker.offline("bucket", "erase", "-c", FILE, store.url + "2", "gone", code=2).stderr
    assert "penstock.tier.endpoint" in broker.offline("bucket", "verify", "-c", FILE, "--endpoint", store.endpoint + "/other", code=2).stderr
    assert not store.requests and not os.path.exists(target)


def a_file_without_a_bucket_or_with_a_mistake_is_refused():
    assert "does not set penstock.tier.url" in broker.offline("bucket", "verify", "-c", private_file("empty"), code=2).stderr
    wrong = private_file("wrong", *store.settings(), "penstock.tier.request.timeout.ms=soon")
    assert wrong + ":5: " in broker.offline("bucket", "verify", "-c", wrong, code=1).stderr
    assert FILE + ".absent" in broker.offline("bucket", "verify", "-c", FILE + ".absent", code=1).stderr


def only_the_settings_of_the_store_are_read():
    """The machine is lost, and with it the other files and variables that the settings name."""
    lost = private_file("lost", *store.settings(), "ssl.key.password=${file:%s.absent:password}" % SECRETS, "no.such.setting=1")
    assert not broker.offline("bucket", "verify", "-c", lost).stderr


run(only_the_settings_of_the_store_are_read, each_command_takes_the_bucket_and_its_keys_from_the_file,
    a_bucket_that_is_given_twice_and_differently_is_refused, a_file_without_a_bucket_or_with_a_mistake_is_refused)
