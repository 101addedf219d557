"""Starts a broker for a test.

Nothing here hides an error: tests/run runs the tests, and they fail by raising an exception."""
import atexit, base64, contextlib, http.client, json, mmap, os, re, signal, socket, subprocess, sys, tempfile, time
from pathlib import Path

from tests.harness.assertions import explain_assertions
from tests.harness.client import Client
from tests.harness.failures import report_crashes
from tests.harness.network import is_isolated_by_test
from tests.harness.processes import is_suspended, thread_files
from tests.harness.skips import left_out as left_out
from tests.harness.waiting import wait_for

BUILD = os.environ.get("PENSTOCK_BUILD", "build/release")
TMP = os.environ.get("PENSTOCK_TMP") or tempfile.mkdtemp(prefix="penstock-")
FREE_HTTP_PORT = "penstock.http.listener=http://127.0.0.1:0"
NOT_DURABLE = "penstock.log.durable=false"  # for tests of what only such a broker does, such as losing records in a power cut
DEFAULT_PORT = re.compile(r" (daemon\.ready|\w+\.listening) .*address=\S*:(8081|9092|9093|9644)\b")

report_crashes()


@contextlib.contextmanager
def suspended(pid):
    """Stops all threads of the process during the block."""
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for(lambda: is_suspended(pid), "process %d to be suspended" % pid, 120)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def reserve_port():
    """Returns a socket that keeps a free port of 127.0.0.1 and refuses connections. A server with SO_REUSEADDR can still listen there."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder


def durable_files(folder: str) -> str:
    """The path for Broker.fail that has all files whose sync makes a partition's records durable. All partitions share the journal."""
    return "/%s/*.log|/.journal.[01]" % folder


def write_executable(path, text):
    """Writes a script that the test will run, and creates its folder.

    Linux refuses to run a file that is open for writing ("Text file busy"). If this process opened the file, a child that another thread
    starts at that moment would keep it open for a while. So a process of its own writes the file."""
    subprocess.run(["sh", "-c", 'mkdir -p "${1%/*}" && cat >"$1" && chmod 755 "$1"', "sh", os.path.abspath(path)], input=text, text=True, check=True)


def python_with(module):
    """Returns an interpreter that has the module, or None. The python3 on PATH may not see Debian's modules."""
    for python in ("/usr/bin/python3", sys.executable):
        if os.path.exists(python) and subprocess.run([python, "-c", "import " + module], capture_output=True).returncode == 0:
            return python
    return None


def is_sanitized():
    """Returns whether the broker is built with a sanitizer, which makes its memory use meaningless."""
    with open(os.path.join(BUILD, "penstockd"), "rb") as f:
        program = f.read()
    return b"__asan_init" in program or b"__tsan_init" in program


