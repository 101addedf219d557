"""Setups written for Apache's, Confluent's and Bitnami's images: variables, mounted files, users and certificates.

A temporary directory stands for the container's root.  test_image.py runs the image itself."""
import os, re, shutil, subprocess

from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
STORES = "tests/vectors/tls/"
CERTS = os.path.join(TMP, "certs")


class Container(Broker):
    count = 0

    def __init__(self, files=(), **variables):
        Container.count += 1
        super().__init__("root%d" % Container.count)
        self.environment = {k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}
        self.environment.update(PENSTOCK_IMAGE_ROOT=self.dir, PENSTOCK_DEFAULT_LOG_DIRS="/var/lib/penstock",
                                PENSTOCK_DEFAULT_LISTENERS="PLAINTEXT://127.0.0.1:0", PENSTOCK_DEFAULT_PENSTOCK_HTTP_LISTENER="",
                                **variables)
        for path, content in dict(files).items():
            self.mount(path, content)

    def mount(self, path, content):
        os.makedirs(os.path.dirname(self.dir + path), exist_ok=True)
        with open(self.dir + path, "wb") as f:
            f.write(content if isinstance(content, bytes) else content.encode())

    def command(self, port=0):
        return [os.path.join(BUILD, "penstockd"), "--environment"]

    def check(self):
        return subprocess.run(self.command() + ["--check-config"], env=self.environment, capture_output=True, text=True, timeout=60)

    def is_refused(self, reason):
        result = self.check()
        assert result.returncode == 2 and reason in result.stderr, result
        return result.stderr

    def admits(self, listener=None, **settings):
        port = self.port_of(listener) if listener else self.port
        options = [word for key, value in settings.items() for word in ("-X", "%s=%s" % (key.replace("_", "."), value))]
        return subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "ping", "-b", "127.0.0.1:%d" % port, *options],
                              capture_output=True, timeout=60).returncode == 0

    def authenticates(self, user, password, mechanism="PLAIN", listener=None):
        return self.admits(listener, security_protocol="SASL_PLAINTEXT", sasl_mechanism=mechanism, sasl_username=user,
                           sasl_password=password)

    def cluster_id(self, folder="/var/lib/penstock"):
        with open(self.dir + folder + "/meta.properties") as f:
            return dict(line.strip().split("=", 1) for line in f if "=" in line)["cluster.id"]


def read(path):
    with open(path, "rb") as f:
        return f.read()


def is_closed_to_anonymous(container):
    try:
        container.client().create_topic("t")
    except Closed:
        return True
    return False


def a_jaas_file_gives_each_listener_its_users():
    file = '\ufeff// users\r\nKafkaServer {\r\n %s\r\n user_alice="a \\"$1" /* user_old="o" */;\r\n %s;\r\n};\r\n' % (JAAS, SCRAM) + \
           'inner.KafkaServer { %s user_node="n"; };\nClient { org.example.Other required a="${b}"; };' % JAAS
    container = Container({"/etc/kafka/secrets/jaas.conf": file},
                          KAFKA_OPTS="-Xss1m -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf",
                          KAFKA_LISTENERS="OUTER://127.0.0.1:0,INNER://127.0.0.1:0,OWN://127.0.0.1:0",
                          KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="OUTER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT",
                          KAFKA_LISTENER_NAME_OWN_PLAIN_SASL_JAAS_CONFIG=JAAS + ' user_own="o";',
                          KAFKA_SASL_ENABLED_MECHANISMS="PLAIN,SCRAM-SHA-256").start()
    wait_for(lambda: container.text().count("daemon.ready") == 3, "all listeners")
    users = {"OUTER": ("alice", 'a "$1'), "INNER": ("node", "n"), "OWN": ("own", "o")}
    for listener in users:
        for home, user in users.items():
            assert container.authenticates(*user, listener=listener) == (home == listener), (listener, user)
    assert not container.authenticates("old", "o") and is_closed_to_anonymous(container)
    container.stop()
    for text, reason in (('KafkaServer {\n%s user_a="hush"\n};' % JAAS, "in line 3"),
                         ('KafkaServer { %s user_a="${hush}"; };' % JAAS, "no Java properties"),
                         ('KafkaServer { org.example.Ldap required a="hush"; };', "PLAIN needs its users"),
                         ('KafkaServer { %s user_a="hush"; }; inner.KafkaServer { };' % JAAS, "expected the class")):
        container.mount("/etc/kafka/secrets/jaas.conf", text)
        assert "hush" not in container.is_refused(reason)
    os.remove(container.dir + "/etc/kafka/secrets/jaas.conf")
    container.is_refused("cannot be read")


