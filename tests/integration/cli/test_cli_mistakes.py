"""The command line with sloppy input, hostile names, and logs that cannot be read to the end."""
import json, os, pty, subprocess

from tests.harness.penstock import BUILD, TMP, Broker, run

PROGRAM = os.path.join(BUILD, "penstock")
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
HOSTILE = "x\x1b[2J\nforged\u009b\u202e"
broker = Broker(settings=[
    "listeners=SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config=%suser_root=\"secret\";" % PLAIN, "super.users=User:root;User:boss",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]).start()


def write(name, data):
    with open(os.path.join(TMP, name), "wb") as f:
        f.write(data)
    return f.name


def login(user="root", password="secret"):
    return ["-b", "127.0.0.1:%d" % broker.port, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.username=" + user,
            "-X", "sasl.password=" + password, "-X", "sasl.mechanism=" + ("PLAIN" if user == "root" else "SCRAM-SHA-512")]


def penstock(*words, data="", status=0, user=()):
    """Returns standard output and standard error."""
    done = subprocess.run([PROGRAM, *words, *login(*user)], input=data.encode(), capture_output=True, timeout=30)
    assert done.returncode == status, (words, done)
    return done.stdout.decode(), done.stderr.decode()


def at_terminal(reply, *words, user=()):
    """Returns the exit status and the terminal's output."""
    keyboard, terminal = pty.openpty()
    os.write(keyboard, reply.encode() + b"\n")
    done = subprocess.run([PROGRAM, *words, *login(*user)], stdin=terminal, stderr=terminal, stdout=subprocess.DEVNULL, timeout=30)
    os.write(terminal, b"END")
    shown = b""
    while not shown.endswith(b"END"):
        shown += os.read(keyboard, 4096)
    os.close(terminal)
    os.close(keyboard)
    return done.returncode, shown.decode()


def records(topic):
    return [json.loads(line) for line in penstock("consume", topic, "-o", "beginning", "-e", "-J")[0].splitlines()]


def json_lines_may_be_blank_and_hold_any_value():
    payload = r'{"a": [1, "\"\u00e9"], "b": null}'
    penstock("produce", "-J", "-t", "json", data='\ufeff\r\n{"key":5,"headers":{"h":"v","n":-1.5e3},"payload":%s }\r\n \t\n\n' % payload)
    record, = records("json")
    assert (record["key"], record["headers"], record["payload"]) == ("5", ["h", "v", "n", "-1.5e3"], payload), record


def a_bad_json_line_names_its_field_and_what_was_sent():
    for line, field in ('{"payload":tru}', "payload"), ('{"payload":{"a":01}}', "payload"), ('{"ts":"x","payload":""}', "ts"), \
            ('{"paylod":""}', "paylod"), ('{"headers":["a"],"payload":""}', "headers"), ('{"payload":' + "[" * 9999, "payload"):
        errors = penstock("produce", "-J", "-t", "bad", data='{"payload":"1"}\n\n%s\n{"payload":"2"}\n' % line, status=1)[1]
        assert 'line 3: "%s": ' % field in errors and "delivered before this error: 1;" in errors, errors


def base64_headers_override_text_headers_in_either_order():
    penstock("produce", "-J", "-t", "headers", data='{"headers_base64":["YQ==","Yg=="],"headers":["1","2","3","4"],"payload":""}\n')
    assert records("headers")[0]["headers"] == ["a", "b"]


def a_password_file_may_come_from_windows():
    penstock("users", "add", "ann", "--password-file", write("password", b"\xef\xbb\xbfsesame\r\nsecond line\r\n"))
    penstock("cluster", "ping", user=("ann", "sesame"))
    for encoding in "utf-16", "utf-16-le":
        assert "UTF-" in penstock("users", "add", "ann", "--password-file", write("password", "sesame".encode(encoding)), status=1)[1]


def a_missing_write_permission_is_named():
    penstock("acls", "allow", "ann", "read", "topic", "json")
    errors = penstock("produce", "-t", "json", data="x\n", user=("ann", "sesame"), status=1)[1]
    assert "WRITE permission on the topic" in errors and "acls allow USER write topic json" in errors, errors


def java_settings_are_ignored_without_a_wrong_suggestion():
    path = write("java.properties", b"schema.registry.url=http://registry\nmax.poll.records=5\nmy.application.colour=red\nlinger.sm=5\n")
    first, second = penstock("cluster", "ping", "-F", path)[1].splitlines()
    assert "my.application.colour" in first and "did you mean" not in first and "did you mean linger.ms" in second, (first, second)


