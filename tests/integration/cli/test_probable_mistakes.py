"""Input that is valid but probably not meant gets a warning, and a habit from Apache Kafka's tools gets our equivalent."""
import json
import os
import re
import subprocess
import urllib.request
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, Broker, run

AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
MISTAKES = {"~/hush": "has a ~", "$HOME/hush": "has a variable", "/srv/${NAME}/hush": "has a variable", '"/srv/hush"': "has quotes",
            "'/srv/hush'": "has quotes", "/srv/hush # a disk": "has a # comment"}
broker = Broker(settings=AUTHORIZER, http=True).start()


def write(name, text):
    Path(TMP, name).write_bytes(text.encode())
    return name


def execute(program, *words, data="", status=0, variables=()):
    environment = dict(os.environ, XDG_CONFIG_HOME=TMP, PENSTOCK_BROKER="127.0.0.1:%d" % broker.port, **dict(variables))
    done = subprocess.run([os.path.abspath(os.path.join(BUILD, program)), *words], input=data.encode(), capture_output=True, timeout=60,
                          cwd=TMP, env=environment)
    assert status is None or done.returncode == status, done
    return done.stdout.decode(), done.stderr.decode()


def penstock(*words, **options):
    return execute("penstock", *words, **options)


def check(text, *words, **options):
    """Returns the warnings and errors about a broker's file."""
    return execute("penstockd", "--check-config", "-c", write("broker.properties", text), *words, **options)[1]


def registry():
    return "-r", "http://127.0.0.1:%d/registry" % broker.http_port


def every_path_of_the_broker_is_checked():
    paths = """log.dirs log.dir metadata.log.dir cordoned.log.dirs penstock.controller.dir penstock.controller.cache.dir ssl.keystore.location
        ssl.truststore.location ssl.crl.location listener.name.ssl.ssl.keystore.location penstock.jaas.file penstock.scram.users.dir
        penstock.apply.file penstock.http.console.dir penstock.protobuf.files schema.registry.ssl.truststore.location
        schema.registry.ssl.keystore.location penstock.mirror.source penstock.tier.ca.file penstock.tier.cache.dir""".split()
    for value, words in MISTAKES.items():
        said = check("".join("%s=%s\n" % (key, value) for key in paths), status=None)
        for line, key in enumerate(paths, 1):
            assert "warning: broker.properties:%d: %s %s" % (line, key, words) in said, (key, value, said)
        said = check("log.dirs=%s\n" % value)
        assert said.count("\n") == 1 and "move its data" in said and "hush" not in said, said
    assert "log.dirs has a ~" in check("log.dirs=/srv/a, ~/b\n")
    assert "penstock.tier.url has a variable" in check("penstock.tier.url=file:///$HOME/backup\n", status=None)
    assert "penstock.tier.url has a ~" in check("penstock.tier.url=file://~/backup\n", status=None)
    assert "schema.registry.url has a variable" in check("schema.registry.url=https://$HOST/registry?a=b\n", status=None)
    assert "super.users has a # comment" in check("super.users=User:ann # the boss\n")
    assert "warning: --set: log.dirs has a ~" in check("", "--set", "log.dirs=~/data")
    assert "warning: KAFKA_LOG_DIRS: log.dirs has quotes" in check("", "--environment", variables={"KAFKA_LOG_DIRS": '"/srv"'})


def right_values_get_no_warning():
    assert check("log.dirs=/srv/a~1,/srv/c#,/srv/it's/5$\nssl.key.password='~$HOME # x'\n") == ""
    assert check("broker.rack=#1\nssl.principal.mapping.rules=RULE:^CN=(.*),OU=Team #1$/$1/\n"
                 "sasl.oauthbearer.jwks.endpoint.url=https://127.0.0.1:1/keys?$format=json#main\n") == ""
    write("right.properties", "client.id=worker #3\nschema.registry.url=https://ann:pa$word@127.0.0.1:1\nssl.ca.pem=# Our root\\n-----BEGIN\n")
    assert penstock("profiles", "save", "right", "-F", "right.properties")[1] == ""
    assert check("log.dirs=${env:PLACE}/data\n", variables={"PLACE": "/srv"}) == ""
    assert check("penstock.apply.file=%s\n" % write("$odd #name.yaml", "topics: []\n")) == ""


