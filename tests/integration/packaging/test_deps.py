"""conf/deps.sh on mock systems. Each has its own PATH and headers, so the script cannot reach this machine's package manager."""
import shutil, subprocess, tempfile
from pathlib import Path

from tests.harness.penstock import TMP, run

HEADERS = """linux/fs.h openssl/ssl.h zlib.h libdeflate.h lz4frame.h zstd.h snappy-c.h pcre2.h gssapi/gssapi_krb5.h event2/event.h jansson.h
    xxhash.h yaml.h expat.h curl/curl.h cmocka.h""".split()
GLIBC = "#define __GLIBC__ 2\n#define __GLIBC_MINOR__ %d\n"
RECORD = 'echo "${0##*/} $*" >>"$MOCK/calls"\n'


class System:
    """A system that has everything at first. Its package manager brings back whatever the test has removed."""

    def __init__(self, manager=None):
        self.root = Path(tempfile.mkdtemp(dir=TMP))
        for name in ("calls", "restore", *("include/" + header for header in HEADERS)):
            self.write(name, "")
        self.write("include/sys/uio.h", GLIBC % 35)
        for name in "awk bash cmp curl find gzip jq mold openssl pkg-config prlimit".split():
            self.program(name, "")
        for name in "env grep mv sed sort true uname".split():
            (self.root / "bin" / name).symlink_to(shutil.which(name))
        self.program("cc", 'PATH=/usr/bin:/bin exec cc -nostdinc -I"$MOCK/include" "$@"')
        self.program("id", "echo 0")
        self.program("make", "echo GNU Make 4.4.1")
        self.program("python3", '[ "$1" = -c ] || echo Python 3.13.1')
        if manager:
            self.program(manager, RECORD + '[ "$1" != update ] || exit 0\n. "$MOCK/restore"; : >"$MOCK/restore"')
        if manager == "apt-get":
            self.program("dpkg-query", "echo installed")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def program(self, name, script):
        self.write("bin/" + name, "#!/bin/sh\n%s\n" % script)
        (self.root / "bin" / name).chmod(0o755)

    def remove(self, *names):
        for name in names:
            (self.root / name).rename(self.root / (name + ".away"))
        self.write("restore", "".join('mv "$MOCK/%s.away" "$MOCK/%s"\n' % (name, name) for name in names))
        return self

    def without_mold(self, compiler="-D__GNUC__=12"):
        (self.root / "bin/mold").unlink()
        self.program("cc", 'PATH=/usr/bin:/bin exec cc -nostdinc -I"$MOCK/include" -U__clang__ -U__GNUC__ %s "$@"' % compiler)
        return self

    def deps(self, *options):
        """Returns the exit status and the recorded commands, and keeps the error message."""
        done = subprocess.run(["conf/deps.sh", *options], env={"PATH": self.root / "bin", "MOCK": self.root}, stderr=subprocess.PIPE, text=True)
        self.error = done.stderr
        return done.returncode, (self.root / "calls").read_text().splitlines()


def a_complete_system_needs_no_package_manager():
    assert System().deps() == (0, [])
    assert System("dnf").remove("include/jansson.h", "bin/python3").deps("--library") == (0, [])


def each_manager_installs_only_what_is_missing():
    for manager, calls in {"apt-get": ["apt-get update -qq", "apt-get install -y -qq --no-install-recommends jq libyaml-dev"],
                           "dnf": ["dnf install -y jq libyaml-devel"],
                           "pacman": ["pacman -S --needed --noconfirm jq libyaml"],
                           "apk": ["apk add --no-cache jq yaml-dev"]}.items():
        assert System(manager).remove("include/yaml.h", "bin/jq").deps() == (0, calls)


