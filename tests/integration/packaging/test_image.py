"""The image's defaults, in a chroot that is read-only and unprivileged. tests/deploy runs the images in Docker."""
import os, shlex, shutil, socket, subprocess, sys

from tests.harness import chroot
from tests.harness.certificates import make_self_signed
from tests.harness.images import Image, make
from tests.harness.kerberos import Kdc, has_kdc, jaas
from tests.harness.penstock import BUILD, TMP, left_out, run
from tests.harness.stores import KEY_ID, SECRET, S3Mock


def the_daemon_serves_in_the_image():
    image = Image("latest")
    assert set(image.config["ExposedPorts"]) == {"9092/tcp", "9644/tcp"}, image.config
    out = image.run("""
$run %s 2>&1 &
until $run penstock cluster ping >/dev/null 2>&1; do kill -0 $!; sleep 0.05; done
echo hello | $run penstock produce -t greetings
$run penstock consume -t greetings -o beginning -e
$run penstock topics describe greetings
kill $!
wait $!
""" % " ".join(image.config["Entrypoint"]), KAFKA_NUM_PARTITIONS="3")
    assert "hello\n" in out and "clean=true" in out, out
    assert "greetings  3 partitions" in out, out


def the_image_has_the_licences_of_what_it_bundles():
    with open(Image("latest").folder + "/usr/share/doc/penstock/THIRD-PARTY-LICENSES", encoding="utf-8") as f:
        text = f.read()
    libraries = ["openssl", "libdeflate", "libyaml", "expat", "curl", "ca-certificates"] if os.path.exists("/etc/debian_version") else []
    for name in ("preact", "Protocol Buffers", *libraries):
        assert "======== %s " % name in text, name


def a_mounted_file_overrides_the_values_of_the_image():
    image = Image("latest")
    with open(image.folder + "/etc/server.properties", "w") as f:
        f.write("listeners=SASL_PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=SASL_PLAINTEXT://localhost:9092\n"
                "sasl.enabled.mechanisms=SCRAM-SHA-256\nlog.dirs=/var/lib/penstock/mine\n")
    out = image.run("""
log=$ROOT/var/lib/penstock/out
$run %s -c /etc/server.properties >$log 2>&1 &
until grep -q daemon.ready $log; do kill -0 $! || { cat $log; exit 1; }; sleep 0.05; done
kill $!
wait $!
cat $log
ls $ROOT/var/lib/penstock/mine
""" % " ".join(image.config["Entrypoint"]))
    assert "SASL_PLAINTEXT" in out and "meta.properties" in out, out


START = """
log=$ROOT/var/lib/penstock/out
start() {
    $run penstockd --environment "$@" >$log 2>&1 &
    until grep -q daemon.ready $log; do kill -0 $! || { cat $log; exit 1; }; sleep 0.05; done
}
stop() { kill $!; wait $!; cat $log; }
"""


def round_trip(options):
    return "echo hello | $run penstock produce -t t %s\n$run penstock consume -t t -o beginning -e %s\n" % (options, options)


def any_user_keeps_data_on_the_volumes_of_other_images():
    image = Image("latest")
    for user, volume, data in (("1000:1000", None, "/var/lib/penstock"), ("1000650000:0", "/var/lib/kafka/data", "/var/lib/kafka/data"),
                               ("1001:0", "/bitnami", "/bitnami/kafka/data")):
        out = image.run(START + "start\nstop\nls $ROOT" + data, [volume] if volume else [], user)
        assert "meta.properties" in out and "not on a volume" not in out and "is not used" not in out, out
    assert "is not used" not in image.run(START + "start\nstop", ["/kafka"], KAFKA_LOG_DIRS="/kafka/logs")
    out = image.run("$run penstockd --environment --check-config 2>&1 || echo status $?", ["/kafka"])
    assert "the volume at /kafka is not used" in out and "status 2" in out, out
    out = image.run("mount -o remount,bind,ro $ROOT/kafka\n$run penstockd --environment --check-config 2>&1", ["/kafka"])
    assert "the data directory is" in out and "is not used" not in out, out
    out = image.run("$run penstockd --environment --check-config 2>&1", KAFKA_LOG_DIRS="/var/lib/kafka/data")
    assert "/var/lib/kafka/data is not on a volume" in out, out


