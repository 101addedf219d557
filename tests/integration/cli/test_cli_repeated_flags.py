"""No command keeps only the last of two values."""
import json, os, subprocess

from tests.harness.penstock import TMP, Broker, run
from tests.integration.cli.pipelines import content, fill, penstock

broker = Broker("repeated", ["super.users=User:ANONYMOUS",
                             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]).start()
ADDRESS = os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
TOOL = " --bootstrap-server " + ADDRESS


def a_second_value_is_refused() -> None:
    fill("a", 2, 2)
    fill("b", 2, 2)
    before = penstock("export"), penstock("offsets a")
    for line in ("acls deny ann read topic a -G g1 -G g2", "configs set -t a --topic=b retention.ms=10d", "records delete a -p 0 -p1 -o all",
                 "offsets a -p 0 -p 1", "quotas set --user ann --user bob producer_byte_rate=1000", "produce -t a -t b", "produce a -z gzip -z lz4",
                 "topics create c -c retention.ms=1d -c retention.ms=9d", "topics create c -p 1 -p 2",
                 "consume a -e -G g1 -G g2", "dump -o 1 -o 2 x",
                 "-b localhost:%d topics list -b %s" % (broker.port, ADDRESS)):
        penstock(line, status=2, says="is given more than once")
    for line in ("topics --create --topic c --topic d", "topics --delete --topic a --topic b", "console-consumer --topic a --topic b --timeout-ms 1",
                 "console-consumer --include a --whitelist b --timeout-ms 1", "configs --alter --topic a --topic b --add-config retention.ms=1"):
        penstock("kafka-" + line + TOOL, status=1, says="is given more than once")
    for flags in "-o 0 -o 1", "-o 0:1 -o 1:", "-o :1 -o :end", "-o 0:1 -o e@now", "-s key=s -s key=raw", "-s value=s -s raw":
        penstock("consume a -e " + flags, status=2, says="more than one")
    penstock("produce a -s value=avro -s value=raw", status=2, says="more than one format")
    assert (penstock("export"), penstock("offsets a")) == before


def lists_add_up_and_a_value_may_be_confirmed() -> None:
    penstock("topics create -t sum -t other -p 2 --partitions 2 -c retention.ms=1d -c segment.ms=1h -X retries=5 -X linger.ms=1 -F /dev/null -F <(:)")
    penstock("produce sum -p 0 -H a=1 -H b=2", b"x\n")
    penstock("produce sum -p 1", b"y\n")
    assert sorted(penstock("consume sum -p 0 -p 1 -o 0: -o :1 -s auto -s key=raw -s value=auto -f '%h;'").split(b";")) == [b"", b"", b"a=1,b=2"]
    assert sorted(content("sum", "-p -1 -o beginning").split()) == [b"x", b"y"]
    for flags in "-p -1 -p 0", "-p 0 -p -1":
        penstock("consume sum -e " + flags, status=2, says="either that or a list")


def every_host_is_denied() -> None:
    penstock("acls deny eve read topic payroll --host 127.0.0.1 -H 192.0.2.7,192.0.2.8")
    assert sorted(json.loads(line)["host"] for line in penstock("acls list eve -J").splitlines()) == ["127.0.0.1", "192.0.2.7", "192.0.2.8"]
    penstock("acls delete eve --host 192.0.2.7 --host 192.0.2.8")
    assert json.loads(penstock("acls list eve -J"))["host"] == "127.0.0.1"


def every_host_is_in_the_certificate() -> None:
    penstock("certs tls -q --host one.invalid --host two.invalid")
    text = subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", os.path.join(TMP, "tls/broker.pem")], text=True)
    assert "DNS:one.invalid" in text and "DNS:two.invalid" in text


run(a_second_value_is_refused, lists_add_up_and_a_value_may_be_confirmed, every_host_is_denied, every_host_is_in_the_certificate)
broker.stop()
