"""Follows the pages of the manual as a reader does, by running their code blocks. tests/README.md describes the rules."""
import ast, atexit, contextlib, glob, json, os, re, shlex, shutil, signal, socket, struct, subprocess, tempfile, threading
from pathlib import Path

from tests import ROOT
from tests.harness import shown_output
from tests.harness.manual import PROGRAMS, blocks, check_output, prose
from tests.harness.penstock import TMP, reserve_port, wait_for, write_executable

ORDINARY_USER = 65534  # the user and group that most systems call nobody
DAEMON_LINE = re.compile(r"^((?:\w+=\S* +)*penstockd\b(?:[^\n]|(?<=\\)\n)*?(?<!&)&) *(?:#.*)?$", re.M)
CHANGES_THE_MACHINE = re.compile(r"(?:^|[;&|(]) *(sudo|docker|podman|systemctl|kubectl|apt|apt-get|dnf|make|conf/deps\.sh)\b", re.M)
NEEDS_A_READY_BROKER = re.compile(r"\b(curl|penstock doctor)\b")  # The other commands retry while a broker starts.
READS_SEVERAL_PARTITIONS = re.compile(r"\b(consume|receive|search|records)\b")
PORTS = [*range(9092, 9100), 9292, 9294, 9392, 9394, 9492, *range(9644, 9650)]
PORT = re.compile(r"\b(%s)\b" % "|".join(map(str, PORTS)))
SYSTEM_PATH = re.compile(r"(?:(?<=file://)|(?<![\w.}~)\"/-]))/(?:etc/penstock|var/lib|srv)\b")
TEMPORARY_PATH = re.compile(r"(?<![\w.}~-])/tmp\b")

# A person needs longer to type the next command than a broker needs to start, so the script waits for each broker.
PRELUDE = """
set -e -o pipefail
wait_until_ready() {
    until [ -e "$CONTROL/ready.$1" ]; do
        kill -0 "$1"
        sleep 0.01
    done
    rm "$CONTROL/ready.$1"
}
check_properties() {
    penstockd --check-config -c "$@" 2>&1 | tee "$CONTROL/checked" && ! grep -q 'unknown option' "$CONTROL/checked"
}
. "$CONTROL/variables"
"""
EPILOGUE = """
jobs -r >"$RESULTS/jobs"
pwd -P >"$RESULTS/directory"
(unset RESULTS SHLVL PWD OLDPWD; export -p) >"$CONTROL/variables"
"""

# PENSTOCK_BROKER stands for the default address. It would override the current profile, so it is set only if that names no broker.
# The command guesses the registry's address only if the broker has the usual port, so the wrapper names the registry too.
PENSTOCK_WRAPPER = """#!/bin/sh
case "$1 $2" in
"profiles use" | "profiles list") ;;
*) grep -qs ^bootstrap.servers "$HOME/.config/penstock/current" || export PENSTOCK_BROKER="${{PENSTOCK_BROKER:-{broker}}}" ;;
esac
case "$1: $* " in
certs:*)
    "$PROGRAMS/penstock" "$@" || exit
    grep -rlZE --include='*.properties' --include='*.conf' ':({ports})\\b' "$HOME" | xargs -0r sed -i -E '{addresses}'
    exit ;;
*" -r "* | *" -b "* | *" -F "* | *" -P "* | *" -- "* | *schema.registry.url*) ;;
schemas:* | produce:* | *" -s "*) [ "$PENSTOCK_BROKER" != {broker} ] || set -- "$@" -X schema.registry.url={registry} ;;
esac
exec "$PROGRAMS/penstock" "$@"
"""


def can_become(user):
    """A user namespace may have no user but root."""
    ranges = (map(int, line.split()) for line in Path("/proc/self/uid_map").read_text().splitlines())
    return os.geteuid() == 0 and any(first <= user < first + count for first, _, count in ranges)


def is_open_to_all(folder):
    return all(each.stat().st_mode & 0o001 for each in (Path(folder), *Path(folder).parents))


