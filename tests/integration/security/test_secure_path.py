"""Runs broker/docs/operate/secure-a-broker.md against an installed tree in a temporary root.

As root, the broker runs as another user, as the service does.  An ordinary user runs everything as itself.
The Java step runs where kafka-console-consumer.sh is on PATH, as it is in the suite secure-guide of tests/clients."""
import base64, os, re, shlex, shutil, signal, ssl, stat, subprocess, tempfile, urllib.error, urllib.request

from tests.harness.manual import blocks
from tests.harness.penstock import BUILD, Broker, left_out, python_with, reserve_port, run, wait_for

os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # a handshake's thread may still hold OpenSSL's memory at exit
IS_ROOT = os.geteuid() == 0
SERVICE = (61001, 61001) if IS_ROOT else (os.geteuid(), os.getegid())
OPERATOR = (61002, 61002) if IS_ROOT else SERVICE
ROOT = os.path.realpath(tempfile.mkdtemp(prefix="penstock-root-", dir="/tmp" if IS_ROOT else None))  # the service's user must be able to reach it
ETC, DATA, HOME = ROOT + "/etc/penstock", ROOT + "/var/lib/penstock", ROOT + "/home"
CONFIG, ADMIN = ETC + "/penstock.properties", ETC + "/tls/admin.properties"
ENVIRONMENT = dict(os.environ, PATH=ROOT + "/usr/bin:" + os.environ["PATH"], no_proxy="*", XDG_CONFIG_HOME=ROOT + "/profiles")


def read(path):
    with open(path) as f:
        return f.read()


def write(path, text, mode="w"):
    with open(path, mode) as f:
        f.write(text)


HOLDERS = {port: reserve_port() for port in ("9093", "9096", "9644")}
PORTS = {port: str(holder.getsockname()[1]) for port, holder in HOLDERS.items()}


def local(text):
    text = re.sub(r"/etc/penstock|/var/lib/penstock", lambda m: ROOT + m[0], text).replace("broker.example.com", "localhost")
    text = re.sub(r"\b(9093|9096|9644)\b", lambda m: PORTS[m[0]], text)
    return text.replace("--host", "--port %s --host" % PORTS["9093"])


BLOCKS = [local(text) for text in re.findall(r"test_secure_path.py -->\n```\w+\n(.*?)```", read("broker/docs/operate/secure-a-broker.md"), re.S)]


def block(containing):
    found, = [text for text in BLOCKS if containing in text]
    BLOCKS.remove(found)
    return found


def production_block(containing):
    return next(local(found.text) for found in blocks("broker/docs/operate/production.md") if containing in found.text)


class Service(Broker):
    """Runs the broker as the installed unit file does."""

    def command(self, port=0):
        unit = read(ROOT + "/usr/lib/systemd/system/penstock.service")
        program, *arguments = shlex.split(re.search("^ExecStart=(.*)", unit, re.M)[1])
        self.environment["XDG_DATA_HOME"] = ROOT + re.search("^Environment=XDG_DATA_HOME=(.*)", unit, re.M)[1]
        write(CONFIG, read(CONFIG).replace("://:", "://127.0.0.1:"))
        user = ["setpriv", "--reuid=%d" % SERVICE[0], "--regid=%d" % SERVICE[1], "--clear-groups"] if IS_ROOT else []
        return ["sh", "-c", 'umask %s && exec "$@"' % re.search("^UMask=(.*)", unit, re.M)[1], "-", *user, ROOT + program,
                *(ROOT + word if word.startswith("/") else word for word in arguments)]


service = Service("service")


def execute(command, cwd=HOME, status=0):
    with tempfile.TemporaryFile("w+") as output:  # stands in for the terminal, because a group does not commit into a pipe
        done = subprocess.run(command, cwd=cwd, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=120)
        output.seek(0)
        printed = output.read()
    assert done.returncode == status, (command, done.returncode, printed, service.text()[-2000:])
    return printed


def shell(script, **options):
    """Runs the commands with a strict umask, which sudo keeps, and plays systemctl's part."""
    output = ""
    for i, part in enumerate(re.split(r"^(?:sudo )?systemctl (\w+) penstock\n", script, flags=re.M)):
        if i % 2 == 0:
            output += execute(["bash", "-e", "-o", "pipefail", "-c", "umask 077\n" + part.replace("sudo ", "")], **options)
            continue
        if part == "reload":
            service.process.send_signal(signal.SIGHUP)
        if part in ("stop", "restart"):
            service.stop()
        if part in ("start", "restart"):
            service.start()
    return output


