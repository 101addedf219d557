"""conf/controller/fetch.sh installs exactly the pinned jars or none, and every jar has its licence."""
import functools, hashlib, http.server, os, re, shutil, subprocess, threading

from tests import ROOT
from tests.harness.penstock import TMP, run

FOLDER = os.path.join(ROOT, "conf/controller")
REPOSITORY, LIBS, LIST = (os.path.join(TMP, name) for name in ("repository", "with space/libs", "jars.txt"))
requests: list[str] = []


class Mirror(http.server.SimpleHTTPRequestHandler):
    def log_request(self, *_: object) -> None:
        requests.append(self.path)


def write(path: str, content: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(content)


def publish(name: str, version: str, content: str, repository: str = REPOSITORY) -> None:
    write("%s/org/example/%s/%s/%s-%s.jar" % (repository, name, version, name, version), content)


def pin(**versions: str) -> None:
    """A jar's right content is its name and version."""
    write(LIST, "# a comment\n" + "".join("%s org.example:%s:%s MIT\n" % (hashlib.sha256((name + version).encode()).hexdigest(), name, version)
                                          for name, version in versions.items()))


def fetch(target: str = LIBS, **environment: str) -> subprocess.CompletedProcess[str]:
    requests.clear()
    variables = {"PATH": os.environ["PATH"], "HOME": TMP, "MAVEN_MIRROR": "http://127.0.0.1:%d/" % server.server_port, **environment}
    return subprocess.run([FOLDER + "/fetch.sh", target, LIST], env=variables, capture_output=True, text=True, timeout=120)


def installed() -> list[str]:
    assert os.listdir(os.path.dirname(LIBS)) == ["libs"], "no scratch directory stays"
    return sorted(os.listdir(LIBS))


def only_missing_and_damaged_jars_are_downloaded() -> None:
    publish("a", "1", "a1")
    publish("b", "1", "b1")
    pin(a="1", b="1")
    assert fetch().returncode == 0 and installed() == ["a-1.jar", "b-1.jar"] and len(requests) == 2, requests
    before = os.stat(LIBS).st_ino
    assert fetch().returncode == 0 and requests == [] and os.stat(LIBS).st_ino == before, requests
    write(LIBS + "/b-1.jar", "damaged")
    assert fetch().returncode == 0 and requests == ["/org/example/b/1/b-1.jar"], requests


def a_failure_leaves_the_old_jars() -> None:
    pin(a="2", b="1")
    done = fetch()
    assert done.returncode == 1 and "a-2.jar could not be downloaded" in done.stderr and "MAVEN_MIRROR" in done.stderr, done
    publish("a", "2", "something else")
    done = fetch()
    assert done.returncode == 1 and "a-2.jar does not have the checksum" in done.stderr, done
    assert installed() == ["a-1.jar", "b-1.jar"]


def a_new_release_replaces_the_old_and_may_come_from_mavens_repository() -> None:
    publish("a", "2", "a2", TMP + "/.m2/repository")
    assert fetch().returncode == 0 and installed() == ["a-2.jar", "b-1.jar"] and requests == []


def a_directory_with_other_files_is_not_replaced() -> None:
    write(TMP + "/mine/notes", "")
    done = fetch(TMP + "/mine")
    assert done.returncode == 1 and "other files" in done.stderr and os.listdir(TMP + "/mine") == ["notes"], done


def the_missing_tools_are_named() -> None:
    os.mkdir(TMP + "/bin")
    for tool in ("awk", "cp", "dirname", "find", "ln", "mkdir", "mktemp", "rm", "sha256sum", "wc"):
        os.symlink(shutil.which(tool), TMP + "/bin/" + tool)
    pin(c="1")
    done = fetch(PATH=TMP + "/bin")
    assert done.returncode == 1 and "needs curl or Maven" in done.stderr, done


def every_jar_has_its_licence() -> None:
    with open(FOLDER + "/jars.txt") as jars, open(FOLDER + "/LICENSES") as texts:
        rows = [line.split() for line in jars if not line.startswith("#")]
        covered = set(re.findall(r"[\w-]+", " ".join(re.findall(r"^== (.*) ==$", texts.read(), re.M))))
    assert len(rows) > 20
    for checksum, coordinates, licences in rows:
        assert re.fullmatch("[0-9a-f]{64}", checksum), coordinates
        assert licences == "Apache-2.0" or coordinates.split(":")[1] in covered, coordinates


with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Mirror, directory=REPOSITORY)) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    run(only_missing_and_damaged_jars_are_downloaded, a_failure_leaves_the_old_jars,
        a_new_release_replaces_the_old_and_may_come_from_mavens_repository, a_directory_with_other_files_is_not_replaced,
        the_missing_tools_are_named, every_jar_has_its_licence)
