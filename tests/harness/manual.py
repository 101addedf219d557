"""Reads the Markdown pages of the manual and runs their code blocks. tests/README.md describes the convention."""
import contextlib, glob, os, re, shlex, signal, socket, struct, subprocess, sys, threading
from typing import NamedTuple

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, write_executable

PROGRAMS = os.path.abspath(BUILD)
FENCE = re.compile(r"^(?P<indent> *)```(?P<language>\w*)\n(?P<text>.*?)^(?P=indent)```$", re.M | re.S)
NOTE = re.compile(r"^ *<!-- (?P<note>tested by|not run|fails|file|with|output|setup)(?:: (?P<value>[^\n]+))? -->$", re.M)
DAEMON_LINE = re.compile(r"^((?:\w+=\S* +)*penstockd\b(?:[^\n]|(?<=\\)\n)*?(?<!&)&) *(?:#.*)?$", re.M)
CHANGES_THE_MACHINE = re.compile(r"(?:^|[;&|(]) *(sudo|docker|podman|systemctl|kubectl|apt|apt-get|dnf|make|conf/deps\.sh)\b", re.M)
PORTS = [*range(9092, 9100), 9292, 9294, 9392, 9394, 9492, *range(9644, 9650)]
PORT = re.compile(r"\b(%s)\b" % "|".join(map(str, PORTS)))
SYSTEM_PATH = re.compile(r"(?<![\w.}~-])/(?:etc/penstock|var/lib/penstock|srv|tmp)\b")

PRELUDE = """
set -e -o pipefail
wait_until_ready() {
    until [ -e "$CONTROL/ready.$1" ]; do
        kill -0 "$1"
        sleep 0.01
    done
}
check_properties() {
    penstockd --check-config -c "$@" 2>&1 | tee "$CONTROL/checked" && ! grep -q 'unknown option' "$CONTROL/checked"
}
"""


class Block(NamedTuple):
    where: str  # PAGE:LINE
    language: str
    text: str
    notes: dict[str, str]


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as f:
        return f.read()


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, 0o600)


def pages():
    return ["README.md", *sorted(glob.glob("*/docs/*.md", root_dir=ROOT))]


def blocks(page):
    """Yields the code blocks of a page. A hidden setup command is a shell block of its own."""
    text, notes = read(page), {}
    for found in re.finditer(NOTE.pattern + "|" + FENCE.pattern, text, re.M | re.S):
        where = "%s:%d" % (page, text.count("\n", 0, found.start()) + 1)
        if found["note"] == "setup":
            yield Block(where, "sh", found["value"] + "\n", {})
        elif found["note"]:
            assert re.match(r"\n *(<!--|```)", text[found.end():]), where + ": this comment must directly precede a code block"
            notes[found["note"]] = found["value"] or ""
        else:
            assert found["language"], where + ": the code block must name its language"
            yield Block(where, found["language"], re.sub("(?m)^" + found["indent"], "", found["text"]), notes)
            notes = {}


def check_output(where, expected, printed):
    """Each expected line must occur in what a block has printed. In such a line, `...` matches anything."""
    for line in expected.splitlines():
        pattern = ".*".join(re.escape(part.strip()) for part in " ".join(line.split()).split("..."))
        assert re.search(pattern, re.sub(r"[ \t]+", " ", printed)), "%s: the output lacks %r:\n%s" % (where, line, printed)


