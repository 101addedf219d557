"""Installs the Debian package, and follows the Quick start, production.md and restore.md: python3 -m tests.harness.production_guide ROOT PACKAGE

test_packages.py runs this in a sandbox with its own network and processes, where ROOT is a throwaway copy of the system. So the pages keep their
paths and ports. The bucket is a mock, and shell functions stand in for sudo, apt and systemd.

An application writes from the moment that the page connects one. Before the page's last section, the machine loses all but the saved archive."""
import re, shutil, subprocess, sys
from pathlib import Path

from tests.harness import stores
from tests.harness.manual import blocks
from tests.harness.shown_output import difference

TEST = "tests/harness/production_guide.py"
NEXT_BLOCK = "==== the next block ====\n"
STAND_INS = r"""
cd
chmod 700 .
mkdir -p /etc/cron.d
echo 127.0.0.1 localhost broker.example.com >/etc/hosts
trap '[ $? = 0 ] || tail -n 20 /tmp/service.log rehearsal.log' EXIT
wait_until_ready() { until grep -qs daemon.ready "$1"; do kill -0 $!; sleep 0.05; done; }
unit() { sed -n "s/^$1=//p" /usr/lib/systemd/system/penstock.service; }
sudo() { "$@"; }
apt() { dpkg --force-unsafe-io --install "$2"; systemctl start penstock; }
systemctl() {
    [ "$1" = start ] || { kill $service; wait $service; }
    [ "$1" != stop ] || return 0
    install -d -m "$(unit StateDirectoryMode)" -o "$(unit User)" -g "$(unit User)" "/var/lib/$(unit StateDirectory)"
    rm -f /tmp/service.log
    env -i -C / $(unit Environment) setpriv --reuid "$(unit User)" --regid "$(unit User)" --clear-groups $(unit ExecStart) &>/tmp/service.log &
    service=$!
    wait_until_ready /tmp/service.log
}
"""
# The application has a machine of its own, /tmp/application. It prints each record that the broker has acknowledged.
START_APPLICATION = r"""
cp -r shop /tmp/application
cat >/tmp/application/write.py <<'END'
import itertools, sys
from confluent_kafka import Producer

producer = Producer(dict(line.strip().split("=", 1) for line in open("shop.kcat")), **{"reconnect.backoff.max.ms": 100})
for number in itertools.count():
    producer.produce("sales", "%s-%d" % (sys.argv[1], number),
                     on_delivery=lambda error, record: error or print(record.value().decode(), flush=True))
    producer.flush()
END
wait_for_writes() { local count=$(wc -l <$acknowledged); until [ $(wc -l <$acknowledged) -gt $((count + 20)) ]; do
    kill -0 $application; sleep 0.05; done; }
start_application() {
    acknowledged=/tmp/application/$1
    touch $acknowledged
    env -C /tmp/application python3 write.py $1 2>/tmp/application/log >$acknowledged &
    application=$!
    wait_for_writes
}
start_application old
cp $acknowledged /tmp/application/backed-up
"""
# The new machine gives the user penstock another id.
LOSE_MACHINE = r"""
wait_for_writes
kill -9 $service $application
wait $service $application || true
dpkg --force-unsafe-io --purge penstock
find /var/lib/penstock -mindepth 1 -delete
rm -r /etc/penstock /etc/cron.d/penstock
find . -mindepth 1 -maxdepth 1 ! -name build ! -name penstock-settings.tar.gz -exec rm -r {} +
sed -i 's/^penstock:/another:/' /etc/passwd /etc/group /etc/shadow /etc/gshadow
"""
# The records, the schema, the queue, the application's login and the console's must have survived.
# Cron's command must report a warning as well as a stopped broker.
LAST_CHECKS = r"""
[ "$(penstock consume orders -o beginning -e | wc -l)" = 3 ]
[ "$(stat -c '%a %U:%G' /etc/penstock /etc/penstock/penstock.properties | xargs)" = "2750 root:penstock 640 root:penstock" ]
start_application new
if penstock consume orders -o beginning -e -F /tmp/application/shop.properties; then exit 1; fi
env -C /tmp/application python3 - <<'END'
import base64, http.client, json, re, ssl
from confluent_kafka import Consumer

missing = set(open("backed-up").read().split() + open("new").read().split())
settings = dict(line.strip().split("=", 1) for line in open("shop.kcat"))
consumer = Consumer({**settings, "group.id": "accounting", "auto.offset.reset": "earliest"})
consumer.subscribe(["sales"])
while missing:
    value = consumer.poll().value().decode()
    assert re.fullmatch(r"(old|new)-\d+", value), value  # The group has already read the first sale.
    missing.discard(value)
consumer.close()

login = "admin:" + json.load(open("/etc/penstock/tls/admin.json"))["sasl_plain_password"]
for headers, status in ({}, 401), ({"Authorization": b"Basic " + base64.b64encode(login.encode())}, 200):
    console = http.client.HTTPSConnection("broker.example.com", 9644, context=ssl.create_default_context(cafile="ca.pem"))
    console.request("GET", "/api/v1/topics", headers=headers)
    assert console.getresponse().status == status
END
as_shop() { env -C /tmp/application penstock "$@" -F shop.properties; }
echo 7 | as_shop produce prices -s value=avro -X transactional.id=shop-1
[ "$(as_shop consume prices -o beginning -e -s value=avro | xargs)" = "42 7" ]
as_shop queues send shipping 'parcel 2'
[ "$(as_shop queues receive shipping -c 1)" = "parcel 2" ]
as_cron() { env -i HOME="$HOME" PATH=/usr/bin:/bin sh -c "$(sed -n 's/.* root //p' /etc/cron.d/penstock)"; }
mail=$(as_cron)
[ -z "$mail" ]
mount -o remount,nr_inodes=5000 /var/lib/penstock
mkdir /var/lib/penstock/lost+found
seq -f /var/lib/penstock/lost+found/%g $(($(stat -f -c %d /var/lib/penstock) - 400)) | xargs touch
while mail=$(as_cron); do sleep 0.5; done
penstock cluster status
grep '^warning:.*inodes' <<<"$mail"
kill $application
systemctl stop penstock
if mail=$(as_cron); then exit 1; fi
grep broker.example.com:9093 <<<"$mail"
"""


