"""The command line with secured brokers: settings in files, users, ACLs, quotas."""
import json, os, pty, select, shlex, signal, subprocess, termios

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run
from tests.harness.tables import table_rows

# a handshake's thread may still hold OpenSSL memory when the program exits
os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
PROGRAM = os.path.join(BUILD, "penstock")
CERTS = os.path.join(TMP, "tls")
SECONDS = 30
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
subprocess.run([PROGRAM, "certs", "-q", CERTS], check=True)
broker = Broker("secured", [
    "listeners=ADMIN://127.0.0.1:0,USERS://127.0.0.1:0", "listener.security.protocol.map=ADMIN:SASL_PLAINTEXT,USERS:SASL_SSL",
    "inter.broker.listener.name=ADMIN", "ssl.keystore.type=PEM", "ssl.keystore.location=" + os.path.join(CERTS, "broker.pem"),
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.admin.plain.sasl.jaas.config=%suser_root=\"root \\\"secret\";" % PLAIN,
    "listener.name.users.plain.sasl.jaas.config=%suser_root=\"root \\\"secret\";" % PLAIN,
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:root",
    "connection.failed.authentication.delay.ms=10"]).start()


def write(name, text):
    path = os.path.join(TMP, name)
    with open(path, "wb") as f:
        f.write(text if isinstance(text, bytes) else text.encode())
    return path


ADMIN = write("root.properties", """bootstrap.servers=127.0.0.1:%d
security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.username=root
sasl.password=root "secret
ssl.truststore.location=%s/ca.pem
""" % (broker.port_of("USERS"), CERTS))


def penstock(*arguments, data="", status=0, environment=None):
    """Returns standard output, or standard error if the run is expected to fail."""
    result = subprocess.run([PROGRAM, *arguments], input=data.encode(), capture_output=True, timeout=SECONDS,
                            env=dict(os.environ, **(environment or {})))
    out, errors = result.stdout.decode(), result.stderr.decode()
    assert result.returncode == status, "%s: status %d, not %d: %s" % (" ".join(arguments), result.returncode, status, errors)
    if status == 0:
        assert errors == "", errors
        return out
    assert errors + out != "", "a failure must say why"
    return errors if errors else out


def objects(*arguments, **options):
    return [json.loads(line) for line in penstock(*arguments, "-J", **options).splitlines()]


# ---- -F ----

def settings_come_from_a_file():
    penstock("topics", "create", "orders", "-F", ADMIN, "-q")
    assert penstock("topics", "list", "-q", "--command-config=" + ADMIN) == penstock("du", "-q", "--config", ADMIN) == "orders\n"
    penstock("produce", "-t", "orders", "-F" + ADMIN, data="1\n")
    assert penstock("consume", "orders", "-o", "beginning", "-e", "-F", ADMIN) == "1\n"


def a_sloppy_file_reads_like_a_clean_one():
    with open(ADMIN) as f:
        lines = f.read().splitlines()
    sloppy = "\ufeff! written by hand\r\n\r\n" + "".join("  %s \\\r\n     %s \t\r\n" % tuple((line.split("=")[0] + " :", line.split("=", 1)[1]))
                                                         for line in lines)
    sloppy += "key.serializer=org.apache.kafka.common.serialization.StringSerializer\r\nsasl.jaas.config=\r\n"
    assert penstock("topics", "list", "-q", "-F", write("sloppy.properties", sloppy)) == "orders\n"


def flags_override_the_file():
    wrong = write("wrong.properties", "bootstrap.servers=127.0.0.1:1\nsasl.password=wrong\nauto.offset.reset=earliest\n")
    address = "127.0.0.1:%d" % broker.port_of("USERS")
    rest = [word for key in ("security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.username=root",
                             "ssl.truststore.location=%s/ca.pem" % CERTS) for word in ("-X", key)]
    for words in (["-F", wrong, "-b", address, "-X", "sasl.password=root \"secret"],
                  ["-b", address, "-X", "sasl.password=root \"secret", "-F", wrong]):
        assert penstock("topics", "list", "-q", *words, *rest) == "orders\n"
    assert penstock("topics", "list", "-q", "-F", ADMIN, environment={"PENSTOCK_BROKER": "127.0.0.1:1"}) == "orders\n"