def apaches_file_names_and_credentials_open_the_stores():
    secrets = {"key.jks": read(STORES + "ec-key.jks"), "trust.jks": read(STORES + "trust.jks"), "store": "store-secret\r\n",
               "key": "key-secret\n"}
    container = Container({"/etc/kafka/secrets/" + name: content for name, content in secrets.items()},
                          KAFKA_ADVERTISED_LISTENERS="SSL://localhost:9093", KAFKA_SSL_CLIENT_AUTH="required",
                          KAFKA_SSL_KEYSTORE_FILENAME="key.jks", KAFKA_SSL_KEYSTORE_CREDENTIALS="store", KAFKA_SSL_KEY_CREDENTIALS="key",
                          KAFKA_SSL_TRUSTSTORE_FILENAME="trust.jks", KAFKA_SSL_TRUSTSTORE_CREDENTIALS="store")
    assert container.check().returncode == 0, container.check()
    for option in ("-Dcom.sun.net.ssl.checkRevocation=true", "-Xmx1g '-Djdk.tls.disabledAlgorithms=a, b'", "-Djavax.net.ssl.trustStore=/t"):
        container.environment["JAVA_TOOL_OPTIONS"] = option
        container.is_refused("then delete the option")
    del container.environment["JAVA_TOOL_OPTIONS"]
    container.mount("/etc/kafka/secrets/key", "wrong")
    container.is_refused("password")
    os.remove(container.dir + "/etc/kafka/secrets/key")
    container.is_refused("KAFKA_SSL_KEY_CREDENTIALS: cannot read")


def bitnamis_users_authenticate_with_every_mechanism():
    container = Container({"/run/secrets/passwords": 'one,t"wo\n'},
                          KAFKA_CFG_LISTENERS="CLIENT://127.0.0.1:0,INTERNAL://127.0.0.1:0,CONTROLLER://:9093",
                          KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP="CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                          KAFKA_CLIENT_USERS="alice,bob@example.org", KAFKA_CLIENT_PASSWORDS_FILE="/run/secrets/passwords",
                          KAFKA_INTER_BROKER_USER="node", KAFKA_INTER_BROKER_PASSWORD="three").start()
    wait_for(lambda: container.text().count("daemon.ready") == 2, "both listeners")
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        assert container.authenticates("alice", "one", mechanism) and container.authenticates("bob@example.org", 't"wo', mechanism), mechanism
        assert not container.authenticates("user", "bitnami", mechanism)
    assert container.authenticates("node", "three", listener="INTERNAL") and not container.authenticates("node", "three")
    assert is_closed_to_anonymous(container)
    container.mount("/run/secrets/passwords", 'new,t"wo')
    container.restart()
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        assert container.authenticates("alice", "new", mechanism) and not container.authenticates("alice", "one", mechanism), mechanism
        assert container.authenticates("bob@example.org", 't"wo', mechanism), mechanism
    container.stop()
    container.mount("/run/secrets/passwords", "one")
    container.is_refused("one password for each")
    Container(KAFKA_CFG_LISTENERS="SASL_PLAINTEXT://:9092").is_refused("no default password")
    Container(ALLOW_PLAINTEXT_LISTENER="no").is_refused("uses PLAINTEXT")
    assert "clients need no password" in Container(KAFKA_CLIENT_USERS="a", KAFKA_CLIENT_PASSWORDS="b").check().stderr