def any_user_keeps_an_existing_volume_and_closes_it_to_others():
    """1.0.0 has left its files readable for all. The volume has the image's owner, or root and Kubernetes' fsGroup."""
    image = Image("latest")
    for user, owner, mode in ("65532:65532", "65532:65532", "777"), ("1000:1000", "65532:65532", "777"), ("1000650000:0", "0:0", "2775"):
        out = image.run(START + """
data=$ROOT/var/lib/penstock
readable() { setpriv --reuid 4242 --regid 4242 --clear-groups grep -rlas --exclude=out private-record . || true; }
chown %s $data
chmod %s $data
start
echo private-record | $run penstock produce -t t
stop >/dev/null
chmod -R o+rX $data
cd $data
[ -n "$(readable)" ]
: >$log
start
$run penstock consume -t t -o beginning -e
echo "others read: $(readable)."
stop
""" % (owner, mode), user=user)
        assert out.startswith("private-record\nothers read: .\n") and "ERROR" not in out, (user, out)


def listeners_follow_the_advertised_ones():
    image = Image("latest")
    out = image.run(START + "start\n" + round_trip("-b localhost:29092") + "$run penstock cluster ping -b localhost:9092\nstop",
                    KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:29092")
    assert "hello\n" in out, out
    out = image.run(START + "start\n" + round_trip("-b localhost:29092") + "stop", KAFKA_LISTENERS="PLAINTEXT://:29092")
    assert "hello\n" in out, out
    out = image.run(START + "start\nstop", KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:29092",
                    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:SASL_PLAINTEXT", KAFKA_SASL_ENABLED_MECHANISMS="SCRAM-SHA-512")
    assert out.count("daemon.ready") == 1 and ":29092 protocol=SASL_PLAINTEXT" in out, out


def only_other_containers_are_told_the_host_name():
    """A connection to a local address also comes from that address."""
    image, script = Image("latest"), START + """
ip link add inner up type veth peer name outer
ip address add 10.9.0.2/24 dev inner
ip route add default via 10.9.0.1
start
for client in 10.9.0.3 10.9.0.1 10.8.0.1; do
    ip address add $client/32 dev lo
    $run penstock kafka-cluster list-endpoints -b $client:9092 | awk 'NR == 2 { print $2 }'
done
"""
    out = image.run(script, KAFKA_CFG_LISTENERS="PLAINTEXT://:9092")
    assert out.split() == [socket.gethostname(), "localhost", "localhost"], out
    out = image.run(script, KAFKA_LISTENERS="PLAINTEXT://:9092", KAFKA_PROCESS_ROLES="broker,controller")
    assert out.split() == ["localhost"] * 3, "the clients of a proxy container need localhost: " + out
    out = image.run(script, KAFKA_ADVERTISED_HOST_NAME="kafka")
    assert out.split() == ["kafka", "localhost", "localhost"], out
    if not os.path.exists("/proc/net/ipv6_route"):
        left_out("this kernel has no IPv6")
        return
    for ipv4, ipv6 in ("10.9.0.", "fd09::"), ("10.8.0.", "fd08::"), ("/24", "/64 nodad"), ("/32", "/128 nodad"), ("$client:", "[$client]:"):
        script = script.replace(ipv4, ipv6)
    out = image.run(script, KAFKA_CFG_LISTENERS="PLAINTEXT://:9092")
    assert out.split() == [socket.gethostname(), "localhost", "localhost"], out


def start_scripts_find_their_commands():
    if not (shutil.which("busybox") and shutil.which("nc.openbsd")):
        left_out("no image with a shell")
        return
    image = Image("shell")
    out = image.run("""$run env -C {0} sh -ec '
/entrypoint.sh /run.sh &
cub kafka-ready -b :9092 1 60
echo 9092 | xargs nc -z localhost
env nc -z localhost 9092
flock $(TMPDIR=. mktemp -t lock-XXXX) true
ls relative /var/lib/penstock/relative'
$run env -C {0} sh -c './opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server :9092'
""".format(image.config["WorkingDir"]), KAFKA_LOG_DIRS="relative")
    assert "Cluster ID: " in out and "meta.properties" in out, out


def only_a_container_names_localhost_as_the_consoles_address():
    image = Image("latest")
    out = image.run(START + "start\nstop")
    assert " console.ready address=http://localhost:9644/\n" in out, out
    out = image.run('run="env -i PATH=/usr/bin $(command -v chroot) $ROOT"' + START +
                    "start --set penstock.http.listener=http://:9644 --set log.dirs=/var/lib/penstock\nstop")
    assert " console.ready address=http://%s:9644/\n" % socket.gethostname() in out, out


def a_topic_in_an_overlays_lower_layer_can_be_recreated():
    with open("/proc/filesystems") as f:
        if "overlay" not in f.read():
            left_out("no overlayfs")
            return
    out = Image("latest").run(START + """
data=$ROOT/var/lib/kafka/data
start
echo old | $run penstock produce -t t
stop >/dev/null
mkdir $ROOT/tmp/lower $ROOT/tmp/upper $ROOT/tmp/work
chmod 777 $ROOT/tmp/upper
cp -a $data/. $ROOT/tmp/lower
mount -t overlay -o lowerdir=$ROOT/tmp/lower,upperdir=$ROOT/tmp/upper,workdir=$ROOT/tmp/work,redirect_dir=off overlay $data
: >$log
start
$run penstock topics delete t
$run penstock topics create t
""" + round_trip("") + "stop", ["/tmp", "/var/lib/kafka/data"])
    assert "hello\n" in out and "old\n" not in out and "ERROR" not in out, out


S3_SERVER = """
import signal, ssl, sys
from tests.harness.stores import S3Mock
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(*sys.argv[1:])
print(S3Mock(lambda method, key: (403, "ReachedTheMock"), context).port, flush=True)
signal.pause()
"""


def the_image_reaches_s3_with_its_ca_certificates():
    image = Image("latest")
    certificate, key = make_self_signed(TMP + "/s3", "DNS:localhost")
    out = image.run("""
bundle=$ROOT/etc/ssl/certs/ca-certificates.crt
[ $(grep -c BEGIN $bundle) -gt 50 ]
cat $bundle %s >$ROOT/tmp/bundle
mount --bind $ROOT/tmp/bundle $bundle
mkfifo $ROOT/tmp/port
%s -c '%s' %s %s >$ROOT/tmp/port &
read port <$ROOT/tmp/port
! $run penstock bucket show --endpoint https://localhost:$port %s 2>&1
""" % (certificate, sys.executable, S3_SERVER, certificate, key, S3Mock.url), ["/tmp"], AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET)
    assert "ReachedTheMock" in out, out


def a_static_program_says_that_it_cannot_reach_s3():
    mock = S3Mock()
    done = subprocess.run([BUILD + "/static/penstock", "bucket", "show", mock.url], env=mock.environment(), capture_output=True, text=True)
    assert done.returncode > 0 and "linked statically" in done.stderr, done


KERBEROS = ["--set", "listeners=SASL_PLAINTEXT://127.0.0.1:9092", "--set", "advertised.listeners=SASL_PLAINTEXT://localhost:9092",
            "--set", "listener.name.sasl_plaintext.gssapi.sasl.jaas.config=" + jaas("kafka/localhost", "/etc/keytab")]


def the_image_has_kerberos():
    """The container cannot reach the KDC, so it gets a cache that has the ticket for the broker."""
    if not has_kdc():
        left_out("needs MIT's KDC")
        return
    image = Image("latest")
    with Kdc() as kdc:
        keytab = kdc.keytab("kafka/localhost")
        kdc.tool("kvno", "-c", kdc.kinit("alice")["KRB5CCNAME"], "kafka/localhost")
        for name, path in (("keytab", keytab), ("krb5.conf", kdc.config), ("tickets", kdc.file_of("alice", "ccache"))):
            os.chmod(shutil.copy(path, image.folder + "/etc/" + name), 0o644)
    login = "-b localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=GSSAPI"
    out = image.run(START + "start %s\n" % shlex.join(KERBEROS) + round_trip(login) + "stop", KRB5CCNAME="/etc/tickets")
    assert "hello\n" in out, out


def a_static_program_says_that_it_lacks_kerberos():
    done = subprocess.run([BUILD + "/static/penstockd", "--check-config", *KERBEROS], capture_output=True, text=True)
    assert done.returncode == 2 and "lacks Kerberos" in done.stderr, done


missing = chroot.why_unavailable()
if missing or not all(os.path.exists(os.path.join(BUILD, folder, "penstock")) for folder in ("static", "image")):
    print(missing or "no static programs or programs for images in this configuration")
    sys.exit(77)
run(make, the_daemon_serves_in_the_image, a_mounted_file_overrides_the_values_of_the_image,
    any_user_keeps_data_on_the_volumes_of_other_images, listeners_follow_the_advertised_ones, the_image_has_the_licences_of_what_it_bundles,
    any_user_keeps_an_existing_volume_and_closes_it_to_others,
    a_topic_in_an_overlays_lower_layer_can_be_recreated, only_a_container_names_localhost_as_the_consoles_address,
    only_other_containers_are_told_the_host_name, start_scripts_find_their_commands,
    the_image_reaches_s3_with_its_ca_certificates, a_static_program_says_that_it_cannot_reach_s3, the_image_has_kerberos,
    a_static_program_says_that_it_lacks_kerberos)