def a_bad_file_is_named_with_its_line():
    for name, text, why in (("missing", None, "missing"), ("bad", "# \nacks=some\n", "bad:2: acks=some"),
                            ("utf16", "acks=all\n".encode("utf-16"), "UTF-8"), ("large", b"#" * (1 << 20) + b"#", "large")):
        path = os.path.join(TMP, name) if text is None else write(name, text)
        assert why in penstock("topics", "list", "-F", path, status=2), name
    assert "needs a value" in penstock("topics", "list", "-F", status=2)
    assert "does not apply" in penstock("dump", "-F", ADMIN, status=2)
    assert "hunter2" not in penstock("topics", "list", "-X", "sasl.pasword=hunter2", status=2)
    strange = write("strange", open(ADMIN).read() + "securty.protocol=SSL\n")
    result = subprocess.run([PROGRAM, "topics", "list", "-F", strange], capture_output=True, text=True, timeout=SECONDS)
    assert result.returncode == 0 and "strange:7:" in result.stderr and "security.protocol" in result.stderr, result
    result = subprocess.run([PROGRAM, "topics", "list", "-q", "-F", write("odd", open(ADMIN).read() + "colour=red\n")],
                            capture_output=True, text=True, timeout=SECONDS)
    assert result.stdout == "orders\n" and "colour" in result.stderr, result


# ---- users ----

def settings_of(user, password, mechanism="SCRAM-SHA-512"):
    """Writes the client settings of a user with this password."""
    with open(ADMIN) as f:
        lines = [line for line in f.read().splitlines() if not line.startswith("sasl.")]
    return write(user + ".properties", "\n".join(lines + ["sasl.mechanism=" + mechanism, "sasl.username=" + user,
                                                          "sasl.password=" + password]))


def authenticates(user, password, mechanism="SCRAM-SHA-512"):
    result = subprocess.run([PROGRAM, "cluster", "ping", "-q", "-F", settings_of(user, password, mechanism)],
                            capture_output=True, timeout=SECONDS)
    assert result.returncode == 0 or password.encode() not in result.stderr, result
    return result.returncode == 0


def a_user_is_added_changed_and_deleted():
    assert penstock("users", "add", "alice", "-F", ADMIN, data="first = one\nmore\n") == "created alice\n"
    assert authenticates("alice", "first = one") and authenticates("alice", "first = one", "SCRAM-SHA-256")
    path = write("password", "second\r\n")
    assert objects("users", "add", "alice", "-F", ADMIN, "--password-file", path, "-i", "5000") == [{"user": "alice", "outcome": "changed"}]
    assert not authenticates("alice", "first = one") and not authenticates("alice", "first = one", "SCRAM-SHA-256") and authenticates("alice", "second")
    penstock("users", "add", "bob", "-F", ADMIN, "-m", "scram-sha-256".upper(), environment={"PENSTOCK_PASSWORD": "third"})
    assert authenticates("bob", "third", "SCRAM-SHA-256") and not authenticates("bob", "third")
    assert objects("users", "list", "-F", ADMIN) == [
        {"user": "alice", "mechanisms": [{"mechanism": "SCRAM-SHA-256", "iterations": 5000}, {"mechanism": "SCRAM-SHA-512", "iterations": 5000}]},
        {"user": "bob", "mechanisms": [{"mechanism": "SCRAM-SHA-256", "iterations": 4096}]}]
    assert penstock("users", "list", "-q", "-F", ADMIN) == "alice\nbob\n"
    assert penstock("users", "delete", "alice", "bob", "-F", ADMIN) == "deleted alice\ndeleted bob\n"
    assert not authenticates("alice", "second") and penstock("users", "list", "-F", ADMIN) == ""
    assert "no such user" in penstock("users", "delete", "alice", "-F", ADMIN, status=1)


def a_password_that_stays_is_named():
    for place in ["-F", ADMIN], ["--data", os.path.join(TMP, "two-passwords")]:
        penstock("users", "create", "dora", *place, data="old")
        for verb in "create", "delete":
            done = subprocess.run([PROGRAM, "users", verb, "dora", "-m", "SCRAM-SHA-512", *place], input=b"new", capture_output=True, timeout=SECONDS)
            assert done.returncode == 0 and b"dora keeps the earlier password for SCRAM-SHA-256" in done.stderr
        for verb in "create", "delete":
            penstock("users", verb, "dora", "-m", "SCRAM-SHA-256", *place, data="new")