class Broker:
    """One penstockd, with its data in TMP/NAME and its log in TMP/NAME.log.

    It listens on free ports. `http` says that the test needs the HTTP port, which the broker without services refuses.
    `faults` runs penstockd-faults, whose file operations fail and whose wall clock moves on command."""
    program = "penstockd"  # in BUILD, or an absolute path
    fixed_port = 0  # 0 takes another free port at each start
    patience = 60  # seconds for a start or a stop
    login = None  # "user:password" for the JSON API

    def __init__(self, name="data", settings=(), environment=None, wrapper=(), http=False, faults=False):
        self.dir = os.path.join(TMP, name)
        self.log = self.dir + ".log"
        self.log_offset = 0  # where the lines of the latest start begin
        self.settings = [FREE_HTTP_PORT, *settings] if http else list(settings)
        self.environment = dict(os.environ, **(environment or {}))
        self.wrapper = list(wrapper)
        self.process = self.port = self.known_http_port = None
        if faults:
            self.program = "penstockd-faults"
            self.order = self.share_page("PENSTOCK_FAULTS", self.dir + ".faults")
            self.memory_order = self.share_page("PENSTOCK_MEMORY", self.dir + ".memory")
            self.shift = memoryview(self.share_page("PENSTOCK_CLOCK", self.dir + ".clock")).cast("q")

    def command(self, port=0):
        command = self.wrapper + [os.path.join(BUILD, self.program), "--set",
                                  "listeners=PLAINTEXT://127.0.0.1:%d" % port, "--set", "log.dirs=" + self.dir]
        has_services = Path(BUILD, self.program).parent.name != "core"
        if has_services and not any(setting.startswith("penstock.http.listener=") for setting in self.settings):
            command += ["--set", FREE_HTTP_PORT]
        for setting in self.settings:
            command += ["--set", setting]
        return command

    def keep_port(self):
        """Gives all later starts the same port, which no other program can take while the broker is down."""
        self.port_holder = reserve_port()
        self.fixed_port = self.port_holder.getsockname()[1]
        return self

    def launch(self, port=0, **popen_options):
        """Starts the process without waiting for it."""
        with open(self.log, "ab") as out:
            self.log_offset, self.known_http_port = out.tell(), None
            self.process = subprocess.Popen(self.command(port or self.fixed_port), stdout=out, stderr=out, stdin=subprocess.DEVNULL,
                                            env=self.environment, **popen_options)
        atexit.register(self.process.kill)  # a test that fails outside tests/run would leave the daemon running
        return self

    def wait_until_ready(self):
        self.wait_for_event(" daemon.ready ").refuse_default_ports()
        return self

    def refuse_default_ports(self) -> None:
        """They belong to the developer's own broker, except in a network namespace that the test has made."""
        taken = DEFAULT_PORT.search(self.text(self.log_offset))
        if taken and not is_isolated_by_test(self.process.pid):
            self.kill()
            raise AssertionError("the broker took a default port; give it port 0, or use tests/isolated:" + taken[0])

    def start(self, port=0):
        self.port = self.launch(port).logged_port(" daemon.ready ")
        self.refuse_default_ports()
        return self

    def text(self, offset=0):
        with open(self.log, "rb") as f:
            f.seek(offset)
            return f.read().decode(errors="replace")

    def has_logged(self, event):
        """Returns whether the current process has logged the event."""
        return " %s " % event in self.text(self.log_offset)

    def logged_lines(self, text):
        """Waits until the current process has logged the text, and returns the lines that have it."""
        def find_lines():
            is_alive = self.is_alive()
            lines = [line for line in self.text(self.log_offset).split("\n")[:-1] if text in line]
            assert lines or is_alive, "penstockd ended with %s:\n%s" % (self.process.returncode, self.text()[-3000:])
            return lines

        return wait_for(find_lines, "%r in %s" % (text, self.log), self.patience)

    def wait_for_event(self, text):
        self.logged_lines(text)
        return self

    def logged_port(self, text, index=0):
        return int(self.logged_lines(text)[index].split("address=")[1].split()[0].rsplit(":", 1)[1])

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(self.patience)
        assert code == 0 or (code == 1 and self.has_logged("backup.incomplete") and not self.has_logged("daemon.stop.stalled")), \
            "penstockd stopped with %s:\n%s" % (code, self.text()[-3000:])

    def kill(self):
        self.process.kill()
        self.process.wait()

    def lose_power(self):
        """Kills the broker, and makes its next start take the machine for rebooted. The test removes the lost writes itself."""
        self.kill()
        for path in filter(Path.exists, (Path(self.dir, "last-boot"), Path(self.dir, "boot-id"))):
            path.write_text("0" + path.read_text())

    def lose_journal(self, directory=None):
        """Call it when you take records out of a killed broker's segments. Its next start would otherwise replay them."""
        for path in Path(directory or self.dir).glob(".journal.[01]"):
            path.unlink()

    def restart(self):
        self.kill()
        return self.start()

    def suspended(self):
        """Even an idle broker creates, renames and removes files. So a test copies or walks its folders only in `with broker.suspended()`."""
        return suspended(self.process.pid) if self.process and self.is_alive() else contextlib.nullcontext()

    def port_of(self, listener):
        """Waits for the listener's line, because start() returns at the line of the first listener."""
        return self.logged_port(" listener=%s address=" % listener, -1)

    def status_kb(self, field: str) -> int:
        return int(Path("/proc/%d/status" % self.process.pid).read_text().split(field + ":")[1].split()[0])

    def rss_kb(self):
        return self.status_kb("VmRSS")

    def peak_rss_kb(self):
        return self.status_kb("VmHWM")

    def heap_bytes(self) -> int:
        """Returns the resident memory that belongs to no file."""
        return self.status_kb("RssAnon") * 1024

    def thread_names(self) -> dict[int, str]:
        return thread_files(self.process.pid, "comm")

    def cpu_seconds(self, thread: str) -> float:
        """Returns the CPU time of the threads whose names begin with `thread`."""
        names, times = self.thread_names(), thread_files(self.process.pid, "schedstat")
        return sum(int(times[task].split()[0]) for task in names.keys() & times.keys() if names[task].startswith(thread)) / 1e9

    def is_alive(self):
        return self.process.poll() is None

    def client(self, timeout=30):
        return Client(self.port, timeout)

    def cli(self, *arguments, stdin=None):
        """Runs the command line against the first listener, and returns its output."""
        return subprocess.run([os.path.join(BUILD, "penstock"), *arguments, "-b", "127.0.0.1:%d" % self.port], input=stdin, text=True,
                              check=True, capture_output=True, timeout=60).stdout

    # ---- HTTP ----

    @property
    def http_port(self):
        log_offset = self.log_offset
        port = self.known_http_port or self.logged_port(" http.listening ")
        if log_offset == self.log_offset:  # otherwise another thread has restarted the broker meanwhile
            self.known_http_port = port
        return port

    def ask(self, method, path, body=None, headers=(), login=None):
        """Returns (status, body).  The body is parsed JSON, a list for a stream of JSON lines, or bytes for a download."""
        headers = dict(headers)
        if body is not None:
            headers.setdefault("Content-Type", "application/json")
            body = (body if isinstance(body, str) else json.dumps(body)).encode()
        response = self.send("/api/v1" + path, method, headers, login or self.login, body=body)
        with contextlib.closing(response.connection):
            text = response.read()
        kind = response.headers["Content-Type"]
        assert response.status < 400 or kind == "application/problem+json", response.headers
        if kind == "application/x-ndjson":
            return response.status, [json.loads(line) for line in text.decode().splitlines()]
        if kind == "application/octet-stream":
            return response.status, text
        assert not text or kind in ("application/json", "application/problem+json"), response.headers
        return response.status, json.loads(text.decode()) if text else None

    def send(self, path, method="GET", headers=(), login=None, context=None, body=None):
        """Sends a request to any path and returns the unread response; `context` is for HTTPS.

        The connection stays open until the caller closes `response.connection`, or until Python collects its garbage."""
        headers = dict(headers)
        if login:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        if context:
            connection = http.client.HTTPSConnection("127.0.0.1", self.http_port, timeout=60, context=context)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60)
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        response.connection = connection
        return response

    def get(self, path, **more):
        """Returns the body of a GET request, which must have status 200."""
        status, found = self.ask("GET", path, **more)
        assert status == 200, (path, status, found)
        return found

    def readiness(self):
        response = self.send("/health/ready")
        with contextlib.closing(response.connection):
            return response.status, response.read().decode()

    # ---- faults: see tests/harness/faults ----

    def share_page(self, variable, path):
        self.environment[variable] = path
        with open(path, "w+b") as f:
            f.truncate(mmap.PAGESIZE)
            return mmap.mmap(f.fileno(), mmap.PAGESIZE)

    def fail(self, operation, path, error, after=0):
        """Makes the operation fail from the next matching call on, or once `after` more calls have succeeded."""
        line = b"%s %s %s %d" % (operation.encode(), path.encode(), error.encode(), after)
        self.work()
        self.order[1:len(line)] = line[1:]
        self.order[0:1] = line[:1]  # the first byte activates the order, so it is written last

    def work(self):
        self.order[0:1] = b"\0"
        self.order[1:] = bytes(len(self.order) - 1)

    def failing_allocations(self, threads: str):
        """In each pass of a loop over this, another allocation fails on the threads that match. In the last pass, none does."""
        self.memory_order[1:256] = threads.encode().ljust(255, b"\0")
        while not self.memory_order[0]:
            self.memory_order[0] = 1
            yield
        self.memory_order[0] = 0

    def shift_clock(self, ms: int) -> None:
        self.shift[0] = ms


def run(*tests):
    """If $PENSTOCK_CASE is set, only the test function of that name runs."""
    explain_assertions(sys.modules["__main__"])
    # A shell's background job ignores Ctrl-C, and the commands that a test interrupts would inherit that.
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    for test in tests:
        if os.environ.get("PENSTOCK_CASE", test.__name__) != test.__name__:
            continue
        started = time.monotonic()
        test()
        print("%-60s %.2f s" % (test.__name__.replace("_", " "), time.monotonic() - started), flush=True)
