"""Runs penstockd as a child process, with free ports and a temporary directory."""
from __future__ import annotations

import contextlib, http.client, os, re, socket, subprocess, tempfile, time
from collections.abc import Mapping
from pathlib import Path

from penstock.programs import PENSTOCK, PENSTOCKD

HOST = "127.0.0.1"
DEFAULT_SETTINGS: dict[str, object] = {
    "group.initial.rebalance.delay.ms": 0,
    "num.network.threads": 1,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "penstock.log.dirs.reserve.bytes": 0,
    "penstock.log.durable": False,
}
FIXED_SETTINGS = {"listeners", "log.dir", "log.dirs", "penstock.http.listener"}
# The watchdog's input ends when Python dies. PR_SET_PDEATHSIG would already fire when the starting thread ends.
WATCHDOG = 'read -r _; kill -KILL "$1"; rm -rf "$2"'


class PenstockError(RuntimeError):
    """The broker or a command has failed. The message includes the program's own."""


def setting_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def checked_users(users: Mapping[str, str]) -> dict[str, str]:
    if not isinstance(users, Mapping):
        raise TypeError('users must map names to passwords, as in {"alice": "secret"}.')
    for name, password in users.items():
        if not (re.fullmatch(r"\w[\w.-]*", name, re.ASCII) and isinstance(password, str) and password):
            raise ValueError("Give the user %r a password, and a name of only letters, digits, dots, hyphens and underscores." % name)
    return dict(users)