def names_that_would_match_nobody_are_refused():
    for words in (["quotas", "set", "-u", "User:ann", "producer_byte_rate=1"], ["quotas", "set", "-c", "app-*", "producer_byte_rate=1"],
                  ["acls", "allow", "user:ann", "read", "topic", "t"], ["acls", "deny", "ann", "read", "topic", "*", "--prefix"]):
        penstock(*words, status=2)
    assert penstock("quotas", "list")[0] == ""


def deleting_a_deny_or_oneself_needs_consent_at_a_terminal():
    acl = ["bob", "read", "topic", "secret"]
    penstock("acls", "allow", *acl)
    penstock("acls", "deny", *acl)
    status, shown = at_terminal("n", "acls", "delete", *acl)
    assert status == 1 and "[y/N]" in shown, shown
    penstock("acls", "delete", *acl, "--allow")
    assert penstock("acls", "list", "bob", "-q")[0] == "deny bob read topic secret\n"
    assert at_terminal("y", "acls", "delete", *acl)[0] == 0 and penstock("acls", "list", "bob")[0] == ""
    penstock("users", "add", "boss", data="secret\n")
    assert at_terminal("", "users", "delete", "boss", user=["boss"])[0] == 1
    assert at_terminal("y", "users", "delete", "boss", user=["boss"])[0] == 0


def names_cannot_control_the_terminal():
    for words in (["acls", "allow", HOSTILE, "read", "group", HOSTILE], ["acls", "check", HOSTILE, "read", "group", HOSTILE],
                  ["acls", "list", HOSTILE], ["quotas", "set", "-u", HOSTILE, "-c", HOSTILE, "producer_byte_rate=1"], ["quotas", "list"],
                  ["acls", "list", HOSTILE, "-q"], ["quotas", "list", "-q"]):
        out = penstock(*words)[0]
        has_headings = words[1] == "list" and "-q" not in words
        assert out.count("\n") == 1 + has_headings and out.replace("\n", "").isprintable() and r"x\x1b[2J\x0aforged" in out, out
    listed = penstock("acls", "list", HOSTILE, "-q")[0].split(" ")[1]
    assert subprocess.run(["bash", "-c", "printf %s " + listed], capture_output=True, check=True).stdout.decode() == HOSTILE
    assert penstock("users", "delete", HOSTILE, status=1)[1][:-1].isprintable()
    dump = subprocess.run([PROGRAM, "dump", "-r", os.path.join(broker.dir, "__cluster_metadata-0")], capture_output=True).stdout.decode()
    assert "forged" in dump and dump.replace("\n", "").isprintable()


def consume_reports_an_open_transaction():
    penstock("produce", "-t", "open", data="before\n")
    with subprocess.Popen([PROGRAM, "produce", "-t", "open", "-X", "transactional.id=slow", *login()], stdin=subprocess.PIPE) as producer:
        producer.stdin.write(b"pending\n")
        producer.stdin.flush()
        penstock("consume", "open", "-o", "1", "--uncommitted", "-c", "1")
        penstock("produce", "-t", "open", data="after\n")
        assert '"end":3' in penstock("offsets", "open", "-J")[0]
        out, errors = penstock("consume", "open", "-o", "beginning", "-e")
        assert out == "before\n" and "offsets 1 to 2 are not shown" in errors, errors
        assert penstock("consume", "open", "-o", "beginning", "-e", "--uncommitted") == ("before\npending\nafter\n", "")
    assert producer.returncode == 0


def consume_fails_at_a_damaged_batch():
    segment = os.path.join(broker.dir, "damaged-0", "%020d.log" % 0)
    for number in range(3):
        penstock("produce", "-t", "damaged", data="%d" % number * 5000 + "\n")
    broker.stop()
    with open(segment, "r+b") as f:
        f.seek(os.path.getsize(segment) // 3)
        f.write(bytes(4096))
    broker.start()
    out, errors = penstock("consume", "damaged", "-o", "beginning", "-e", "-X", "retry.backoff.max.ms=100", status=1)
    assert out == "0" * 5000 + "\n" and "damaged 0 is damaged at offset 1;" in errors, errors


try:
    run(json_lines_may_be_blank_and_hold_any_value, a_bad_json_line_names_its_field_and_what_was_sent,
        base64_headers_override_text_headers_in_either_order, a_password_file_may_come_from_windows,
        a_missing_write_permission_is_named, java_settings_are_ignored_without_a_wrong_suggestion,
        names_that_would_match_nobody_are_refused, deleting_a_deny_or_oneself_needs_consent_at_a_terminal,
        names_cannot_control_the_terminal, consume_reports_an_open_transaction, consume_fails_at_a_damaged_batch)
finally:
    broker.kill()