def access(path):
    info = os.stat(path)
    return stat.S_IMODE(info.st_mode), info.st_uid


def tree(top):
    return [top] + [os.path.join(folder, name) for folder, folders, files in os.walk(top) for name in folders + files]


def run_python(module, script, cwd):
    """Returns False if the module that the script needs is not installed."""
    python = python_with(module)
    if python is None:
        left_out("Python's %s is not installed" % module)
        return False
    execute([python, "-c", script], cwd=cwd)
    return True


def has_program(name):
    if shutil.which(name) is None:
        left_out("%s is not installed" % name)
    return shutil.which(name) is not None


def payouts():
    return shell("penstock consume payouts -o beginning -e -F " + ADMIN).splitlines()


def the_installed_service_holds_a_record():
    environment = {k: v for k, v in os.environ.items() if not k.startswith("MAKE") and k != "MFLAGS"}
    subprocess.run(["make", "-s", "install-files", "BUILD=" + os.path.relpath(BUILD), "DESTDIR=" + ROOT, "PREFIX=/usr"],
                   check=True, env=environment, umask=0o022)
    os.makedirs(HOME)
    os.makedirs(DATA, 0o750)
    for path in ROOT, ROOT + "/var", ROOT + "/var/lib":
        os.chmod(path, 0o755)
    os.chown(DATA, *SERVICE)
    os.chown(HOME, *OPERATOR)
    script = read("conf/protect-settings.sh").replace("root:penstock", "%d:%d" % (os.geteuid(), SERVICE[1]))
    subprocess.run(["sh", "-c", "id() { echo 0; }; getent() { :; }\n" + script, "-", ETC, CONFIG], check=True)
    write(CONFIG, "listeners=PLAINTEXT://127.0.0.1:0\npenstock.http.listener=127.0.0.1:0", "a")  # and no final newline
    service.start()
    shell("echo kept | penstock produce -t old -b 127.0.0.1:%d" % service.port)


def the_service_is_secured_and_keeps_its_data():
    shell(block("--host localhost"))
    assert shell(block("profiles use")) == "saved production\nusing production\n"
    assert "FAILED" not in shell("penstock doctor")
    assert shell("penstock consume old -o beginning -e -F " + ADMIN) == "kept\n"
    assert "broker 1" in shell("sudo penstock cluster status")
    with service.suspended():
        assert {access(path)[1] for path in tree(DATA)} == {SERVICE[0]}
    modes = {name: access(ETC + "/tls/" + name)[0] for name in os.listdir(ETC + "/tls")}
    assert modes == {"ca.pem": 0o644, "ca-key.pem": 0o600, "broker.pem": 0o640, "broker.properties": 0o644,
                     "admin.properties": 0o600, "admin.kcat": 0o600, "admin.json": 0o600}, modes
    shell("penstock topics list -F %s -X security.protocol=SSL -X request.timeout.ms=300" % ADMIN, status=1)


def a_user_connects_with_only_the_copied_directory():
    shell(block("users create alice"))
    assert {access(path)[1] for path in tree(HOME + "/alice")} == {OPERATOR[0]}
    assert access(HOME + "/alice/alice.kcat")[0] == 0o600
    os.rename(ETC + "/tls", ETC + "/elsewhere")
    assert shell(block("from penstock")) == "from penstock\n"
    python = 'import json, kafka; kafka.KafkaProducer(**json.load(open("alice.json"))).send("payouts", b"from kafka-python").get(30)'
    java = block("kafka-console-consumer.sh")
    if has_program("kafka-console-consumer.sh"):
        assert "for Java" in shell(java)
    else:  # the same group must find the record that the block produces
        script = java.split("kafka-console-consumer.sh")[0] + "penstock consume -G payroll payouts -e -F alice.properties"
        assert shell(script) == "for Java\n"
    if not run_python("kafka", python, HOME + "/alice"):
        shell("cd alice; echo from kafka-python | penstock produce -t payouts -F alice.properties")
    assert shell("cd alice; penstock topics list -q -F alice.kcat") == "payouts\n"
    os.rename(ETC + "/elsewhere", ETC + "/tls")
    assert payouts() == ["from penstock", "for Java", "from kafka-python"]


