"""Installs the Debian package, and follows the Quick start and then production.md: python3 -m tests.harness.production_guide ROOT PACKAGE

test_packages.py runs this in a sandbox with its own network and processes, where ROOT is a throwaway copy of the system. So the pages keep their
paths and ports. The bucket is a mock, and shell functions stand in for sudo, apt and systemd."""
import re, shutil, subprocess, sys
from pathlib import Path

from tests.harness import stores
from tests.harness.manual import blocks
from tests.harness.shown_output import difference

NEXT_BLOCK = "==== the next block ====\n"
STAND_INS = r"""
cd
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
# The Quick start's records must have survived, and cron's command must report a warning as well as a stopped broker.
LAST_CHECKS = r"""
[ "$(penstock consume orders -o beginning -e | wc -l)" = 3 ]
tar -tf penstock-settings.tar.gz penstock/tls/ca-key.pem penstock/penstock.properties
as_cron() { env -i HOME="$HOME" PATH=/usr/bin:/bin sh -c "$(sed -n 's/.* root //p' /etc/cron.d/penstock)"; }
mail=$(as_cron)
[ -z "$mail" ]
mount -o remount,nr_inodes=5000 /var/lib/penstock
mkdir /var/lib/penstock/lost+found
seq -f /var/lib/penstock/lost+found/%g $(($(stat -f -c %d /var/lib/penstock) - 400)) | xargs touch
while mail=$(as_cron); do sleep 0.5; done
penstock cluster status
grep '^warning:.*inodes' <<<"$mail"
systemctl stop penstock
if mail=$(as_cron); then exit 1; fi
grep broker.example.com:9093 <<<"$mail"
"""


def steps_of(page):
    """Returns each block of commands, with the block that shows its output or None."""
    found = [block for block in blocks("broker/docs/" + page) if "not run" not in block.notes]
    return [(block, following if following and "output" in following.notes else None)
            for block, following in zip(found, [*found[1:], None]) if block.language == "sh"]


def as_typed(text, store):
    own = {"s3://backups/penstock": store.url, "https://s3.example.com": store.endpoint, "YOUR_KEY_ID": stores.KEY_ID, "YOUR_SECRET": stores.SECRET}
    text = re.sub("|".join(map(re.escape, own)), lambda example: own[example[0]], text)
    return re.sub(r"2>(\S+) &\n", r"\g<0>wait_until_ready \1\n", text)


def follow(root, package):
    packages = Path(root, "tmp/home/build/release/packages")
    packages.mkdir(parents=True)
    shutil.copy(package, packages)
    store = stores.S3Mock()
    install, *others = steps_of("production.md")
    steps = [install, *steps_of("getting-started.md"), *others]
    script = ("echo " + NEXT_BLOCK).join([STAND_INS, *(as_typed(block.text, store) for block, _ in steps), LAST_CHECKS])
    output = Path(root, "tmp/output")  # A broker that outlives a failed script would keep a pipe open.
    with output.open("w") as out:
        done = subprocess.run(["timeout", "240", "chroot", root, "bash", "-e", "-o", "pipefail", "-c", script], stdout=out, stderr=out, umask=0o022,
                              env={"HOME": "/tmp/home", "PATH": "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"})
    assert done.returncode == 0, output.read_text()
    for (block, shown), printed in zip(steps, output.read_text().split(NEXT_BLOCK)[1:-1], strict=True):
        wrong = shown and difference(shown.text, printed, in_any_order="consume" in block.text)
        assert not wrong, "%s: %s:\n%s" % (shown.where, wrong, printed)


if __name__ == "__main__":
    follow(*sys.argv[1:])