def a_terminal_asks_twice_and_shows_nothing():
    def type_at_prompts(*lines):
        terminal, other = pty.openpty()
        process = subprocess.Popen([PROGRAM, "users", "add", "carol", "-F", ADMIN], stdin=other, stdout=other, stderr=other)
        seen = ""
        for question, line in lines:
            while not seen.endswith(question):
                assert select.select([terminal], [], [], SECONDS)[0], seen
                seen += os.read(terminal, 1000).decode()
            if line is None:
                process.send_signal(signal.SIGINT)
            else:
                os.write(terminal, line)
        code = process.wait(SECONDS)
        is_shown = termios.tcgetattr(other)[3] & termios.ECHO != 0
        os.close(other)
        try:
            while chunk := os.read(terminal, 1000):
                seen += chunk.decode()
        except OSError:  # the other side is closed
            pass
        os.close(terminal)
        assert is_shown and "secret" not in seen, seen
        return code, seen
    code, seen = type_at_prompts(("New password of carol: ", b"secret 1\n"), ("Once more: ", b"secret 1\n"))
    assert code == 0 and "created carol" in seen and authenticates("carol", "secret 1"), seen
    code, seen = type_at_prompts(("New password of carol: ", b"secret 2\n"), ("Once more: ", b"secret 3\n"))
    assert code == 1 and "different" in seen and authenticates("carol", "secret 1"), seen
    code, seen = type_at_prompts(("New password of carol: ", None))
    assert code == -signal.SIGINT, seen


def unusable_credentials_are_rejected():
    for name, why in (("User:alice", "name alone"), ("*", 'is not "*"'), ("", "is empty"), ("\u00e4", "ASCII")):
        assert why in penstock("users", "add", name, "-F", ADMIN, data="x", status=2), name
    for data, why in (("", "no password"), ("\n", "empty"), (" x\n", "blank"), ("x ", "blank")):
        assert why in penstock("users", "add", "dave", "-F", ADMIN, data=data, status=1), data
    assert "missing" in penstock("users", "add", "dave", "-F", ADMIN, "--password-file", "missing", status=1)
    assert "SCRAM-SHA-256 or" in penstock("users", "add", "dave", "-m", "PLAIN", status=2)
    assert "4096" in penstock("users", "add", "dave", "-i", "100", status=2)
    assert "did you mean create" in penstock("users", "new", "dave", status=2)


def a_data_directory_gets_users_before_its_first_start():
    data = os.path.join(TMP, "early")
    penstock("users", "add", "first", "--data", data, data="one")
    penstock("users", "add", "second", "--data", data, data="two")
    early = Broker("early", ["listeners=USERS://127.0.0.1:0,INSIDE://127.0.0.1:0", "inter.broker.listener.name=INSIDE",
                             "listener.security.protocol.map=USERS:SASL_PLAINTEXT,INSIDE:PLAINTEXT",
                             "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512"]).start()
    try:
        words = ["-F", write("early.properties", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=first\n"
                                                 "sasl.password=one\nbootstrap.servers=127.0.0.1:%d\n" % early.port_of("USERS"))]
        assert penstock("users", "list", "-q", *words) == "first\nsecond\n"
        assert "without --data" in penstock("users", "add", "third", "--data", data, data="x", status=1)
        early.stop()
        assert penstock("users", "delete", "second", "--data", data) == "deleted second\n"
        assert "not exist" in penstock("users", "delete", "second", "--data", data, status=1)
        penstock("users", "add", "first", "--data", data, data="another")
        early.start()
        words += ["-b", "127.0.0.1:%d" % early.port_of("USERS"), "-X", "sasl.password=another"]
        assert penstock("users", "list", "-q", *words) == "first\n"
    finally:
        early.kill()


# ---- ACLs ----