def an_old_librdkafka_connects_with_a_certificate():
    shell(block("--client bob"))
    assert ROOT not in read(HOME + "/bob/bob.kcat")
    assert shell("cd bob; penstock topics list -q -F bob.properties") == "payouts\n"
    kcat = block("kcat -F bob.kcat")
    python = re.search(r"(?s)from confluent_kafka.*(?=END)", production_block("import Producer"))[0].replace("shop", "bob").replace("sales", "payouts")
    if has_program("kcat"):
        assert "from penstock\n" in shell(kcat) and payouts()[-1] == "from kcat"
    if run_python("confluent_kafka", python, HOME + "/bob"):
        assert payouts()[-1] == "the first sale"


def prometheus_scrapes_with_its_own_user():
    shell(block("users create prometheus"))
    check, config = block("curl -fsS"), block("scrape_configs")
    if has_program("curl"):
        assert "penstock_build_info" in shell(check)
    write(HOME + "/prometheus.yml", config)
    if has_program("promtool"):
        execute(["promtool", "check", "config", "prometheus.yml"])
    job = dict(re.findall(r'(\w+): \[?"?([^"\n]+)', config))

    def scrape(user, password):
        request = urllib.request.Request("%s://%s/metrics" % (job["scheme"], job["targets"]))
        request.add_header("Authorization", "Basic " + base64.b64encode(("%s:%s" % (user, password)).encode()).decode())
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
            context=ssl.create_default_context(cafile=os.path.join(HOME, job["ca_file"]))))
        try:
            with opener.open(request, timeout=30) as response:
                return response.status, "penstock_" in response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, False
    assert scrape(job["username"], read(os.path.join(HOME, job["password_file"])).strip()) == (200, True)
    assert scrape(job["username"], "wrong") == (401, False)


def a_new_admin_password_reaches_the_files_and_the_profile():
    shutil.copy(ADMIN, HOME + "/leaked.properties")
    shell(block("--replace --user admin"))
    for login in "", "--profile production", "-F " + ADMIN, "-F %s/tls/admin.kcat" % ETC, "-F alice/alice.properties", "-F bob/bob.properties":
        assert "payouts\n" in shell("penstock topics list -q " + login), login
    assert "password" in shell("penstock topics list -F leaked.properties", status=1)


def a_renewed_certificate_is_served_and_the_settings_stay():
    def served():
        return ssl.get_server_certificate(("127.0.0.1", int(PORTS["9093"])))
    before, settings = served(), read(ETC + "/tls/broker.properties")
    shell(block("--replace"))
    assert read(ETC + "/tls/broker.properties") == settings and access(ETC + "/tls/broker.pem")[0] == 0o640
    wait_for(lambda: served() != before, "the new certificate", 60)
    assert payouts() and BLOCKS == [], BLOCKS


def offline_commands_leave_files_to_the_owner():
    service.stop()
    fresh = HOME + "/fresh"
    os.mkdir(fresh)
    os.chown(fresh, *SERVICE)
    shell("umask 022; echo secret | penstock users create admin --data fresh\n"
          "penstock certs safe --user admin --host broker.example.com,10.0.0.2\n"
          "penstock certs own --user admin --data fresh")
    assert "advertised.listeners=SASL_SSL://broker.example.com:9093\n" in read(HOME + "/safe/broker.properties")
    assert access(HOME + "/own/broker.pem") == (0o600, SERVICE[0])
    assert {access(path)[1] for path in tree(HOME + "/safe")} == {OPERATOR[0]}
    for path in tree(fresh)[1:] + tree(HOME + "/safe/data"):
        assert access(path)[0] & 0o077 == 0, path
    shell("penstock recover -n {0}; penstock cluster promote {0}".format(DATA))
    assert {access(path)[1] for path in tree(fresh) + tree(DATA)} == {SERVICE[0]}


try:
    run(the_installed_service_holds_a_record, the_service_is_secured_and_keeps_its_data,
        a_user_connects_with_only_the_copied_directory, an_old_librdkafka_connects_with_a_certificate,
        prometheus_scrapes_with_its_own_user, a_new_admin_password_reaches_the_files_and_the_profile,
        a_renewed_certificate_is_served_and_the_settings_stay, offline_commands_leave_files_to_the_owner)
finally:
    if service.process is not None:
        service.kill()
    shutil.rmtree(ROOT)