class Session:
    """Runs the blocks of one page in one shell, in an empty directory and on free ports.

    The session skips a block that is marked `not run`, or `tested by` any file other than `tester`."""

    def __init__(self, page, tester=None):
        self.blocks = [block for block in blocks(page) if "not run" not in block.notes and block.notes.get("tested by", tester) == tester]
        self.folder = os.path.join(os.path.abspath(TMP), page.removesuffix(".md").replace("/", "-"))
        self.control = self.folder + ".control"  # scripts, and the output of each block
        self.sockets = contextlib.ExitStack()
        self.ports = {str(port): str(self.reserve_port()) for port in PORTS}

    def reserve_port(self):
        """A server with SO_REUSEADDR can listen on the port, but the kernel gives it to no other test."""
        holder = self.sockets.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def localize(self, text):
        text = re.sub(r"://(0\.0\.0\.0|\[::\])?:(?=\d)", "://127.0.0.1:", text.replace("broker.example.com", "localhost"))
        text = PORT.sub(lambda port: self.ports[port[0]], text.replace("0.0.0.0:", "127.0.0.1:"))
        return SYSTEM_PATH.sub(lambda path: self.folder + path[0], text)

    def install_wrappers(self):
        """The wrappers replace the programs' default addresses and data directory."""
        defaults = os.path.join(self.control, "defaults.properties")
        write(defaults, self.localize("listeners=PLAINTEXT://127.0.0.1:9092\npenstock.http.listener=http://127.0.0.1:9644\n"
                                      "log.dirs=/var/lib/penstock\n"))
        write_executable(os.path.join(self.control, "bin/penstockd"), '#!/bin/sh\nexec "$PROGRAMS/penstockd" -c "$CONTROL/defaults.properties" "$@"\n')
        addresses = "".join(rf"/^listeners=/s#://[^,]*:{usual}\b#://127.0.0.1:{free}#g;s#([=,/])[^=,/]*:{usual}\b#\1localhost:{free}#g;"
                            for usual, free in self.ports.items())
        write_executable(os.path.join(self.control, "bin/penstock"), f"""#!/bin/sh
[ "$1" = certs ] || exec "$PROGRAMS/penstock" "$@"
"$PROGRAMS/penstock" "$@" && find "$HOME" -type f '(' -name '*.properties' -o -name '*.conf' ')' -exec sed -i -E '{addresses}' {{}} +
""")

    def commands(self, number, block):
        """Returns the shell commands that test a block."""
        text = self.localize(block.text)
        source = os.path.join(self.control, "%d.%s" % (number, block.language))
        write(source, text)
        source = shlex.quote(source)
        if "file" in block.notes:
            return "install -D -m 600 %s %s\n" % (source, shlex.quote(self.localize(block.notes["file"])))
        if block.language == "sh":
            unsafe = CHANGES_THE_MACHINE.search(block.text)
            assert not unsafe, "%s: a block that runs %s needs a `tested by` or `not run` comment" % (block.where, unsafe[1])
            return DAEMON_LINE.sub(r"\1\nwait_until_ready $!", text)
        if block.language == "properties":
            settings = shlex.split(self.localize(block.notes.get("with", "")))
            return "check_properties %s %s\n" % (source, " ".join("--set " + shlex.quote(setting) for setting in settings))
        if block.language == "c":
            compiler = '${CC:-cc} -Wall -Wextra -Werror -pthread -I"$ROOT/client/include" ' + source
            # A plain program cannot load a library that was built with a sanitizer.
            if "main(" not in text or os.path.basename(PROGRAMS) in ("asan", "tsan", "fuzz"):
                return compiler + " -fsyntax-only -Wno-unused-function\n"
            return compiler + ' -o example -L"$PROGRAMS" -lpenstock\nLD_LIBRARY_PATH="$PROGRAMS" ./example\n'
        if block.language in ("json", "python"):
            return "%s -m %s %s\n" % (shlex.quote(sys.executable), "json.tool" if block.language == "json" else "ast", source)
        return ":\n"

    def script(self):
        shell = "".join(block.text for block in self.blocks if block.language == "sh")
        parts = [PRELUDE]
        if any("/etc/penstock/tls" in block.text for block in self.blocks) and not re.search("certs .*/etc/penstock/tls", shell):
            parts.append(self.localize("penstock certs /etc/penstock/tls -q\n"))
        if not DAEMON_LINE.search(shell):
            parts.append("penstockd &\nwait_until_ready $!\ndisown\n")
        for number, block in enumerate(self.blocks):
            commands = self.commands(number, block)
            if "fails" in block.notes:
                first, last = re.fullmatch(r"(.*?)((?:[^\n]|(?<=\\)\n)*)\n", commands, re.S).groups()
                commands = "%sif %s\nthen echo 'the command was expected to fail'; exit 1; fi\n" % (first, last)
            parts.append('{\n%s} >"$CONTROL/%d.out" 2>&1\n' % (commands, number))
        return "".join(parts) + 'touch "$CONTROL/done"\n'

    def watch_readiness(self):
        """Stands in for systemd: creates the file ready.PID when a daemon reports that it serves. Returns NOTIFY_SOCKET."""
        server = self.sockets.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        server.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        server.bind("")
        self.sockets.callback(server.shutdown, socket.SHUT_RD)

        def serve():
            with contextlib.suppress(OSError):  # the session has closed the socket
                while (message := server.recvmsg(4096, 64))[0]:
                    if b"STATUS=Serving" in message[0]:
                        write(os.path.join(self.control, "ready.%d" % struct.unpack_from("i", message[1][0][2])), "")

        threading.Thread(target=serve, daemon=True).start()
        return "@" + server.getsockname()[1:].decode()

    def output(self, number):
        with open(os.path.join(self.control, "%s.out" % number), errors="replace") as f:
            return f.read()

    def check_outputs(self):
        printed = ""
        for number, block in enumerate(self.blocks):
            if block.language in ("sh", "properties", "c"):
                printed = self.output(number)
            if "output" in block.notes:
                check_output(block.where, self.localize(block.text), printed)

    def run(self, seconds=120, **variables):
        """Raises AssertionError for the first block that fails. No process of the page survives."""
        for folder in ("etc/penstock", "var/lib", "srv", "tmp"):
            os.makedirs(os.path.join(self.folder, folder))
        self.install_wrappers()
        write(os.path.join(self.control, "script"), self.script())
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "XDG_")) and "proxy" not in name.lower()}
        with self.sockets, open(os.path.join(self.control, "start.out"), "w") as log:
            environment = dict(inherited, HOME=self.folder, ROOT=ROOT, PROGRAMS=PROGRAMS, CONTROL=self.control,
                               PATH=self.control + "/bin:" + os.environ["PATH"], PENSTOCK_BROKER=self.localize("127.0.0.1:9092"),
                               NOTIFY_SOCKET=self.watch_readiness(), **variables)
            shell = subprocess.Popen(["bash", os.path.join(self.control, "script")], cwd=self.folder, env=environment,
                                     stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
            try:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    shell.wait(seconds)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)
                shell.wait()
        if not os.path.exists(os.path.join(self.control, "done")):
            begun = [number for number in range(len(self.blocks)) if os.path.exists(os.path.join(self.control, "%d.out" % number))]
            where, last = (self.blocks[begun[-1]].where, self.output(begun[-1])) if begun else (self.folder, "")
            raise AssertionError("%s: the block ended with status %d:\n%s%s" % (where, shell.returncode, self.output("start")[-1000:], last[-3000:]))
        self.check_outputs()
