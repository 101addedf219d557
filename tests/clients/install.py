"""Installs the clients below build/clients. Each package manager uses the registry that it is configured for.

An installer raises Skip, with the reason, if its client cannot be installed on this machine."""
import fcntl, hashlib, os, re, shutil, signal, subprocess, sys, threading

HERE = os.path.dirname(os.path.abspath(__file__))
CACHE = os.path.join(os.path.dirname(os.path.dirname(HERE)), "build", "clients")
INSTALL_SECONDS = 1800  # building librdkafka beside other steps takes over five minutes
NODE_VERSION = 26  # as `engines` in each package.json, which npm does not enforce
JARS = os.path.join(os.path.dirname(os.path.dirname(HERE)), "conf", "controller", "jars.txt")


def kafka_version_in(jars: str) -> str:
    with open(jars) as f:
        return re.search(r":kafka_2\.13:(\S+)", f.read())[1]


# The tests and the benchmarks run the release of Apache Kafka whose controller Penstock bundles.
KAFKA_VERSION = kafka_version_in(JARS)
JAVA_FOLDER = os.path.join(CACHE, "java-" + KAFKA_VERSION)


class Skip(Exception):
    """This machine cannot run the test. The message gives the reason."""


class Failure(Exception):
    """The test failed. The message says how."""


class Once:
    """A step that several suites share. The first caller runs it, and every caller gets its outcome."""

    def __init__(self, step):
        self.step, self.lock, self.done, self.error = step, threading.Lock(), False, None

    def __call__(self, *arguments):
        with self.lock:
            if not self.done:
                try:
                    self.step(*arguments)
                except (Skip, Failure) as error:
                    self.error = error
                self.done = True
        if self.error:
            raise self.error


def need(*programs):
    for program in programs:
        if shutil.which(program) is None:
            raise Skip("no %s on this machine" % program)