def a_start_warns_and_keeps_the_meaning():
    odd = Broker("$odd").start()
    odd.stop()
    assert "log.dirs has a variable" in odd.text() and Path(TMP, "$odd", "meta.properties").exists(), odd.text()


def a_key_with_two_values_in_one_file_is_named():
    for end in "\n", "\r\n", "\r":
        said = check("num.partitions=3\nssl.key.password=hush1\n\nnum.partitions=4\nssl.key.password=hush2\n".replace("\n", end))
        assert said.splitlines() == ["warning: broker.properties:%d: %s is also set in line %d, which therefore has no effect; "
                                     "remove line %d, unless you want its value"
                                     % repeat for repeat in ((4, "num.partitions", 1, 1), (5, "ssl.key.password", 2, 2))], said
    assert check("num.partitions=3\nnum.partitions = 3 \n") == ""
    assert check("num.partitions=3\n", "-c", write("later.properties", "num.partitions=4\n")) == ""
    assert "also set" not in check("num.partitions=3\n", "--set", "num.partitions=4", "--set", "num.partitions=5")


def the_files_that_certs_writes_get_no_warning():
    penstock("certs", "single", "--user", "admin", "--data", "single-data")
    penstock("certs", "nodes", "--user", "admin", "--nodes", "127.0.0.1,127.0.0.2,127.0.0.3")
    for name in "single/broker", "nodes/node1":
        assert not re.search("also set| has (a|quotes)", execute("penstockd", "--check-config", "-c", name + ".properties", status=None)[1]), name
    assert penstock("profiles", "save", "admin", "-F", "single/admin.properties")[1] == ""
    assert penstock("profiles", "show", "admin")[1] == ""


def a_clients_settings_are_checked_too():
    for value, words in MISTAKES.items():
        said = penstock("topics", "list", "-F", write("client.properties", "ssl.ca.location=%s\nssl.key.password=%s\n" % (value, value)), status=None)[1]
        assert "warning: client.properties:1: ssl.ca.location " + words in said and said.count("warning") == 1 and "hush" not in said, said
    assert "warning: -X: sasl.kerberos.keytab has a ~" in penstock("topics", "list", "-X", "sasl.kerberos.keytab=~/k", status=None)[1]
    write("client.properties", "metadata.broker.list=127.0.0.1:1\nbootstrap.servers=127.0.0.1:%d\nclient.id=a # b\n" % broker.port)
    for said in penstock("topics", "list", "-F", "client.properties")[1], check("penstock.mirror.source=client.properties\n", status=None):
        assert "client.properties:2: bootstrap.servers is also set in line 1" in said and ":3: client.id has a # comment" in said, said


def a_wrong_unit_names_the_right_ones():
    assert "log.retention.bytes=10G: expected a size such as 512, 64KiB, 10MB" in check("log.retention.bytes=10G\n", status=2)
    assert "expected a number, or a duration such as" in check("", "--set", "log.retention.ms=7days", status=2)
    assert "not a whole number of hours" in check("log.retention.hours=90m\n", status=2)
    assert "expected a size such as" in penstock("topics", "list", "-F", write("client.properties", "batch.size=1M\n"), status=2)[1]


def blank_lines_with_keys_are_skipped_but_counted():
    penstock("topics", "create", "keyed", "-c", "cleanup.policy=compact")
    assert penstock("produce", "keyed", "-K", ":", "--offsets", data="ann:tea\n\n \r\nbob:\n\n") == ("keyed\t0\t0\t1\nkeyed\t0\t1\t4\n", "")
    penstock("produce", "keyed", "-K", ":", "-k", "cid", data="\n")
    assert penstock("consume", "keyed", "-o", ":end", "-K", "=")[0] == "ann=tea\nbob=\ncid=\n"


