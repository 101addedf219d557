"""A Debian 13 host for Docker, systemd, Kubernetes and Prometheus, in namespaces of its own.

The machine gets no engine, bridge, mount or firewall rule, and keeps its kernel settings. The host has no route to any other machine."""
import fcntl, hashlib, os, shlex, shutil, subprocess, sys, tempfile, time
from pathlib import Path

from tests import ROOT
from tests.harness.manual import blocks
from tests.harness.penstock import BUILD, TMP

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "penstock-deploy")
PACKAGES = Path(os.environ.get("PENSTOCK_PACKAGES", BUILD + "/deploy")).resolve()  # `make check-deploy` fills it
IMAGES = PACKAGES / "penstock-image.tar"
RELEASE = "trixie"
TOOLS = """busybox-static ca-certificates conntrack containerd containernetworking-plugins curl dbus default-jre-headless docker-buildx docker-cli
    docker-compose docker.io git iproute2 iptables libdeflate0 libevent-core-2.1-7t64 libevent-extra-2.1-7t64 libevent-openssl-2.1-7t64
    libexpat1 libjansson4 libsnappy1v5 libyaml-0-2 mount openssl procps prometheus promtool python3-confluent-kafka runc systemd
    systemd-container systemd-sysv""".split()
NAMESPACES = ["--net", "--mount", "--pid", "--cgroup", "--uts", "--ipc"]
JOIN_CGROUPS = 'while [ "$1" != -- ]; do echo 0 > "$1/cgroup.procs" || exit; shift; done; shift; exec "$@"'