def processes_in(group):
    """Returns whether a process of the group still runs. One that has ended counts as gone even if no parent has waited for it."""
    for path in glob.glob("/proc/[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, _, its_group = Path(path).read_text(errors="replace").rpartition(")")[2].split()[:3]
            if int(its_group) == group and state != "Z":
                return True
    return False


def end_processes(leader):
    """Stops a process and all that it has started. A broker gets time to stop cleanly, because the next page uses its data directory."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError, AssertionError):
            os.killpg(leader.pid, number)
            wait_for(lambda: leader.poll() is not None and not processes_in(leader.pid), "the end of a page's processes", 60)
    return leader.wait()


class Reader:
    """A user with one home directory, which is also the working directory and holds the default data directory.

    The usual ports are replaced by free ones. `settings` are added to the defaults of every broker, and `variables` to the environment.
    If the test runs as root, the reader is an ordinary user, unless `tester` is given. That is the path of a test which runs the blocks
    marked `tested by` it as well, and which needs its own user's tools and may leave processes for the reader to stop."""

    def __init__(self, tester=None, settings=(), variables=None):
        self.tester = tester
        self.user = ORDINARY_USER if can_become(ORDINARY_USER) and not tester else None
        self.folder = self.make_folder()
        self.home, self.control = os.path.join(self.folder, "home"), os.path.join(self.folder, "control")
        self.system = os.path.join(self.control, "system")  # stands for / in the settings of an installed service, which are only checked
        for folder in (self.home, self.control, self.system, os.path.join(self.folder, "tmp")):
            self.make_own_folder(folder)
        self.holders = [reserve_port() for _ in PORTS]
        self.ports = {str(port): str(holder.getsockname()[1]) for port, holder in zip(PORTS, self.holders)}
        self.programs = self.find_or_copy_programs()
        self.install_wrappers(settings)
        shutil.copytree(os.path.join(ROOT, "client/include"), os.path.join(self.control, "include"))
        self.open_to_all(os.path.join(self.control, "include"))
        self.save(os.path.join(self.control, "variables"), "")
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith(("KAFKA_", "XDG_", "PENSTOCK_", "CCACHE_", "PYTHON")) and "proxy" not in name.lower()}
        self.environment = dict(inherited, HOME=self.home, TMPDIR=os.path.join(self.folder, "tmp"), PROGRAMS=self.programs, CONTROL=self.control,
                                PATH=self.control + "/bin:" + os.environ["PATH"], NOTIFY_SOCKET=self.watch_readiness(), **(variables or {}))

    def make_folder(self):
        parent = os.path.realpath(TMP)
        if self.user:
            os.chmod(parent, os.stat(parent).st_mode | 0o011)
        folder = tempfile.mkdtemp(prefix="reader-", dir=parent if not self.user or is_open_to_all(parent) else "/tmp")
        if os.path.dirname(folder) != parent:
            atexit.register(shutil.rmtree, folder, ignore_errors=True)
        os.chmod(folder, 0o711)
        return os.path.realpath(folder)

    def make_own_folder(self, path):
        os.mkdir(path, 0o700)
        os.chown(path, self.user or -1, self.user or -1)

    def save(self, path, text):
        Path(path).write_text(text, encoding="utf-8")
        os.chmod(path, 0o600)
        os.chown(path, self.user or -1, self.user or -1)

    @staticmethod
    def open_to_all(folder):
        subprocess.run(["chmod", "-R", "a+rX", folder], check=True)

    def find_or_copy_programs(self):
        """Returns the folder of the programs, or of their copies if the reader cannot run them where they are."""
        files = [Path(PROGRAMS, name) for name in ("penstock", "penstockd", "libpenstock.so", "libpenstock.so.0") if Path(PROGRAMS, name).exists()]
        if not self.user or is_open_to_all(PROGRAMS) and all(is_open_to_all(file.resolve()) for file in files):
            return PROGRAMS
        copies = os.path.join(self.folder, "programs")
        os.mkdir(copies)
        subprocess.run(["cp", "-L", *files, copies], check=True)
        self.open_to_all(copies)
        return copies

    def localize(self, text):
        text = re.sub(r"://(0\.0\.0\.0|\[::\])?:(?=\d)", "://127.0.0.1:", text.replace("broker.example.com", "localhost"))
        text = PORT.sub(lambda port: self.ports[port[0]], text.replace("0.0.0.0:", "127.0.0.1:"))
        return TEMPORARY_PATH.sub(lambda path: self.folder + path[0], text)

    def as_on_a_page(self, text):
        """Puts the usual ports and a short home directory into an output, so that a writer can copy it."""
        for usual, free in self.ports.items():
            text = re.sub(r"(?<=:)%s\b" % free, usual, text)
        return text.replace(self.home, "/home/ada")

    def install_wrappers(self, settings):
        """The wrappers replace the programs' default addresses."""
        defaults = self.localize("listeners=PLAINTEXT://127.0.0.1:9092\npenstock.http.listener=http://127.0.0.1:9644\n")
        if os.geteuid() == 0 and not self.user:  # root's default directory is outside the test's folder
            defaults += "log.dirs=%s/.local/share/penstock\n" % self.home
        self.save(os.path.join(self.control, "defaults.properties"), defaults + "".join(line + "\n" for line in settings))
        write_executable(os.path.join(self.control, "bin/penstockd"), '#!/bin/sh\nexec "$PROGRAMS/penstockd" -c "$CONTROL/defaults.properties" "$@"\n')
        addresses = "".join(rf"/^listeners=/s#://[^,]*:{usual}\b#://127.0.0.1:{free}#g;s#([=,/])[^=,/]*:{usual}\b#\1localhost:{free}#g;"
                            for usual, free in self.ports.items())
        write_executable(os.path.join(self.control, "bin/penstock"),
                         PENSTOCK_WRAPPER.format(ports="|".join(self.ports), addresses=addresses, broker=self.localize("127.0.0.1:9092"),
                                                 registry=self.localize("http://127.0.0.1:9644/registry")))
        self.open_to_all(os.path.join(self.control, "bin"))

    def watch_readiness(self):
        """Stands in for systemd: creates the file ready.PID when a daemon reports that it serves. Returns NOTIFY_SOCKET."""
        server = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        server.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        server.bind("")

        def serve():
            while (message := server.recvmsg(4096, 64))[0]:
                if b"STATUS=Serving" in message[0]:
                    Path(self.control, "ready.%d" % struct.unpack_from("i", message[1][0][2])).touch()

        threading.Thread(target=serve, daemon=True).start()
        return "@" + server.getsockname()[1:].decode()

    def start(self, command, log, **variables):
        """Starts a command as the reader, in a process group of its own."""
        with open(log, "a") as out:
            return subprocess.Popen(command, cwd=self.home, env=dict(self.environment, **variables), stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                    user=self.user, group=self.user, extra_groups=[] if self.user else None, umask=0o022, start_new_session=True)

    def follow(self, page, seconds=120):
        """Runs the blocks of a page, and raises AssertionError if the page breaks a rule. No process of the page survives.

        Returns what each block has printed, by the block's text."""
        visit = Visit(self, page)
        visit.run(seconds)
        return {block.text: visit.result(number) for number, block in enumerate(visit.blocks)}