def steps_of(page):
    """Returns the text of each block of commands, with the block that shows its output or None."""
    found = [block for block in blocks("broker/docs/" + page) if "not run" not in block.notes and block.notes.get("tested by", TEST) == TEST]
    return [(block.text, following if following and "output" in following.notes else None)
            for block, following in zip(found, [*found[1:], None]) if block.language == "sh"]


def as_typed(text, store):
    own = {"s3://backups/penstock": store.url, "https://s3.example.com": store.endpoint, "YOUR_KEY_ID": stores.KEY_ID, "YOUR_SECRET": stores.SECRET}
    text = re.sub("|".join(map(re.escape, own)), lambda example: own[example[0]], text)
    text = text.replace("systemctl restart penstock\n", "systemctl restart penstock\nwait_for_writes\n")
    return re.sub(r"2>(\S+) &\n", r"\g<0>wait_until_ready \1\n", text)


def follow(root, package):
    packages = Path(root, "tmp/home/build/release/packages")
    packages.mkdir(parents=True)
    shutil.copy(package, packages)
    store = stores.S3Mock()
    install, *others = steps_of("operate/production.md")
    steps = [install, *steps_of("start/getting-started.md"), *others, *steps_of("repair/restore.md")]

    def insert_after(words, *added):
        position, = (index + 1 for index, (text, _) in enumerate(steps) if words in text)
        steps[position:position] = added

    insert_after("queues receive", (START_APPLICATION, None))
    insert_after("tar -czf", (LOSE_MACHINE, None), install)
    script = ("echo " + NEXT_BLOCK).join([STAND_INS, *(as_typed(text, store) for text, _ in steps), LAST_CHECKS])
    output = Path(root, "tmp/output")  # A broker that outlives a failed script would keep a pipe open.
    with output.open("w") as out:
        done = subprocess.run(["timeout", "240", "chroot", root, "bash", "-e", "-o", "pipefail", "-c", script], stdout=out, stderr=out, umask=0o022,
                              env={"HOME": "/tmp/home", "PATH": "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"})
    assert done.returncode == 0, output.read_text()
    for (text, shown), printed in zip(steps, output.read_text().split(NEXT_BLOCK)[1:-1], strict=True):
        wrong = shown and difference(shown.text, printed, in_any_order="consume" in text)
        assert not wrong, "%s: %s:\n%s" % (shown.where, wrong, printed)


if __name__ == "__main__":
    follow(*sys.argv[1:])