def cached(name, contents, fill):
    """Returns a folder that fill(folder) has filled, now or in an earlier run with the same `contents`, a list of strings."""
    folder = CACHE / ("%s-%s" % (name, hashlib.sha256(" ".join(contents).encode()).hexdigest()[:12]))
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / (name + ".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.with_suffix(".done").exists():
            shutil.rmtree(folder, ignore_errors=True)
            fill(folder)
            folder.with_suffix(".done").touch()
    return folder


def debian_root(name="root", packages=TOOLS, downloads=(), release=RELEASE):
    """`downloads` are entries of a Depends field. Their packages stay in apt's cache, so that apt can install them without a network."""
    def install(folder):
        hook = 'APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get --yes --download-only satisfy ' + shlex.join(downloads)
        keep = ["--skip=cleanup/apt", "--customize-hook=" + hook] if downloads else []
        # In a mount namespace, an interrupted installation leaves nothing mounted.
        subprocess.run(["unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=apt", "--dpkgopt=force-unsafe-io", *keep,
                        "--include=" + ",".join(packages), release, folder], check=True)

    return cached(name, [release, *packages, *downloads], install)


def poll(condition, what, seconds=120):
    """Like wait_for, but for conditions that start a program, and are therefore too expensive to check often."""
    began = time.monotonic()
    while not (value := condition()):
        waited = time.monotonic() - began
        assert waited < seconds, "waited %d s for: %s" % (seconds, what)
        time.sleep(min(0.2 + waited / 10, 3))
    return value


def manual_block(page, words):
    """Returns the first code block of a page in broker/docs that has these words."""
    return next(block.text for block in blocks("broker/docs/" + page) if words in block.text)


def make_cgroups(name):
    """Returns a new cgroup for each hierarchy ("" is cgroup v2). They are children of this process's cgroups, whose limits still apply."""
    top, made = Path("/sys/fs/cgroup"), {}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, hierarchy, path = line.split(":", 2)
        mount = top / (hierarchy.removeprefix("name=") or ("unified" if (top / "unified").exists() else ""))
        parent = mount / path.lstrip("/")
        if not (parent / "cgroup.procs").exists():
            continue
        made[hierarchy] = parent / name
        made[hierarchy].mkdir()
        if hierarchy == "cpuset":
            for setting in ("cpuset.cpus", "cpuset.mems"):
                (parent / name / setting).write_text((parent / setting).read_text())
    return made


def first_child(pid):
    """Returns the id of the oldest child of a process, or None."""
    return subprocess.run(["pgrep", "--oldest", "--parent", str(pid)], stdout=subprocess.PIPE, text=True).stdout.strip() or None


class Host:
    """Use it in a `with` statement. All of its processes end with that statement, or when the test is killed.

    `work` is a writable folder, and the commands' current one. It has the same path inside and outside, as have the read-only
    repository, PACKAGES, CACHE and `shared`. `cgroup_v2` hides cgroup v1, under which systemd does not boot."""

    def __init__(self, shared=(), cgroup_v2=False):
        if os.geteuid() != 0:
            print("a test host needs root")
            sys.exit(77)
        self.shared = sorted(Path(path).resolve() for path in (ROOT, PACKAGES, CACHE, *shared))
        self.cgroup_v2 = cgroup_v2
        self.environment = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "LANG": "C.UTF-8"}
        self.started = []

    def __enter__(self):
        root = debian_root()
        self.folder = Path(tempfile.mkdtemp(prefix="penstock-host-", dir=TMP)).resolve()
        self.work = self.folder / "work"
        self.work.mkdir()
        self.cgroups = make_cgroups(self.folder.name)
        hierarchies = "" if self.cgroup_v2 else " ".join(filter(None, self.cgroups))
        command = self.in_cgroups("unshare", *NAMESPACES, "--kill-child", "--propagation", "private", Path(__file__).with_name("host.sh"),
                                  root, self.folder, hierarchies, *filter(Path.exists, self.shared))
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.environment)
        if self.process.stdout.readline() != b"ready\n":
            self.__exit__(None)
            raise AssertionError("the test host did not start")
        self.pid = first_child(self.process.pid)
        return self

    def __exit__(self, error, *_):
        for log in sorted(self.folder.glob("*.log")) if error else ():
            print("---- %s ----\n%s" % (log.name, log.read_text(errors="replace")[-2000:]))
        self.process.stdin.close()
        for process in (*self.started, self.process):
            process.wait()
        for cgroup in self.cgroups.values():
            for path, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(path)
        shutil.rmtree(self.folder)

    def in_cgroups(self, *command):
        return ["sh", "-c", JOIN_CGROUPS, "sh", *self.cgroups.values(), "--", *command]

    def command(self, script):
        """Returns the arguments that run a bash script in the host. The script ends at its first error."""
        return self.in_cgroups("nsenter", "--target", self.pid, *NAMESPACES, "env", "--chdir", self.work, "bash", "-ec", script)

    def in_network(self, *command):
        """Returns the arguments that run one of the machine's own programs in the host's network."""
        return ["nsenter", "--target", self.pid, "--net", *command]

    def path(self, inside):
        """Returns the path under which the test reaches one of the host's files."""
        return Path("/proc/%s/root%s" % (self.pid, inside))

    def attempt(self, script, stdin="", seconds=300):
        return subprocess.run(self.command(script), input=stdin, capture_output=True, text=True, env=self.environment, timeout=seconds)

    def succeeds(self, script):
        return self.attempt(script).returncode == 0

    def run(self, script, stdin="", seconds=300):
        """Returns the standard output of a script, which must succeed."""
        done = self.attempt(script, stdin, seconds)
        assert done.returncode == 0, "status %d of: %s\n%s%s" % (done.returncode, script, done.stdout[-4000:], done.stderr[-4000:])
        return done.stdout

    def start(self, name, script):
        """Runs a script in the background, with its output in FOLDER/NAME.log. A test that fails prints the end of each such log."""
        with open(self.folder / (name + ".log"), "ab") as log:
            self.started.append(subprocess.Popen(self.command(script), stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment))
        return self.started[-1]

    def start_docker(self, images=IMAGES):
        """Starts Docker, and loads the archive `images`, unless it is None. Without --dns, Docker would give its containers a public name server."""
        self.start("dockerd", "HTTPS_PROXY=http://127.0.0.1:1 dockerd --data-root $PWD/docker --dns 172.17.0.1")
        poll(lambda: self.succeeds("docker version"), "Docker")
        if images:
            self.run("docker load --input %s" % images)

    def install_command(self):
        """Copies `penstock` out of the image, for clients outside the containers."""
        self.run("id=$(docker create penstock); docker cp $id:/usr/bin/penstock /usr/local/bin; docker cp $id:/usr/share/penstock /usr/share; "
                 "docker rm --volumes $id")