def a_file_of_json_lines_points_to_its_flag():
    penstock("schemas", "register", "numbers-value", write("number.avsc", '{"type":"array","items":"int"}'), *registry())
    produce = "produce", "-t", "numbers", "-s", "value=avro", *registry()
    assert "add -l" in penstock(*produce, write("numbers.jsonl", "[1]\n[2]\n"), status=1)[1]
    assert "add -l" not in penstock(*produce, write("wrong.json", '[\n"a"\n]\n'), status=1)[1]
    penstock(*produce, "-l", "numbers.jsonl")


def a_proto_file_may_end_its_lines_with_cr():
    text = '// An invoice.\nsyntax = "proto3";\nmessage Invoice { // one\n  int32 cents = 1;\n}\n'
    shown = set()
    for number, variant in enumerate((text, text.replace("\n", "\r"), text.replace("\n", "\r") + "\n", text.replace("\n", "\r\n"))):
        penstock("schemas", "register", "invoice%d" % number, write("invoice.proto", variant), *registry())
        shown.add(penstock("schemas", "show", "invoice%d" % number, *registry())[0])
    assert len(shown) == 1 and "cents" in shown.pop(), shown
    assert "line 3" in penstock("schemas", "register", "invoice", write("invoice.proto", "// a\r\rmassage A {}\r"), *registry(), status=1)[1]


def names_that_are_probably_not_meant_get_a_warning():
    for number, (name, words) in enumerate((("bob\u00a0", "no-break space"), ("b\u200bob", "invisible"), ("${USER}", "has a variable"),
                                            ("$USER", "has a variable"), ("\u201cbob\u201d", "typographic quotes"))):
        write("access.yaml", json.dumps({"acls": [{"deny": name, "operations": "read", "topic": "t%d" % number},
                                                  {"allow": "ann", "operations": "read", "group": name}],
                                         "quotas": [{"user": name, "producer_byte_rate": 1000}]}, ensure_ascii=False))
        assert check("\n".join([*AUTHORIZER, "penstock.apply.file=access.yaml"])).count(words) == 3, name
        assert penstock("apply", "access.yaml", "--execute")[1].count(words) == 3, name
        assert words in check("super.users=User:ann;User:%s\n" % name), name
        for command in (("acls", "deny", name, "write", "topic", "t"), ("acls", "list", name), ("quotas", "set", "-c", name, "producer_byte_rate=1000"),
                        ("kafka-acls", "--bootstrap-server", "127.0.0.1:%d" % broker.port, "--add", "--deny-principal", "User:" + name, "--topic", "k")):
            assert words in penstock(*command)[1], command
        with urllib.request.urlopen("http://127.0.0.1:%d/api/v1/acls" % broker.http_port, timeout=60) as response:
            listed = [acl for acl in json.load(response)["acls"] if acl["principal"] == "User:" + name]
        assert len(listed) == 3 and all(words in acl["warning"] for acl in listed), listed
    assert "has a variable" in penstock("users", "add", "${USER}", "--password-file", write("password", "secret"))[1]
    broker.wait_for_event(" acl.flawed ")
    japanese, persian = "CN=\u5c71\u7530\u3000\u592a\u90ce", "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627"
    for name in "HOST$", "j\u00fcrgen", "CN=Ann Lee", "MSSQL$SQLEXPRESS", japanese, persian:
        assert penstock("acls", "allow", name, "read", "group", "$Default")[1] == "", name
    for name in "\u5c71\u7530\u3000", "j\u00fc\u200crgen", "\u00e9\u00a0\u00e9", "app-$STAGE", "app${STAGE}":
        assert "warning" in penstock("acls", "allow", name, "read", "group", "g")[1], name