def bitnamis_certificates_are_found_and_clients_need_one():
    for options in ([], ["--client", "bob"]):
        subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", CERTS, "--host", "127.0.0.1", *options], check=True)
    folder = "/bitnami/kafka/config/certs/kafka."
    blocks = lambda kind: b"".join(re.findall(rb"-----BEGIN %s.*?END %s-----\n" % (kind, kind), read(CERTS + "/broker.pem"), re.S))
    container = Container({folder + "keystore.pem": blocks(b"CERTIFICATE"), folder + "keystore.key": blocks(b"PRIVATE KEY"),
                           folder + "truststore.pem": read(CERTS + "/ca.pem")},
                          KAFKA_CFG_LISTENERS="SSL://127.0.0.1:0,OPEN://127.0.0.1:0", KAFKA_TLS_TYPE="PEM",
                          KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP="SSL:SSL,OPEN:SSL", KAFKA_TLS_OPEN_CLIENT_AUTH="none").start()
    wait_for(lambda: container.text().count("daemon.ready") == 2, "both listeners")
    tls = {"security_protocol": "SSL", "ssl_ca_location": CERTS + "/ca.pem"}
    assert container.admits(**tls, ssl_keystore_type="PEM", ssl_keystore_location=CERTS + "/bob.pem")
    assert container.admits("OPEN", **tls) and not container.admits(**tls)
    container.stop()
    stores = Container({folder + "keystore.jks": read(STORES + "ec-key.p12"), folder + "truststore.jks": read(STORES + "trust.jks")},
                       KAFKA_CFG_LISTENERS="SSL://:9092", KAFKA_CERTIFICATE_PASSWORD="store-secret")
    assert stores.check().returncode == 0, stores.check()


def a_mounted_file_is_read_and_variables_override_it():
    for folder in ("/mnt/shared/config", "/bitnami/kafka/config"):
        container = Container(KAFKA_NODE_ID="3")
        container.mount(folder + "/server.properties", "listeners=SASL_PLAINTEXT://127.0.0.1:0\nnode.id=2\n"
                        "sasl.enabled.mechanisms=SCRAM-SHA-512\nlog.dir=%s/mine\n" % container.dir)
        container.start()
        assert is_closed_to_anonymous(container) and "node.id=3 overrides the file's 2" in container.text(), container.text()
        assert container.cluster_id("/mine") and not os.path.exists(container.dir + "/var/lib/penstock")
        container.stop()
    Container({"/docker-entrypoint-initdb.d/acls.sh": ""}).is_refused("does not run acls.sh")


def another_images_data_is_found_and_keeps_its_cluster_id():
    container = Container(CLUSTER_ID="4L6g3nShT-eMCtK--X86sw").start()
    assert container.client().create_topic("t")[0] == 0 and container.cluster_id() == "4L6g3nShT-eMCtK--X86sw"
    container.stop()
    os.makedirs(container.dir + "/var/lib/kafka")
    shutil.move(container.dir + "/var/lib/penstock", container.dir + "/var/lib/kafka/data")
    container.environment["CLUSTER_ID"] = "MkU3OEVBNTcwNTJENDM2Qk"
    assert container.start().client().fetch("t", 0)[0] == 0
    assert container.cluster_id("/var/lib/kafka/data") == "4L6g3nShT-eMCtK--X86sw" and "only to new directories" in container.text()
    container.stop()
    container.environment["KAFKA_LOG_DIRS"] = container.dir + "/other"
    assert "/var/lib/kafka/data holds a broker's data" in container.check().stderr
    Container(CLUSTER_ID="a\nnode.id=5").is_refused("a cluster id")


def an_unused_volume_is_refused():
    """A link to /proc stands for a mount, which would need root."""
    container = Container().start()
    assert "the data directory is %s/var/lib/penstock" % container.dir in container.text()
    container.stop()
    for path in "/var/lib/kafka/data", "/var/lib/redpanda/data", "/kafka", "/opt/kafka/data":
        os.makedirs(os.path.dirname(container.dir + path), exist_ok=True)
        os.symlink("/proc", container.dir + path)
        container.is_refused("the volume at %s is not used" % path)
        assert ("mount it read-only" in container.check().stderr) == (path != "/var/lib/kafka/data")
        os.remove(container.dir + path)
    container.environment["KAFKA_LOG_DIRS"] = container.dir + "/data/logs"
    assert container.check().returncode == 0
    os.symlink("/proc", container.dir + "/data")
    container.is_refused("/data is not used")
    assert container.launch().process.wait(60) == 2