def end_process(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.communicate()


class Broker:
    """A single node on 127.0.0.1. `with Broker() as broker:` starts it, and afterwards kills it and deletes its data.

    `settings` maps broker options to their values. `topics` maps the names of topics, which the first start creates, to their
    partition counts. `timeout` limits each start, stop and command, in seconds. One thread at a time may start or stop the broker.

    `users` maps user names to passwords. With it, clients at `bootstrap_servers` must log in over SASL_PLAINTEXT, with PLAIN,
    SCRAM-SHA-256 or SCRAM-SHA-512. run() and `http_url` still need no login, and act as the super user ANONYMOUS.
    """

    def __init__(self, settings: Mapping[str, object] | None = None, topics: Mapping[str, int] | None = None, timeout: float = 60,
                 users: Mapping[str, str] | None = None) -> None:
        self.settings = {**DEFAULT_SETTINGS, **(settings or {})}
        fixed = sorted(FIXED_SETTINGS & self.settings.keys())
        if fixed:
            raise ValueError("Broker chooses the ports and the directory itself. Remove %s from the settings. "
                             'For a SASL listener, pass users={"alice": "secret"}.' % ", ".join(fixed))
        self._users = checked_users(users or {})
        self._users_to_create = set(self._users)
        if topics is not None and not isinstance(topics, Mapping):
            raise TypeError('topics must map names to partition counts, as in {"orders": 3}.')
        self.timeout = timeout
        self._topics_to_create = dict(topics or {})
        self._process: subprocess.Popen[bytes] | None = None
        self._children = contextlib.ExitStack()
        self._resources = contextlib.ExitStack()
        self._directory = Path(self._resources.enter_context(tempfile.TemporaryDirectory(prefix="penstock-")))
        self._log_path = self._directory / "penstockd.log"
        self._http_port = self._reserve_port()
        self.port = self._reserve_port()
        self.bootstrap_servers = "%s:%d" % (HOST, self.port)
        self.http_url = "http://%s:%d" % (HOST, self._http_port)
        self.data_dir = self._directory / "data"
        self._command_address = "%s:%d" % (HOST, self._reserve_port()) if users else self.bootstrap_servers
        self._write_profile()

    def __enter__(self) -> Broker:
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def start(self) -> None:
        """Starts the broker and waits until it is ready. After stop() or kill(), it has the same ports and data."""
        if self._process is not None:
            raise PenstockError("The broker is already started. Call stop() or kill() first.")
        if not self._directory.exists():
            raise PenstockError("The broker is closed. Create a new Broker.")
        try:
            self._process = self._launch()
            self._wait_until_ready(self._process)
            self._refuse_unknown_settings()
            for name in list(self._users_to_create):
                self.run("users", "add", name, input=self._users[name] + "\n")
                self._users_to_create.remove(name)
            for name, partitions in list(self._topics_to_create.items()):
                self.create_topic(name, partitions)
                del self._topics_to_create[name]
        except BaseException:
            self.kill()
            raise

    def stop(self) -> None:
        """Stops the broker cleanly, and keeps its data."""
        process = self._process
        if process is None:
            return
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(self.timeout)
        self.kill()
        if process.returncode != 0:
            raise PenstockError("penstockd did not stop cleanly (status %d):\n%s" % (process.returncode, self.log()))

    def kill(self) -> None:
        """Ends the broker with SIGKILL, as in a crash, and keeps its data."""
        self._children.close()
        self._process = None

    def close(self) -> None:
        """Kills the broker, frees its ports and deletes its data."""
        self.kill()
        self._resources.close()

    def log(self) -> str:
        """Returns what the broker has logged since its first start, or nothing once it is closed."""
        return self._log_path.read_text("utf-8", "replace") if self._log_path.exists() else ""

    def run(self, command: str, *arguments: str, input: str = "") -> str:
        """Runs a `penstock` command against this broker, and returns its output. Raises PenstockError if the command fails."""
        environment = dict(self._environment(), PENSTOCK_BROKER=self._command_address, PENSTOCK_PROFILE="test")
        try:
            result = subprocess.run([PENSTOCK, command, *arguments], input=input.encode(), capture_output=True, env=environment,
                                    timeout=self.timeout, check=False)
        except subprocess.TimeoutExpired:
            raise PenstockError("penstock %s did not end within %g seconds." % (command, self.timeout)) from None
        if result.returncode != 0:
            raise PenstockError("penstock %s failed with status %d:\n%s" % (command, result.returncode, result.stderr.decode(errors="replace")))
        return result.stdout.decode(errors="replace")

    def create_topic(self, name: str, partitions: int = 1, settings: Mapping[str, object] | None = None) -> None:
        """Creates a topic, with topic settings such as {"cleanup.policy": "compact"}."""
        options = ["-p", str(partitions)]
        for key, value in (settings or {}).items():
            options += ["-c", "%s=%s" % (key, setting_text(value))]
        self.run("topics", "create", *options, "--", name)

    def _reserve_port(self) -> int:
        """A bound socket that does not listen keeps the port for this broker, also while the broker is stopped."""
        holder = self._resources.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((HOST, 0))
        return int(holder.getsockname()[1])

    def _environment(self) -> dict[str, str]:
        """The user's own variables and files may name a real cluster, so the programs see none of them."""
        return {"HOME": str(self._directory), "PATH": os.environ.get("PATH", os.defpath)}

    def _write_profile(self) -> None:
        profile = self._directory / ".config/penstock/test.properties"
        profile.parent.mkdir(parents=True)
        profile.touch(0o600)
        registry = self.settings.get("schema.registry.url") or self.http_url + "/registry"
        profile.write_text("bootstrap.servers=%s\nschema.registry.url=%s\n" % (self._command_address, registry))

    def _login_settings(self) -> dict[str, object]:
        plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
        for name, password in self._users.items():
            plain += ' user_%s="%s"' % (name, password.replace("\\", "\\\\").replace('"', '\\"'))
        return {"listeners": "SASL_PLAINTEXT://%s,PLAINTEXT://%s" % (self.bootstrap_servers, self._command_address),
                "sasl.enabled.mechanisms": self.settings.get("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
                "listener.name.sasl_plaintext.plain.sasl.jaas.config": plain + ";",
                "penstock.http.auth.listener": "PLAINTEXT",
                "super.users": "User:ANONYMOUS;%s" % self.settings.get("super.users", "")}

    def _refuse_unknown_settings(self) -> None:
        """The broker only warns, and nobody reads the log of a test that passes."""
        unknown = [found[0] for found in re.finditer(r"unknown option '(.*?)'.*", self.log()) if found[1] in self.settings]
        if unknown:
            raise PenstockError("Correct or remove these settings:\n" + "\n".join(unknown))

    def _launch(self) -> subprocess.Popen[bytes]:
        fixed = {"listeners": "PLAINTEXT://" + self.bootstrap_servers, "log.dirs": self.data_dir, "penstock.http.listener": self.http_url}
        command = [PENSTOCKD]
        for key, value in {**self.settings, **fixed, **(self._login_settings() if self._users else {})}.items():
            command += ["--set", "%s=%s" % (key, setting_text(value))]
        # In sessions of their own, the children survive a Ctrl-C in the debugger.
        with self._log_path.open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self._environment(), start_new_session=True)
            self._children.callback(end_process, process)
            watchdog = subprocess.Popen(["/bin/sh", "-c", WATCHDOG, "penstock-watchdog", str(process.pid), str(self._directory)],
                                        stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True)
            self._children.callback(end_process, watchdog)
        return process

    def _is_ready(self) -> bool:
        with contextlib.closing(http.client.HTTPConnection(HOST, self._http_port, timeout=self.timeout)) as connection:
            try:
                connection.request("GET", "/health/ready")
                with connection.getresponse() as response:
                    return response.status == 200
            except (OSError, http.client.HTTPException):
                return False

    def _wait_until_ready(self, process: subprocess.Popen[bytes]) -> None:
        deadline = time.monotonic() + self.timeout
        while not self._is_ready():
            if process.poll() is not None:
                raise PenstockError("penstockd did not start (status %d):\n%s" % (process.returncode, self.log()))
            if time.monotonic() > deadline:
                raise PenstockError("penstockd was not ready within %g seconds:\n%s" % (self.timeout, self.log()))
            time.sleep(0.001)