class Visit:
    """The blocks of one page, which run in one shell. That shell has the variables that earlier pages have exported."""

    def __init__(self, reader, page):
        self.reader, self.page = reader, page
        self.blocks = [block for block in blocks(page) if "not run" not in block.notes and block.notes.get("tested by", reader.tester) == reader.tester]
        self.results = os.path.join(reader.control, os.path.relpath(os.path.join(ROOT, page), ROOT).replace("/", "-"))  # the scripts and outputs
        reader.make_own_folder(self.results)
        reader.save(self.path("brokers"), "")

    def path(self, name):
        return os.path.join(self.results, str(name))

    def result(self, name):
        return Path(self.path(name)).read_text(errors="replace") if os.path.exists(self.path(name)) else ""

    def is_for_the_service(self, block):
        """Settings that are only checked may name the files of an installed service."""
        return SYSTEM_PATH.match(block.notes["file"]) if "file" in block.notes else block.language == "properties"

    def localize(self, block, text):
        if self.is_for_the_service(block):
            return SYSTEM_PATH.sub(lambda path: self.reader.system + path[0], self.reader.localize(text))
        path = SYSTEM_PATH.search(re.sub(r"(?m)(^| )#.*", "", text))
        assert not path, "%s: an ordinary user cannot write to %s; use a folder below $PWD" % (block.where, path[0])
        return self.reader.localize(text)

    def commands(self, number, block):
        """Returns the shell commands that test a block, or None."""
        if block.language in ("json", "python") and "output" not in block.notes:
            try:
                (json.loads if block.language == "json" else ast.parse)(block.text)
            except (ValueError, SyntaxError) as error:
                raise AssertionError("%s: %s" % (block.where, error)) from None
        if "file" not in block.notes and block.language not in ("sh", "properties", "c"):
            return None
        text, source = self.localize(block, block.text), self.path("%d.%s" % (number, block.language))
        self.reader.save(source, text)
        source = shlex.quote(source)
        if "file" in block.notes:
            return "install -D -m 600 %s %s\n" % (source, shlex.quote(self.localize(block, block.notes["file"])))
        if block.language == "sh":
            unsafe = CHANGES_THE_MACHINE.search(block.text)
            assert not unsafe, "%s: a block that runs %s needs a `tested by` or `not run` comment" % (block.where, unsafe[1])
            start = DAEMON_LINE.search(text)
            hasty = start and NEEDS_A_READY_BROKER.search(text, start.end())
            assert not hasty, "%s: if the block is pasted, %s runs before the broker listens; give it a block of its own" % (block.where, hasty[1])
            return DAEMON_LINE.sub(r'{ \1 } >>"$RESULTS/brokers" 2>&1\nwait_until_ready $!', text)
        if block.language == "properties":
            settings = shlex.split(self.localize(block, block.notes.get("with", "")))
            return "check_properties %s %s\n" % (source, " ".join("--set " + shlex.quote(setting) for setting in settings))
        compiler = '${CC:-cc} -Wall -Wextra -Werror -pthread -I"$CONTROL/include" ' + source
        # A plain program cannot load a library that was built with a sanitizer.
        if "main(" not in text or os.path.basename(PROGRAMS) in ("asan", "tsan", "fuzz"):
            return compiler + " -fsyntax-only -Wno-unused-function\n"
        return compiler + ' -o "$RESULTS/example" -L"$PROGRAMS" -lpenstock\nLD_LIBRARY_PATH="$PROGRAMS" "$RESULTS/example"\n'

    def service_files(self):
        """Returns the commands that create the keys of an installed service, so that --check-config can read them."""
        if not any(self.is_for_the_service(block) and "/etc/penstock" in block.text + block.notes.get("with", "") for block in self.blocks):
            return ""
        return """(mkdir -p "$CONTROL/system/etc/penstock/secret" && cd "$CONTROL/system/etc/penstock" && if [ ! -e tls ]; then
            "$PROGRAMS/penstock" certs tls -q && openssl pkey -in tls/broker.pem -out secret/tls.key && openssl x509 -in tls/broker.pem -out secret/tls.crt
        fi)\n"""

    def script(self):
        """Returns the page's script, or None if the page has nothing to run."""
        parts = []
        for number, block in enumerate(self.blocks):
            commands = self.commands(number, block)
            if commands and "fails" in block.notes:
                first, last = re.fullmatch(r"(.*?)((?:[^\n]|(?<=\\)\n)*)\n", commands, re.S).groups()
                commands = "%sif %s\nthen echo 'the command was expected to fail'; exit 1; fi\n" % (first, last)
            if commands:
                parts.append('{\n%s} >"$RESULTS/%d" 2>&1\n' % (commands, number))
        return PRELUDE + self.service_files() + "".join(parts) + EPILOGUE if parts else None

    def needs_a_running_broker(self):
        starts_its_own = any(block.language == "sh" and DAEMON_LINE.search(block.text) for block in self.blocks)
        return not starts_its_own and re.search(r"running\s+broker", prose(self.page))

    @contextlib.contextmanager
    def running_broker(self):
        broker = self.reader.start(["bash", "-c", '. "$CONTROL/variables"; exec penstockd'], self.path("brokers"))
        ready = Path(self.reader.control, "ready.%d" % broker.pid)
        try:
            wait_for(lambda: ready.exists() or broker.poll() is not None, "the broker for " + self.page, 60)
            assert ready.exists(), "%s: the broker does not start after the earlier pages:\n%s" % (self.page, self.result("brokers")[-2000:])
            ready.unlink()
            yield
        finally:
            status = end_processes(broker)
        assert status == 0, "%s: the broker ended with status %d:\n%s" % (self.page, status, self.result("brokers")[-4000:])

    def run(self, seconds):
        script = self.script()
        if not script:
            return
        self.reader.save(self.path("script"), script)
        with self.running_broker() if self.needs_a_running_broker() else contextlib.nullcontext():
            shell = self.reader.start(["bash", self.path("script")], self.path("shell"), RESULTS=self.results)
            try:
                ending = "ended with status %d" % shell.wait(seconds)
            except subprocess.TimeoutExpired:
                ending = "still ran after %d seconds" % seconds
            finally:
                end_processes(shell)
        failures = [*self.wrong_outputs(), *(self.leftovers() if self.result("directory") else [self.failed_block(ending)])]
        if failures:
            raise AssertionError(self.reader.as_on_a_page("\n".join(failures)))

    def begun(self):
        return [number for number in range(len(self.blocks)) if os.path.exists(self.path(number))]

    def failed_block(self, ending):
        where, printed = (self.blocks[self.begun()[-1]].where, self.result(self.begun()[-1])) if self.begun() else (self.page, "")
        log = "".join(self.result("brokers").splitlines(keepends=True)[-5:])
        brokers = "The brokers' log ends with:\n" + log if log else 'No broker ran. A page must start one, or ask for "a running broker".'
        return "%s: the block %s:\n%s%s%s" % (where, ending, self.result("shell")[-1000:], printed[-3000:], brokers)

    def leftovers(self):
        if self.result("jobs") and not self.reader.tester:
            yield "%s: the page must stop what it has started, and wait for it:\n%s" % (self.page, self.result("jobs"))
        if self.result("directory") != self.reader.home + "\n":
            yield "%s: the page must return to the directory in which it began, but ends in %s" % (self.page, self.result("directory"))

    def wrong_outputs(self):
        finished, last = self.begun() if self.result("directory") else self.begun()[:-1], None
        for number, block in enumerate(self.blocks):
            if block.language in ("sh", "properties", "c") and "file" not in block.notes:
                last = number
            if "output" not in block.notes:
                continue
            if last is None:
                yield "%s: no block that runs precedes this output" % block.where
            elif last not in finished or self.blocks[last].language == "c" and not os.path.exists(self.path("example")):
                continue
            elif block.notes.get("tested by", "").startswith("tests/cluster/"):
                check_output(block.where, self.reader.localize(block.text), self.result(last))
            elif difference := shown_output.difference(block.text.replace("broker.example.com", "localhost"), self.result(last),
                                                       bool(READS_SEVERAL_PARTITIONS.search(self.blocks[last].text))):
                yield "%s: %s. The whole output was:\n%s" % (block.where, difference, self.result(last)[-4000:])