def acls_allow_and_deny_access():
    penstock("users", "add", "alice", "-F", ADMIN, data="secret")
    alice = settings_of("alice", "secret")
    read = ["consume", "orders", "-o", "beginning", "-e", "-F", alice]
    penstock(*read, status=1)
    check = ["acls", "check", "alice", "read", "topic", "orders", "-F", ADMIN]
    assert penstock(*check, status=1) == "denied: no entry allows it\n"
    assert penstock("acls", "allow", "alice", "read", "topic", "orders", "-G", "billing", "-F", ADMIN) == (
        "created: allow alice read topic orders\ncreated: allow alice read group billing\n")
    assert penstock(*read) == "1\n" and penstock(*check) == "allowed by the entry: allow alice read topic orders\n"
    penstock("acls", "deny", "*", "read", "topic", "ord", "-P", "-H", "127.0.0.1", "-q", "-F", ADMIN)
    penstock(*read, status=1)
    assert penstock(*check) and objects(*check, "-H", "127.0.0.1", status=1)[0]["entry"] == {
        "principal": "User:*", "permission": "DENY", "operation": "READ", "resource": "TOPIC", "name": "ord", "pattern": "PREFIXED",
        "host": "127.0.0.1"}
    assert penstock("acls", "list", "-q", "-t", "orders", "-F", ADMIN).splitlines() == [
        "deny '*' read topic ord --prefix --host 127.0.0.1", "allow alice read topic orders"]
    penstock("acls", "delete", "*", "-F", ADMIN)
    assert penstock(*read) == "1\n"
    assert penstock("acls", "list", "-F", alice, status=1).endswith("(CLUSTER_AUTHORIZATION_FAILED)\n")


def a_broker_with_hidden_topics_is_not_called_empty():
    alice = settings_of("alice", "secret")
    penstock("topics", "create", "payroll", "-F", ADMIN, "-q")
    penstock("acls", "allow", "alice", "describe,alter", "cluster", "-F", ADMIN)
    for verb in "drain", "remove":
        assert "may not describe the topic payroll" in penstock("cluster", verb, "7", "-F", alice, status=1)
    assert penstock("cluster", "drain", "7", "-F", ADMIN) == "no replica needs to move\n"
    penstock("acls", "delete", "alice", "describe,alter", "cluster", "-F", ADMIN)
    penstock("topics", "delete", "payroll", "-F", ADMIN, "-q")


def what_list_prints_can_be_typed_again():
    penstock("acls", "allow", "User:CN=it's me,O=x", "write,describe-configs", "topic", "a", "b", "-H", "::1,10.0.0.1", "-F", ADMIN)
    penstock("acls", "allow", "Robot:7", "all", "cluster", "-F", ADMIN)
    penstock("acls", "deny", "urn:x", "all", "transactional-id", "*", "-F", ADMIN)
    lines = penstock("acls", "list", "-q", "-F", ADMIN).splitlines()
    assert len(lines) == 2 + 8 + 2 and "allow Robot:7 all cluster" in lines, lines
    for line in lines:
        penstock("acls", "delete", *shlex.split(line)[1:], "-F", ADMIN)
    assert penstock("acls", "list", "-F", ADMIN) == ""
    for line in lines:
        penstock("acls", *shlex.split(line), "-F", ADMIN)
    assert penstock("acls", "list", "-q", "-F", ADMIN).splitlines() == lines


def meaningless_acls_are_rejected():
    for words, why in ((["alice", "red", "topic", "x"], "describe-configs"), (["alice", "read", "tpic", "x"], "transactional-id"),
                       (["alice", "read", "topic"], "which topic"), (["alice", "write", "group", "x"], "only for"),
                       (["alice", "read", "topic", "x*"], "--prefix"), (["alice", "describe", "cluster", "x"], "no name"),
                       (["alice", "read", "topic", "x", "-H", "web"], "an address"), (["alice", "read"], "expected"),
                       (["alice", "read", "topic", ""], "empty")):
        assert why in penstock("acls", "allow", *words, "-F", ADMIN, status=2), words
    assert "one operation" in penstock("acls", "check", "alice", "read,write", "topic", "x", status=2)
    assert "no such ACL" in penstock("acls", "delete", "nobody", "-F", ADMIN, status=1)


# ---- quotas ----