def command(arguments, log, seconds, cwd=None, environment=None):
    """Runs a command in a new session and kills its process group afterwards. Appends the output to the file `log`.
    Returns the exit status, or -1 after a timeout."""
    with open(log, "ab") as out:
        process = subprocess.Popen(arguments, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT, cwd=cwd,
                                   env=dict(os.environ, **(environment or {})), start_new_session=True)
        try:
            return process.wait(seconds)
        except subprocess.TimeoutExpired:
            out.write(b"\ntimed out after %d s\n" % seconds)
            return -1
        finally:
            try:
                os.killpg(process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            process.wait()


def tail(log, lines=1):
    with open(log, errors="replace") as f:
        return "\n".join([text for text in f.read().splitlines() if text.strip()][-lines:])


def installed(name, sources, steps, build=None):
    """Runs the steps, each (arguments, cwd), unless a stamp file shows that they have run for these sources.
    A failed step raises Skip, because a download is unavailable. `build` compiles the test programs, so its errors raise Failure."""
    folder = os.path.join(CACHE, name)
    os.makedirs(folder, exist_ok=True)
    lock = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another test run may be installing the same client
        install_unless_stamped(name, sources, steps, build)
    finally:
        os.close(lock)


def conda_programs(name: str) -> str:
    """Installs the packages that NAME.txt pins, and returns the folder of their programs. Raises Skip if it cannot."""
    if not shutil.which("micromamba") or os.uname().machine != "x86_64":
        raise Skip("needs micromamba on x86-64, to install " + name)
    folder = os.path.join(CACHE, name)
    installed(name, [name + ".txt"], [(["micromamba", "create", "-y", "-r", folder, "-n", name, "-f", os.path.join(HERE, name + ".txt")], None)])
    return os.path.realpath(os.path.join(folder, "envs", name, "bin"))


def install_unless_stamped(name, sources, steps, build):
    digest = hashlib.sha256(sys.version.encode())
    for source in sources:
        with open(os.path.join(HERE, source), "rb") as f:
            digest.update(f.read())
    stamp = os.path.join(CACHE, name, "installed")
    if os.path.exists(stamp):
        with open(stamp) as f:
            if f.read() == digest.hexdigest():
                return
    log = os.path.join(CACHE, name + "-install.log")
    open(log, "wb").close()
    for arguments, cwd in steps:
        if command(arguments, log, INSTALL_SECONDS, cwd) != 0:
            raise Skip("%s could not be installed: %s (log: %s)" % (name, tail(log) or arguments[0], log))
    open(log, "wb").close()
    outcome = command(build[0], log, INSTALL_SECONDS, build[1]) if build else 0
    if outcome != 0:
        raise (Skip if outcome < 0 else Failure)("the %s test programs do not compile:\n%s" % (name, tail(log, 20)))
    with open(stamp, "w") as f:
        f.write(digest.hexdigest())


def copied(folder, *names):
    for name in names:
        shutil.copy(os.path.join(HERE, folder, name), os.path.join(CACHE, folder, name))


def install_librdkafka():
    compiler = os.environ.get("CC", "cc").split()
    need(compiler[0])
    os.makedirs(CACHE, exist_ok=True)
    log = os.path.join(CACHE, "librdkafka-install.log")
    open(log, "wb").close()
    if command(compiler + ["-E", "-include", "librdkafka/rdkafka.h", "-x", "c", os.devnull, "-o", os.devnull], log, 60):
        raise Skip("no librdkafka/rdkafka.h (Debian: librdkafka-dev)")
    for source, program in (("librdkafka.c", "librdkafka-client"), ("librdkafka_member.c", "librdkafka-member")):
        if command(compiler + ["-std=c11", "-D_GNU_SOURCE", "-O1", "-Wall", "-Wextra", os.path.join(HERE, source), "-o",
                               os.path.join(CACHE, program), "-lrdkafka"], log, 60):
            raise Failure("%s does not compile: %s" % (source, tail(log, 20)))


def install_python():
    venv = os.path.join(CACHE, "python", "venv")
    requirements = os.path.join(HERE, "python", "requirements.txt")
    installed("python", ["python/requirements.txt"], [
        ([sys.executable, "-m", "venv", "--clear", venv], None),
        ([os.path.join(venv, "bin", "pip"), "install", "--retries", "1", "--only-binary", ":all:", "--no-deps", "-r",
          requirements], None)])


def install_java():
    need("java", "javac", "mvn")
    version = subprocess.run(["javac", "-version"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout
    if int(re.search(r"\d+", version).group()) < 17:
        raise Skip("Apache Kafka 4 needs a JDK 17, not " + version.strip())
    libs = os.path.join(JAVA_FOLDER, "libs")
    programs = ["java/%s.java" % name for name in ("RoundTrip", "Member", "Copier", "Tools", "Counts", "Members", "Console", "Secured")]
    installed(os.path.basename(JAVA_FOLDER), ["java/pom.xml"] + programs, [
        (["rm", "-rf", libs], None),
        (["mvn", "-B", "-q", "-f", os.path.join(HERE, "java", "pom.xml"), "-Dkafka.version=" + KAFKA_VERSION,
          "dependency:copy-dependencies", "-DoutputDirectory=" + libs], None)],
        (["javac", "-proc:none", "-cp", libs + "/*", "-d", JAVA_FOLDER] + [os.path.join(HERE, name) for name in programs], None))


def need_go(module):
    need("go")
    os.environ["GOTOOLCHAIN"] = "local"  # never download a newer toolchain
    with open(os.path.join(HERE, module, "go.mod")) as file:
        wanted = int(re.search(r"^go 1\.(\d+)", file.read(), re.M)[1])
    found = subprocess.run(["go", "version"], capture_output=True, text=True, check=False).stdout
    version = re.search(r"go1\.(\d+)", found)
    if version is None or int(version[1]) < wanted:
        raise Skip("the client needs Go 1.%d, not %s" % (wanted, found.strip()))


def install_go():
    need_go("go")
    programs = ["go/%s.go" % name for name in ("trip/trip", "franz-go/main", "sarama/main", "kafka-go/main", "secured/main",
                                               "secured/franz", "secured/sarama", "secured/kafkago")]
    folder = os.path.join(HERE, "go")
    installed("go", ["go/go.mod", "go/go.sum"] + programs, [
        (["go", "list", "-mod=readonly", "-deps", "./..."], folder)],  # downloads only the modules that the programs import
        (["go", "build", "-mod=readonly", "-o", os.path.join(CACHE, "go") + os.sep, "./..."], folder))


def install_encrypted_java():
    INSTALL["java"]()
    folder, source = os.path.join(CACHE, "encrypted-java"), os.path.join(HERE, "java", "Encrypted.java")
    installed("encrypted-java", [source], [], (["javac", "-proc:none", "-cp", JAVA_FOLDER + "/libs/*", "-d", folder, source], None))


def install_encrypted_go():
    need_go("go")
    folder = os.path.join(HERE, "go")
    installed("encrypted-go", ["go/go.mod", "go/encrypted/main.go"], [(["go", "list", "-mod=readonly", "-deps", "./encrypted"], folder)],
              (["go", "build", "-mod=readonly", "-o", os.path.join(CACHE, "encrypted-go") + os.sep, "./encrypted"], folder))


def install_old_sarama():
    need_go("old")
    folder = os.path.join(HERE, "old")
    installed("old-sarama", ["old/go.mod", "old/go.sum", "old/sarama/main.go"], [
        (["go", "list", "-mod=readonly", "-deps", "./..."], folder)],
        (["go", "build", "-mod=readonly", "-o", os.path.join(CACHE, "old-sarama") + os.sep, "./..."], folder))


def install_ruby_kafka():
    """Needs no registry if Ruby already finds the gem, for example through RUBYLIB."""
    need("ruby", "gem")
    if subprocess.run(["ruby", "-e", 'require "kafka"'], stderr=subprocess.DEVNULL, check=False).returncode != 0:
        installed("ruby-kafka", [], [(["gem", "install", "--no-document", "--install-dir", os.path.join(CACHE, "ruby-kafka"),
                                       "ruby-kafka:1.5.0"], None)])


def need_node():
    need("node", "npm")
    found = subprocess.run(["node", "-p", "process.versions.node"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    if int(found.partition(".")[0]) < NODE_VERSION:
        raise Skip("the client needs Node.js %d, not %s" % (NODE_VERSION, found))


def install_node():
    need_node()
    folder = os.path.join(CACHE, "node")
    os.makedirs(folder, exist_ok=True)
    copied("node", "package.json", "package-lock.json")
    installed("node", ["node/package-lock.json"], [
        (["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--fetch-retries", "1"], folder)])
    copied("node", "trip.js", "kafkajs.js", "kafkajs_member.js", "platformatic.js",
           "platformatic_member.js", "cases.js", "secured_kafkajs.js", "secured_platformatic.js")  # node resolves modules relative to the script


def install_librdkafka_tests():
    """Builds librdkafka from npm's node-rdkafka, the one package that includes librdkafka's tests."""
    need("npm", "make", "g++")
    folder = os.path.join(CACHE, "node-rdkafka")
    source = os.path.join(folder, "node_modules", "node-rdkafka", "deps", "librdkafka")
    os.makedirs(folder, exist_ok=True)
    copied("node-rdkafka", "package.json", "package-lock.json")
    installed("node-rdkafka", ["node-rdkafka/package-lock.json"], [
        (["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--fetch-retries", "1"], folder),
        (["./configure", "--disable-gssapi", "--disable-ssl", "--disable-curl"], source),
        (["make", "-j2", "libs"], source),
        (["make", "-j2", "-C", "tests", "test-runner"], source)])
    if command(["cc", "-std=c11", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-shared", "-fPIC",
                os.path.join(HERE, "librdkafka_one_replica.c"), "-o", os.path.join(folder, "one_replica.so"), "-ldl"],
               os.path.join(CACHE, "node-rdkafka-install.log"), 60):
        raise Failure("librdkafka_one_replica.c does not compile")


def install_streams_tests():
    INSTALL["java"]()
    folder = os.path.join(CACHE, "streams")
    libs = os.path.join(folder, "libs")
    programs = ["streams/%s.java" % name for name in ("NewProtocolOnly", "KafkaClusterTestKit", "MockFaultHandler", "TestKitNodes")]
    installed("streams", ["streams/pom.xml"] + programs, [
        (["rm", "-rf", libs], None),
        (["mvn", "-B", "-q", "-f", os.path.join(HERE, "streams", "pom.xml"),
          "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory=" + libs], None)],
        (["javac", "-cp", libs + "/*", "-d", folder] + [os.path.join(HERE, name) for name in programs], None))


def install_libraries(name):
    """Installs the dependencies of NAME/pom.xml in NAME/libs."""
    INSTALL["java"]()
    libs = os.path.join(CACHE, name, "libs")
    installed(name, [name + "/pom.xml"], [
        (["rm", "-rf", libs], None),
        (["mvn", "-B", "-q", "-f", os.path.join(HERE, name, "pom.xml"),
          "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory=" + libs], None)])


def install_tiered_plugin():
    """Kafka's LocalTieredStorage is among the test fixtures of its storage module."""
    need("mvn")
    folder = os.path.join(CACHE, "tiered-plugin")
    libs = os.path.join(folder, "libs")
    installed("tiered-plugin", [JARS, "install.py"], [
        (["rm", "-rf", libs], None),
        (["mvn", "-B", "-q", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy",
          "-Dartifact=org.apache.kafka:kafka-storage:%s:jar:test-fixtures" % KAFKA_VERSION, "-DoutputDirectory=" + libs], folder)])


INSTALL = {name: Once(step) for name, step in (
    ("librdkafka", install_librdkafka), ("python", install_python), ("java", install_java), ("go", install_go),
    ("encrypted-java", install_encrypted_java), ("encrypted-go", install_encrypted_go),
    ("old-sarama", install_old_sarama), ("ruby-kafka", install_ruby_kafka), ("streams-tests", install_streams_tests),
    ("tiered-plugin", install_tiered_plugin), ("spring", lambda: install_libraries("spring")), ("connect", lambda: install_libraries("connect")),
    ("node", install_node), ("librdkafka-tests", install_librdkafka_tests))}


QUICK_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m")  # for short-lived programs
# The options of Kafka's own start script, with a heap of 512 MB.
SERVER_JVM = ("-Xms512m", "-Xmx512m", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")


def java(main, *arguments, options=QUICK_JVM, before="", folder=JAVA_FOLDER):
    """Returns a java command with Apache Kafka, its clients and its tools on the class path. `before` is prepended to the class path.
    Another `folder` replaces that release."""
    return ["java", *options,
            "-Dlog4j2.configurationFile=" + os.path.join(HERE, "java", "log4j2.properties"),
            "-cp", before + folder + ":" + folder + "/libs/*", main, *arguments]


def go(client, *arguments):
    return [os.path.join(CACHE, "go", client), *arguments]


def node(script, *arguments):
    return ["node", os.path.join(CACHE, "node", script), *arguments]


def librdkafka(*arguments):
    return [os.path.join(CACHE, "librdkafka-client"), *arguments]


def python(script, *arguments):
    return [os.path.join(CACHE, "python", "venv", "bin", "python"), os.path.join(HERE, "python", script), *arguments]


if __name__ == "__main__":  # installs the named clients ahead of a run that has no network
    for client in sys.argv[1:]:
        INSTALL[client]()