def a_new_alpine_gets_a_compiler_through_doas():
    system = System("apk").remove("bin/cc")
    system.write("include/sys/uio.h", "#define RWF_NOWAIT 8\n")
    system.program("id", "echo 1000")
    assert system.deps() == (1, []) and "Run this as root: apk add --no-cache build-base " in system.error
    system.program("doas", RECORD + 'exec "$@"')
    status, (doas, apk) = system.deps()
    assert status == 0 and doas.startswith("doas ") and {"build-base", "musl-dev", "linux-headers", "jansson-dev"} <= set(apk.split())


def a_newly_installed_python_3_10_gets_tomli():
    system = System("apt-get")
    system.program("python3", 'if [ "$1" = -c ]; then grep -q tomli "$MOCK/calls"; else echo Python 3.10.12; fi')
    status, calls = system.remove("bin/python3").deps()
    assert status == 0 and [call.split()[-1] for call in calls if " install " in call] == ["python3", "python3-tomli"]


def what_is_missing_or_too_old_is_named():
    system = System().remove("include/yaml.h")
    system.write("include/sys/uio.h", GLIBC % 31)
    system.program("pkg-config", 'PKG_CONFIG_LIBDIR=$MOCK exec "%s" "$@"' % shutil.which("pkg-config"))
    for module, version in {"libdeflate": "1.7", "libssl": "1.1.1w", "liblz4": "1.10.0", "libxxhash": ""}.items():
        system.write(module + ".pc", "Name: x\nDescription: x\nVersion: %s\n" % version)
    system.program("python3", '[ "$1" = -c ] || echo Python 3.9.2')
    assert system.deps() == (1, [])
    assert [line.split()[0] for line in system.error.splitlines() if " or later" in line] == ["glibc", "OpenSSL", "libdeflate", "libyaml", "Python"]


def an_installation_that_does_not_help_is_a_failure():
    system = System("pacman")
    system.program("make", "echo GNU Make 4.2.1")
    assert system.deps() == (1, ["pacman -S --needed --noconfirm make"]) and "make 4.3 or later" in system.error
    system.program("pacman", "exit 1")
    assert system.deps()[0] == 1 and "pacman -Syu" in system.error
    assert system.deps("--develop")[0] == 1 and "only on Debian and Ubuntu" in system.error


def mold_is_installed_if_the_compiler_can_use_it():
    for manager in "apt-get", "dnf", "pacman", "apk":
        status, calls = System(manager).without_mold().deps()
        assert status == 0 and calls and calls[-1].endswith(" mold")
    assert System("dnf").without_mold("-D__GNUC__=4 -D__clang__ -D__clang_major__=14").deps() == (0, ["dnf install -y mold"])
    assert System("dnf").without_mold("-D__GNUC__=11").deps() == (0, [])
    assert System("dnf").without_mold().deps("--library") == (0, [])


def a_system_that_has_no_mold_gets_the_other_packages():
    assert System().without_mold().deps() == (0, [])
    system = System("dnf").without_mold().remove("bin/jq")
    system.program("dnf", RECORD + 'case $* in *mold*) echo No match >&2; exit 1 ;; esac; . "$MOCK/restore"')
    assert system.deps() == (0, ["dnf install -y jq", "dnf install -y mold"]) and system.error == ""


def mold_alone_is_no_reason_for_sudo():
    system = System("dnf").without_mold()
    system.program("id", "echo 1000")
    assert system.deps() == (0, [])
    system.program("sudo", 'exec "$@"')
    assert system.deps() == (0, [])
    assert system.remove("bin/jq").deps() == (0, ["dnf install -y jq", "dnf install -y mold"])


run(a_complete_system_needs_no_package_manager, each_manager_installs_only_what_is_missing, a_new_alpine_gets_a_compiler_through_doas,
    a_newly_installed_python_3_10_gets_tomli, what_is_missing_or_too_old_is_named, an_installation_that_does_not_help_is_a_failure,
    mold_is_installed_if_the_compiler_can_use_it, a_system_that_has_no_mold_gets_the_other_packages, mold_alone_is_no_reason_for_sudo)