def quotas_are_set_listed_and_deleted():
    penstock("quotas", "set", "-u", "alice", "producer_byte_rate=1048576", "consumer_byte_rate=2097152", "-F", ADMIN)
    penstock("quotas", "set", "-u", "*", "-c", "app", "request_percentage=0.5", "-F", ADMIN)
    penstock("quotas", "set", "-i", "10.0.0.1", "connection_creation_rate=3", "-q", "-F", ADMIN)
    assert penstock("quotas", "list", "-q", "-F", ADMIN).splitlines() == ["ip 10.0.0.1", "user *, client_id app", "user alice"]
    assert table_rows(penstock("quotas", "list", "-F", ADMIN), "USER") == [
        ["-", "-", "10.0.0.1", "connection_creation_rate", "3"], ["*", "app", "-", "request_percentage", "0.5"],
        ["alice", "-", "-", "consumer_byte_rate", "2097152"], ["alice", "-", "-", "producer_byte_rate", "1048576"]]
    assert objects("quotas", "list", "-u", "*", "-F", ADMIN) == [
        {"user": "*", "client_id": "app", "ip": None, "quotas": {"request_percentage": 0.5}}]
    penstock("quotas", "delete", "-u", "alice", "producer_byte_rate", "-F", ADMIN)
    assert objects("quotas", "list", "-u", "alice", "-F", ADMIN)[0]["quotas"] == {"consumer_byte_rate": 2097152}
    penstock("quotas", "delete", "-u", "alice", "-F", ADMIN)
    assert "no such quota" in penstock("quotas", "delete", "-u", "alice", "-F", ADMIN, status=1)
    for words, why in ((["-u", "alice", "produce_byte_rate=1"], "mean producer_byte_rate"), (["-u", "alice", "producer_byte_rate=nan"], "above 0"),
                       (["producer_byte_rate=1"], "give -u USER"), (["-u", "a", "-i", "10.0.0.1", "producer_byte_rate=1"], "cannot be combined"),
                       (["-u", "", "producer_byte_rate=1"], "empty"), (["-u", "alice", "producer_byte_rate"], "KEY=VALUE")):
        assert why in penstock("quotas", "set", *words, "-F", ADMIN, status=2), words


# ---- completion ----

def bash_completes_users_permissions_and_quotas():
    # A login in an emulator can take longer than the two seconds that the completion waits.
    script = 'timeout() { command timeout 60 "${@:2}"; }; '
    script += '. "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _penstock; printf "%s\\n" "${COMPREPLY[@]}"'
    path = os.path.join(ROOT, "conf/completion/penstock.bash")

    def complete(*words):
        return subprocess.run(["bash", "-c", script, "bash", path, PROGRAM, *words], capture_output=True, text=True, check=True,
                              env=dict(os.environ, PENSTOCK_BROKER="127.0.0.1:1")).stdout.split()
    penstock("users", "add", "wilhelmina", "-q", "-F", ADMIN, data="x")
    assert complete("users", "delete", "-F", ADMIN, "wil") == complete("users", "list", "--config=" + ADMIN, "wil") == ["wilhelmina"]
    assert complete("consume", "-F", ADMIN, "-t", "ord") == complete("doctor", "-F", ADMIN, "ord") == ["orders"]
    assert complete("acls", "allow", "wilhelmina", "describe") == ["describe", "describe-configs"]
    assert complete("acls", "allow", "wilhelmina", "read", "t") == ["topic", "transactional-id"]
    assert complete("acls", "al") == ["allow"] and complete("quotas", "set", "pro") == ["producer_byte_rate"]


try:
    run(settings_come_from_a_file, a_sloppy_file_reads_like_a_clean_one, flags_override_the_file,
        a_bad_file_is_named_with_its_line, a_user_is_added_changed_and_deleted, a_terminal_asks_twice_and_shows_nothing,
        a_password_that_stays_is_named, unusable_credentials_are_rejected, a_data_directory_gets_users_before_its_first_start,
        acls_allow_and_deny_access, a_broker_with_hidden_topics_is_not_called_empty,
        what_list_prints_can_be_typed_again, meaningless_acls_are_rejected,
        quotas_are_set_listed_and_deleted, bash_completes_users_permissions_and_quotas)
finally:
    broker.kill()