def flags_of_kafka_name_our_equivalent():
    assert "'--from-beginning'; use -o beginning" in penstock("consume", "--topic", "t", "--from-beginning", status=2)[1]
    assert "use penstock topics create TOPIC..." in penstock("topics", "--create", "--topic", "t", status=2)[1]
    assert "hush" not in penstock("produce", "t", "--producer-property=sasl.password=hush", status=2)[1]
    assert "the command comes first" in penstock("--partitions", "3", "topics", "create", status=2)[1]
    assert "use --set" in check("", "--override", "a=b", status=2) and "with -c FILE" in check("", "server.properties", status=2)
    without_equivalent = {"--exclude-internal", "--exclude-internal-topics", "--type", "--timeout"}
    for tool, command in (("topics", "topics"), ("console-producer", "produce"), ("console-consumer", "consume"), ("consumer-groups", "groups"),
                          ("configs", "configs"), ("acls", "acls"), ("get-offsets", "offsets")):
        flags = set(re.findall(r"^ +(--[a-z.-]+)", penstock("kafka-" + tool, "--help")[0], re.M))
        assert len(flags) > 4, tool
        for flag in flags - without_equivalent:
            said = penstock(command, flag, "1", "--no-such-flag", status=2)[1]
            assert "unknown option '%s'\n" % flag not in said, (command, flag)
            advice = said.splitlines()[0].partition("'; ")[2]
            helps = "".join(penstock(named, "--help")[0] for named in re.findall(r"penstock (\w+)", advice) + [command])
            for ours in re.findall(r"(?<= )--?[A-Za-z][a-z-]*", advice):
                assert re.search(r" %s\b" % ours, helps), (flag, advice)


def a_filtered_topic_that_can_never_grow_gets_a_warning():
    def create(*words, status=0):
        return penstock("topics", "create", "-c", "penstock.copy.of=three", *words, status=status)[1]

    penstock("topics", "create", "three", "-p", "3")
    said = create("one", "another").splitlines()
    assert len(said) == 2 and all("has fewer partitions than its source three (1 instead of 3)" in line and "-p 3" in line for line in said), said
    assert "warning: two has fewer" in create("two", "-p", "2")
    assert create("equal", "-p", "3") == create("four", "-p", "4") == create("one", "--if-not-exists") == ""
    assert "warning" not in create("one", status=1)
    penstock("topics", "delete", "one")
    assert create("one", "-p", "3") == ""
    assert "filtered topic equal would have fewer" in penstock("topics", "partitions", "three", "4", "--validate-only")[1]
    assert penstock("topics", "partitions", "one", "5")[1] == ""
    said = penstock("topics", "partitions", "three", "4")[1].splitlines()
    assert sorted(line.split("filtered topic ")[1].split()[0] for line in said) == ["another", "equal", "two"], said
    plan = "topics: [{name: three, partitions: 6}, {name: one, partitions: 6}]"
    for flag, tense in ("--dry-run", "would have"), ("--execute", "now has"):
        said = penstock("apply", "-", flag, data=plan)[1]
        assert sorted(re.findall(r"filtered topic (\w+) %s fewer" % tense, said)) == ["another", "equal", "four", "two"], said
    assert penstock("apply", "-", data="topics: [{name: three, partitions: 6}, {name: unrelated}]")[1] == ""


try:
    run(every_path_of_the_broker_is_checked, right_values_get_no_warning, a_start_warns_and_keeps_the_meaning,
        a_key_with_two_values_in_one_file_is_named, the_files_that_certs_writes_get_no_warning, a_clients_settings_are_checked_too,
        a_wrong_unit_names_the_right_ones, blank_lines_with_keys_are_skipped_but_counted, a_file_of_json_lines_points_to_its_flag,
        a_proto_file_may_end_its_lines_with_cr, names_that_are_probably_not_meant_get_a_warning, flags_of_kafka_name_our_equivalent,
        a_filtered_topic_that_can_never_grow_gets_a_warning)
finally:
    broker.kill()