def an_ordinary_kraft_node_causes_no_warning():
    said = Container({"/opt/kafka/config/server.properties": "node.id=1"}, KAFKA_BROKER_ID="1", KAFKA_PROCESS_ROLES="broker,controller",
                     KAFKA_LISTENERS="PLAINTEXT://:9092,CONTROLLER://:9093", KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER").check()
    assert said.returncode == 0 and not re.search("warning: .*(CONTROLLER|broker.id)", said.stderr), said


def several_nodes_never_start_as_separate_clusters():
    both = {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_NODE_ID": "1"}
    for variables in (dict(KAFKA_CONTROLLER_QUORUM_VOTERS="1@a:9093,2@b:9093"),
                      dict(both, KAFKA_CONTROLLER_QUORUM_VOTERS="1@a:9093", KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="a:9093,b:9093"),
                      dict(both, KAFKA_INITIAL_CONTROLLERS="1@a:9093:x,2@b:9093:y"),
                      {"KAFKA_ZOOKEEPER_CONNECT": "z:2181", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "3"}):
        Container(**variables).is_refused("would start a separate cluster")
    assert Container(KAFKA_ZOOKEEPER_CONNECT="z:2181", KAFKA_BROKER_ID="1").check().returncode == 0
    assert Container(KAFKA_CFG_LISTENERS="PLAINTEXT://:9092", KAFKA_CFG_ADVERTISED_LISTENERS="PLAINTEXT://:9092").check().returncode == 0


def metadata_log_dir_holds_the_metadata():
    meta = os.path.join(TMP, "meta")
    broker = Broker("separate", ["metadata.log.dir=" + meta, "penstock.http.listener="]).start()
    assert broker.client().create_topic("t")[0] == 0 and broker.client().produce("t", batch([b"kept"]))[0] == 0
    assert broker.restart().client().read_all("t") == [b"kept"]
    assert "__cluster_metadata-0" in os.listdir(meta) and "__cluster_metadata-0" not in os.listdir(broker.dir)

    def refusal(other):
        result = subprocess.run(other.command(), capture_output=True, text=True, timeout=60)
        assert result.returncode == 1, result
        return result.stderr

    assert "error: metadata.log.dir" in refusal(Broker("second", broker.settings))  # it is locked
    broker.stop()
    for wrong in ("", os.path.join(TMP, "unmounted")):
        assert "no directory has __cluster_metadata-0" in refusal(Broker("separate", ["metadata.log.dir=" + wrong, broker.settings[1]]))
    Broker("foreign", broker.settings[1:]).start().stop()
    shutil.rmtree(os.path.join(TMP, "foreign", "__cluster_metadata-0"))
    assert "use a directory of that cluster" in refusal(Broker("foreign", broker.settings))
    shutil.move(meta + "/__cluster_metadata-0", broker.dir)  # where a version that ignored the setting has put it
    assert broker.start().client().read_all("t") == [b"kept"] and "metadata.log.dir is not used" in broker.text()
    broker.stop()


def an_upgrade_keeps_the_data_in_the_images_directory():
    """Earlier images stored their data in /var/lib/penstock whatever these settings said."""
    container = Container().start()
    assert container.client().create_topic("t")[0] == 0
    container.stop()
    for name in ("KAFKA_LOG_DIR", "KAFKA_CFG_LOG_DIRS"):
        container.environment[name] = container.dir + "/new"
        assert container.start().client().fetch("t", 0)[0] == 0, name
        container.stop()
        assert "the broker uses %s/var/lib/penstock" % container.dir in container.check().stderr, name
        del container.environment[name]
    container.mount("/mnt/shared/config/server.properties", "log.dirs=%s/new" % container.dir)
    assert container.start().client().fetch("t", 0)[0] == 0 and not os.path.exists(container.dir + "/new")
    container.stop()
    shutil.copytree(container.dir + "/var/lib/penstock", container.dir + "/new")
    assert "holds a broker's data, but log.dirs is %s/new" % container.dir in container.check().stderr


def a_stale_metadata_log_is_not_used_while_a_directory_is_offline():
    meta, first, second = (os.path.join(TMP, "stale-" + name) for name in ("meta", "first", "second"))
    broker = Broker("stale", ["metadata.log.dir=" + meta, "log.dirs=%s,%s" % (first, second), "penstock.http.listener="])
    broker.start().stop()
    shutil.copytree(meta + "/__cluster_metadata-0", first + "/__cluster_metadata-0")  # from now on the live copy
    for topic in ("a", "b"):
        assert broker.start().client().create_topic(topic, 2)[0] == 0
        assert broker.client().produce(topic, batch([b"kept"]))[0] == 0
        broker.stop()
    os.rename(first, first + ".away")
    open(first, "w").close()
    result = subprocess.run(broker.command(), capture_output=True, text=True, timeout=15)
    assert result.returncode == 1 and "a directory that cannot be used" in result.stderr, result
    assert not [name for name in os.listdir(second) if name.endswith("-stray")]
    os.remove(first)
    os.rename(first + ".away", first)
    assert [broker.start().client().read_all("a"), broker.client().read_all("b")] == [[b"kept"]] * 2
    broker.stop()


def only_bitnamis_key_stores_require_client_certificates():
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", CERTS + "2", "--host", "127.0.0.1"], check=True)
    store, ca = CERTS + "2/broker.pem", CERTS + "2/ca.pem"
    for names, is_open in ((["KAFKA_SSL"], True), (["KAFKA_SSL", "KAFKA_CFG_SSL"], True), (["KAFKA_CFG_SSL"], False),
                           (["KAFKA_CFG_LISTENER_NAME_SSL_SSL"], False)):
        container = Container(KAFKA_LISTENERS="SSL://127.0.0.1:0", KAFKA_SSL_TRUSTSTORE_LOCATION=ca, ALLOW_PLAINTEXT_LISTENER="yes",
                              **{name + "_KEYSTORE_LOCATION": store for name in names}).start()
        assert container.admits(security_protocol="SSL", ssl_ca_location=ca) == is_open, names
        container.stop()


def a_node_and_a_client_cannot_share_a_name_with_two_passwords():
    variables = {"KAFKA_CFG_LISTENERS": "INTERNAL://127.0.0.1:0", "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "INTERNAL:SASL_PLAINTEXT",
                 "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "SCRAM-SHA-256", "KAFKA_CLIENT_PASSWORDS": "hush1"}
    assert "hush" not in Container(KAFKA_INTER_BROKER_PASSWORD="hush2", **variables).is_refused("two different passwords")
    container = Container(KAFKA_INTER_BROKER_PASSWORD="hush1", **variables).start()
    assert container.authenticates("user", "hush1") and container.authenticates("user", "hush1", "SCRAM-SHA-256")
    container.stop()


LOGIN = {"KAFKA_LISTENERS": "LOGIN://127.0.0.1:0", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "LOGIN:SASL_PLAINTEXT",
         "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN"}
JAAS_VARIABLE = "KAFKA_LISTENER_NAME_LOGIN_PLAIN_SASL_JAAS_CONFIG"


def a_compose_file_may_spread_its_values_over_lines():
    """The values are those that YAML makes of a block after |, and of plain text on several lines."""
    protocols = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "OTHER:SSL,\\\n  LOGIN:SASL_PLAINTEXT\n"}
    for name, users in ((JAAS_VARIABLE, ' \\\nuser_bob="rose" \\\nuser_ann="tu$lip";\n'), (JAAS_VARIABLE, r' \ user_ann=\"tu$lip\" ;'),
                        (JAAS_VARIABLE.replace("KAFKA_", "KAFKA_CFG_"), ' \\\nuser_ann=\\"tu$lip\\";\n')):
        container = Container(**LOGIN | protocols | {name: JAAS + users})
        checked = container.check().stderr
        assert container.start().authenticates("ann", "tu$lip")
        for said in checked, read(container.log).decode():
            assert said.count(name + ": its backslashes") == 1 and "$lip" not in said
        container.stop()


def check_that_bob_is_denied(rule, write_pem, name="bob"):
    certs = CERTS + "-rule%d" % Container.count
    for options in ["--host", "127.0.0.1"], ["--client", "ann"], ["--client", "bob"]:
        subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", certs, *options], check=True)
    container = Container(KAFKA_LISTENERS="SSL://127.0.0.1:0", KAFKA_SSL_KEYSTORE_LOCATION=certs + "/broker.pem", KAFKA_SSL_CLIENT_AUTH="required",
                          KAFKA_SSL_TRUSTSTORE_TYPE="PEM", KAFKA_SSL_TRUSTSTORE_CERTIFICATES=write_pem(read(certs + "/ca.pem").decode()),
                          KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                          KAFKA_SUPER_USERS="User:ann;User:CN=ann", KAFKA_SSL_PRINCIPAL_MAPPING_RULES=rule).start()

    def succeeds(user, line):
        login = ["-Xsecurity.protocol=SSL", "-Xssl.ca.location=%s/ca.pem" % certs, "-Xssl.keystore.location=%s/%s.pem" % (certs, user)]
        return subprocess.run([os.path.join(BUILD, "penstock"), *line.split(), "-b", "127.0.0.1:%d" % container.port, *login], timeout=60).returncode == 0

    assert succeeds("ann", "topics create pay") and succeeds("ann", "acls allow * read topic pay") and succeeds("bob", "consume pay -e")
    assert succeeds("ann", "acls deny %s read topic pay" % name) and not succeeds("bob", "consume pay -e")
    container.stop()


def a_mapping_rule_for_kafkas_image_keeps_a_denied_user_out():
    for write_pem in str, lambda text: text.replace("\n", r"\n"):
        check_that_bob_is_denied(r"RULE:^CN=(\\w+)$/$1/,DEFAULT", write_pem)
    check_that_bob_is_denied(r"RULE:^CN=M\u00fcller$/m/,\nRULE:^CN=([^,\\\\]+)$/$1/,\nDEFAULT", str)


def a_rule_may_give_a_name_with_a_backslash():
    check_that_bob_is_denied(r"RULE:^CN=(b.*)$/CORP\\\\$1/,DEFAULT", str, r"CORP\bob")
    # The escapes would leave \$1, and so give all users the same name.
    for name, rule in (("KAFKA_SSL_PRINCIPAL_MAPPING_RULES", r"RULE:^CN=(b.*)$/CORP\\$1/,DEFAULT"),
                       ("KAFKA_SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES", r"RULE:[1:$1](.*)s/(.*)/CORP\\$1/")):
        Container(**{name: rule}).is_refused(name + r": \\$1 would put the text $1 into each user's name")


def a_backslash_that_java_would_drop_stops_the_start():
    for rule in r"RULE:^CN=(\w+)$/$1/", r"RULE:^CN=([^,]*).*$/\$1/", r"RULE:^CN=(\\w+)\.?$/$1/", r"RULE:^CN=(.*)\$/$1/":
        Container(KAFKA_SSL_PRINCIPAL_MAPPING_RULES=rule).is_refused("KAFKA_SSL_PRINCIPAL_MAPPING_RULES: the backslash at byte")
    Container(KAFKA_SUPER_USERS=r"User:CN=a\,OU=b").is_refused("KAFKA_SUPER_USERS: the backslash at byte 10")


def names_with_escapes_are_the_users_that_they_are_in_kafka():
    certs = CERTS + "-names"
    for options in ["--host", "127.0.0.1"], ["--client", "ann"]:
        subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", certs, *options], check=True)
    login = ["-Xsecurity.protocol=SSL", "-Xssl.ca.location=%s/ca.pem" % certs, "-Xssl.keystore.location=%s/ann.pem" % certs]
    for name, super_user, is_same in ((r"M\u00fcller", "M\u00fcller", True), ("a b", r"a\ b", True), ("a b", r"a\\ b", False)):
        container = Container(KAFKA_LISTENERS="SSL://127.0.0.1:0", KAFKA_SSL_KEYSTORE_LOCATION=certs + "/broker.pem", KAFKA_SSL_CLIENT_AUTH="required",
                              KAFKA_SSL_TRUSTSTORE_LOCATION=certs + "/ca.pem", KAFKA_SUPER_USERS="User:" + super_user,
                              KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                              KAFKA_SSL_PRINCIPAL_MAPPING_RULES=r"RULE:^CN=bob$/bob/,\nRULE:^CN=ann$/%s/,\nDEFAULT" % name).start()
        created = subprocess.run([os.path.join(BUILD, "penstock"), "topics", "create", "t", "-b", "127.0.0.1:%d" % container.port, *login], timeout=60)
        assert (created.returncode == 0) == is_same, (name, super_user)
        container.stop()


def a_value_from_a_file_has_no_escapes():
    files = {"/jaas": "\ufeff" + JAAS + r' user_ann="a\\b";' + "\r\n"}
    container = Container(files, **LOGIN, **{JAAS_VARIABLE + "_FILE": "/jaas"}).start()
    assert container.authenticates("ann", r"a\b") and "backslash" not in read(container.log).decode()
    container.stop()


def a_file_in_utf16_is_refused():
    for encoding, reason in ("utf-16", "iconv -f UTF-16"), ("utf-16-le", "save it as UTF-8"):
        for path, variables in (("/etc/kafka/docker/server.properties", {}), ("/rack", {"KAFKA_BROKER_RACK_FILE": "/rack"}),
                                ("/jaas", LOGIN | {"KAFKA_OPTS": "-Djava.security.auth.login.config=/jaas"})):
            Container({path: "num.partitions=2\r\n".encode(encoding)}, **variables).is_refused(reason)
        path = os.path.join(TMP, encoding)
        with open(path, "w", encoding=encoding) as f:
            f.write("acls: []\r\n")
        for variables in ({"KAFKA_BROKER_RACK": "${file:%s:acls}" % path}, {"KAFKA_BROKER_RACK": "${dir:%s:%s}" % (TMP, encoding)},
                          {"KAFKA_PENSTOCK_APPLY_FILE": path}):
            Container(**variables).is_refused(reason)


def check_that_ann_logs_in(written, password):
    container = Container(**LOGIN, **{JAAS_VARIABLE: JAAS + ' user_ann="%s";' % written}).start()
    assert container.authenticates("ann", password) and not container.authenticates("ann", password.replace("\\", ""))
    container.stop()


def check_that_the_key_store_opens(written, password):
    certs = CERTS + "-password%d" % Container.count
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", certs, "--host", "127.0.0.1"], check=True)
    subprocess.run(["openssl", "pkcs12", "-export", "-in", "broker.pem", "-out", "store.p12", "-passout", "pass:" + password], cwd=certs, check=True)
    result = Container(KAFKA_LISTENERS="SSL://127.0.0.1:0", KAFKA_SSL_KEYSTORE_LOCATION=certs + "/store.p12",
                       KAFKA_SSL_KEYSTORE_PASSWORD=written).check()
    assert result.returncode == 0, result


def a_password_has_the_escapes_too():
    check_that_ann_logs_in(r"pa\\\\ss", r"pa\ss")
    check_that_the_key_store_opens(r"x\\t\=7", r"x\t=7")


def a_continued_jaas_value_has_its_backslashes_doubled():
    check_that_ann_logs_in(r'pa\\\\ss" \ user_bob="rose', r"pa\ss")


run(a_jaas_file_gives_each_listener_its_users, apaches_file_names_and_credentials_open_the_stores,
    bitnamis_users_authenticate_with_every_mechanism, bitnamis_certificates_are_found_and_clients_need_one,
    a_mounted_file_is_read_and_variables_override_it, another_images_data_is_found_and_keeps_its_cluster_id,
    an_unused_volume_is_refused,
    an_ordinary_kraft_node_causes_no_warning, several_nodes_never_start_as_separate_clusters, metadata_log_dir_holds_the_metadata,
    an_upgrade_keeps_the_data_in_the_images_directory, a_stale_metadata_log_is_not_used_while_a_directory_is_offline,
    only_bitnamis_key_stores_require_client_certificates, a_node_and_a_client_cannot_share_a_name_with_two_passwords,
    a_compose_file_may_spread_its_values_over_lines, a_mapping_rule_for_kafkas_image_keeps_a_denied_user_out,
    a_backslash_that_java_would_drop_stops_the_start, a_value_from_a_file_has_no_escapes, a_file_in_utf16_is_refused,
    a_password_has_the_escapes_too, a_continued_jaas_value_has_its_backslashes_doubled,
    a_rule_may_give_a_name_with_a_backslash, names_with_escapes_are_the_users_that_they_are_in_kafka)
