"""`make install` installs working programs, library, manuals and completion, and the manual's C example works."""
import glob, os, re, shutil, subprocess

from tests import ROOT
from tests.harness.makefile import run_make
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run

SANITIZED = os.path.basename(os.path.normpath(BUILD)) in ("asan", "tsan", "fuzz")
TREE = os.path.join(TMP, "tree")
PROGRAM = os.path.join(TREE, "usr/bin/penstock")
FILES = """
etc/penstock/penstock.properties
usr/bin/penstock
usr/bin/penstockd
usr/include/penstock/admin.h
usr/include/penstock/client.h
usr/include/penstock/consumer.h
usr/include/penstock/errors.h
usr/include/penstock/penstock.h
usr/include/penstock/producer.h
usr/include/penstock/share.h
usr/lib/cmake/Penstock/PenstockConfig.cmake
usr/lib/cmake/Penstock/PenstockConfigVersion.cmake
usr/lib/libpenstock.a
usr/lib/libpenstock.so
usr/lib/libpenstock.so.0
usr/lib/pkgconfig/penstock.pc
usr/lib/systemd/system/penstock-pause.service
usr/lib/systemd/system/penstock.service
usr/lib/sysusers.d/penstock.conf
usr/sbin/penstockd
usr/share/bash-completion/completions/penstock
usr/share/bash-completion/completions/penstockd
usr/share/doc/penstock/LICENSE
usr/share/doc/penstock/README.md
usr/share/doc/penstock/THIRD-PARTY-LICENSES
usr/share/doc/penstock/penstock.properties
usr/share/man/man1/penstock.1
usr/share/man/man3/libpenstock.3
usr/share/man/man8/penstockd.8
usr/share/penstock/grafana/README.md
usr/share/penstock/grafana/penstock.json
usr/share/penstock/prometheus/README.md
usr/share/penstock/prometheus/alerts.yml
usr/share/penstock/prometheus/prometheus.yml
usr/share/penstock/prometheus/rules.yml
usr/share/penstock/protect-settings.sh
usr/share/zsh/site-functions/_penstock
""".split() + ["usr/share/doc/penstock/" + guide
               for pattern in ("*/docs/**/*.*", "client/examples/*.c", "conf/mirrormaker/README.md", "conf/packages/INSTALL.md")
               for guide in glob.glob(pattern, root_dir=ROOT, recursive=True)]


def read(*path):
    with open(os.path.join(*path)) as f:
        return f.read()


def output(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=120, **options).stdout


def make(target, tree=TREE, *variables):
    run_make(target, "DESTDIR=" + tree, "PREFIX=/usr", *variables)


def install():
    make("install-files")


def files(tree):
    return sorted(os.path.relpath(os.path.join(folder, name), tree) for folder, _, names in os.walk(tree) for name in names)


def the_tree_has_every_file_and_no_other():
    os.makedirs(TREE + "/usr/share/doc/penstock/broker/docs", exist_ok=True)
    open(TREE + "/usr/share/doc/penstock/broker/docs/page-of-an-earlier-release.md", "w").close()
    install()
    assert files(TREE) == sorted(FILES), set(files(TREE)) ^ set(FILES)
    assert output(PROGRAM, "--version").startswith("penstock ")
    assert os.stat(TREE + "/etc/penstock/penstock.properties").st_mode & 0o777 == 0o600, "the settings will hold secrets"


def a_strict_umask_hides_only_the_settings_from_other_users():
    tree = os.path.join(TMP, "strict")
    usual = os.umask(0o077)
    try:
        make("install-files", tree)
    finally:
        os.umask(usual)
    private = [name for name in glob.glob("**", root_dir=tree, recursive=True) if not os.stat(os.path.join(tree, name)).st_mode & 0o004]
    assert private == ["etc/penstock/penstock.properties"], private


def the_library_installs_alone():
    tree = os.path.join(TMP, "library")
    make("install-library-files", tree)
    assert files(tree) == sorted(name for name in FILES if re.match(r"usr/(include|lib/(cmake|pkgconfig|libpenstock))", name))
    make("uninstall", tree)
    assert files(tree) == []


def a_space_in_the_destination_deletes_no_other_folder():
    """Both halves of each path are inside the test's folder, in case the shell splits it. With -i, make goes on after a failed command."""
    bystander = os.path.join(TMP, "bystander")
    os.makedirs(bystander + "/kept")
    spaced = "%s %s/second" % (bystander, os.path.abspath(TMP))
    for target in "uninstall", "install-controller", "install-files":
        try:
            make(target, spaced, "-i")
        except subprocess.CalledProcessError:
            assert os.listdir(bystander) == ["kept"] and not os.path.exists(TMP + "/second")
        else:
            raise AssertionError("make %s has accepted the path" % target)
    make("install-files", spaced.replace(" ", "\\ "))
    assert files(spaced) == sorted(FILES)


def a_space_in_the_folder_of_the_settings_stops_only_their_installation():
    tree = os.path.join(TMP, "spaced-settings")
    option = "SYSCONFDIR=/etc %s/second" % os.path.abspath(tree)
    try:
        make("install-files", tree, option)
    except subprocess.CalledProcessError:
        assert not os.path.exists(tree)
    else:
        raise AssertionError("make install-files has accepted the path")
    make("install-library-files", tree, option)
    assert "usr/lib/libpenstock.a" in files(tree)
    make("uninstall", tree, option)
    assert files(tree) == []


def the_library_builds_without_the_packages_of_the_broker():
    """A dry run for an empty build folder names the sources, and the preprocessor names their headers."""
    empty = os.path.join(TMP, "empty")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MAKE") and name != "MFLAGS"}
    commands = output("make", "-n", "V=1", "BUILD=" + empty, "library", cwd=ROOT, env=environment)
    compilations = " ".join(line for line in commands.replace(empty, os.path.abspath(BUILD)).splitlines() if " -c -o " in line)
    sources = [word for word in compilations.split() if word.endswith(".c") and "/units/" not in word]
    assert "client/producer/producer.c" in sources and not re.search(r" (broker|client/cli|tests)/|python", commands), commands
    assert set(re.findall(r" -l(\S+)", commands)) == {"ssl", "crypto", "z", "deflate", "lz4", "zstd", "snappy", "pcre2-8"}
    headers = output(*os.environ.get("CC", "cc").split(), "-M", "-w", "-D_GNU_SOURCE", "-I.", "-I", os.path.abspath(BUILD) + "/gen", "-xc", "-",
                     cwd=ROOT, input="".join('#include "%s"\n' % source for source in sources))
    assert "/zstd.h" in headers and not re.findall(r"/(?:event2/|curl/|jansson|yaml|xxh|cmocka)\S*", headers)


def a_second_installation_keeps_the_configuration():
    path = os.path.join(TREE, "etc/penstock/penstock.properties")
    with open(path, "w") as f:
        f.write("num.partitions=7\n")
    os.chmod(os.path.dirname(path), 0o750)
    install()
    assert read(path) == "num.partitions=7\n" and os.stat(os.path.dirname(path)).st_mode & 0o777 == 0o750


def uninstalling_leaves_the_configuration_alone():
    tree = os.path.join(TMP, "uninstalled")
    libraries = "LIBDIR=/usr/lib/here"
    make("install-files", tree, libraries)
    with open(os.path.join(tree, "usr/lib/here/pkgconfig/penstock.pc")) as f:
        assert "libdir=${prefix}/lib/here\n" in f.read()
    with open(os.path.join(tree, "usr/lib/here/libother.so"), "w"):
        pass
    make("uninstall", tree, libraries)
    assert files(tree) == ["etc/penstock/penstock.properties", "usr/lib/here/libother.so"], files(tree)


def both_paths_of_the_daemon_work_in_each_layout():
    """On Fedora and Arch, sbin is a link to bin."""
    for layout, command in ("separate", "mkdir sbin"), ("merged", "ln -s bin sbin"):
        tree = os.path.join(TMP, layout)
        os.makedirs(tree + "/usr/bin")
        output("sh", "-ec", command, cwd=tree + "/usr")
        make("install-files", tree)
        for folder in "bin", "sbin":
            assert output("%s/usr/%s/penstockd" % (tree, folder), "--version").startswith("penstockd "), (layout, folder)
        make("uninstall", tree)
        assert files(tree) == ["etc/penstock/penstock.properties"], files(tree)


def the_unit_starts_what_was_installed():
    unit = read(TREE, "usr/lib/systemd/system/penstock.service")
    assert not re.search("@[A-Z]+@", unit) and "Type=notify\n" in unit, unit
    assert {"cachestat", "mincore"} <= set(re.search(r"^SystemCallFilter=(.*)$", unit, re.M)[1].split())
    command = re.search(r"^ExecStart=(.*)$", unit, re.M).group(1).split()
    assert command[0] == "/usr/bin/penstockd" and "/etc/penstock/penstock.properties" in command, command
    command = [TREE + word if word.startswith("/usr") or word.startswith("/etc") else word for word in command]
    assert output(*command, "--check-config") == "the options are valid\n"
    user = re.search(r"^User=(.*)$", unit, re.M).group(1)
    assert "\nu %s " % user in read(TREE, "usr/lib/sysusers.d/penstock.conf")
    if shutil.which("systemd-analyze") is None:
        left_out("no systemd-analyze: the unit is not verified")
        return
    path = os.path.join(TMP, "penstock.service")
    with open(path, "w") as f:
        f.write(unit.replace("ExecStart=/usr", "ExecStart=%s/usr" % TREE))
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", path], capture_output=True, text=True)
    complaints = [line for line in done.stderr.splitlines() if "penstock" in line]
    assert not complaints, complaints


def a_unit_that_is_copied_without_its_pause_restarts_slowly():
    assert "\nRestartSec=2s\n" in read(ROOT, "conf/penstock.service")
    assert "\nRestartSec=100ms\n" in read(TREE, "usr/lib/systemd/system/penstock.service")


def manuals_list_every_option_and_command():
    daemon = read(TREE, "usr/share/man/man8/penstockd.8")
    keys = re.findall(r"^#([a-z][\w.]+)=", output(os.path.join(TREE, "usr/sbin/penstockd"), "--sample-config"), re.M)
    assert len(keys) > 50, keys
    assert sorted(re.findall(r"^\.It Cm (\S+)$", daemon.split(".Ss Topic settings")[0], re.M)) == sorted(keys)
    assert ".It Cm retention.ms\n" in daemon and "--check-config" in daemon.split(".Sh OPTIONS")[0]
    commands = re.findall(r"^\.Ss penstock (\w+):", read(TREE, "usr/share/man/man1/penstock.1"), re.M)
    assert commands == re.findall(r"^  (\w+) ", output(PROGRAM, "help", "all").split("\n\n")[2], re.M), commands
    promised = re.findall(r"\bpst_\w+(?=\()", "".join(read(TREE, name) for name in FILES if name.endswith(".h")))
    named = re.findall(r"\.Fn (pst_\w+)", read(TREE, "usr/share/man/man3/libpenstock.3"))
    assert named and set(named) <= set(promised), set(named) - set(promised)
    if shutil.which("mandoc") is None:
        left_out("no mandoc: the pages' markup is not looked at")
        return
    for page in (name for name in FILES if "/man/" in name):
        subprocess.run(["mandoc", "-T", "lint", "-W", "error", os.path.join(TREE, page)], check=True)


def complete(*words):
    """The completions bash would offer for the last word."""
    script = '. "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _${1##*/}; printf "%s\\n" "${COMPREPLY[@]}"'
    return output("bash", "-c", script, "bash", os.path.join(TREE, "usr/share/bash-completion/completions/penstock"),
                  *words).split()


def bash_completes_commands_options_and_topics():
    assert complete(PROGRAM, "to") == ["topics"]
    assert set(complete(PROGRAM, "topics", "")) == {"list", "describe", "create", "delete", "partitions"}
    assert complete(PROGRAM, "topics", "create", "--part") == ["--partitions"]
    assert complete(PROGRAM, "consume", "--boot") == ["--bootstrap-server"]
    assert complete(os.path.join(TREE, "usr/sbin/penstockd"), "--set", "num.part") == ["num.partitions="]
    broker = Broker("completion").start()
    try:
        os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
        subprocess.run([PROGRAM, "topics", "create", "orders", "-q"], check=True)
        assert complete(PROGRAM, "consume", "-t", "ord") == ["orders"]
        broker.stop()
    finally:
        broker.kill()
    if shutil.which("zsh") is None:
        left_out("no zsh: the syntax of its completion is not checked")
        return
    subprocess.run(["zsh", "-n", os.path.join(TREE, "usr/share/zsh/site-functions/_penstock")], check=True)


def the_installed_library_works():
    if SANITIZED:
        left_out("the library is not linked into a plain program in this configuration")
        return
    examples = re.findall(r"^```c\n(.*?)^```$", read(ROOT, "client/docs/c-library.md"), re.M | re.S)
    broker = Broker("example").start()
    try:
        the_c_example_works(next(source for source in examples if "acknowledged at offset" in source), broker.port)
        broker.stop()
    finally:
        broker.kill()


def the_c_example_works(source, port):
    assert len(source.splitlines()) <= 30, "it is to be read by people in a hurry"
    path = os.path.join(TMP, "greet")
    # the library uses this name internally, which must not clash with the program's
    source = source.replace("127.0.0.1:9092", "127.0.0.1:%d" % port) + "void arena_alloc(void);\nvoid arena_alloc(void) {}\n"
    with open(path + ".c", "w") as f:
        f.write(source)
    environment = dict(os.environ, PKG_CONFIG_PATH=os.path.join(TREE, "usr/lib/pkgconfig"), PKG_CONFIG_SYSROOT_DIR=TREE)
    compiler = os.environ.get("CC", "cc").split()
    for kind, flags in (("shared", []), ("static", ["-static"])):
        flags += output("pkg-config", "--cflags", "--libs", *["-" + flag for flag in flags], "penstock", env=environment).split()
        subprocess.run([*compiler, "-Wall", "-Wextra", "-Werror", path + ".c", "-o", path, *flags], check=True)
        out = output(path, env=dict(os.environ, LD_LIBRARY_PATH=os.path.join(TREE, "usr/lib")))
        assert out.startswith("acknowledged at offset "), (kind, out)
    if shutil.which("cmake") is None:
        left_out("no cmake: the CMake package is not tried")
        return
    project = os.path.join(TMP, "project")
    os.mkdir(project)
    with open(project + "/CMakeLists.txt", "w") as f:
        f.write("cmake_minimum_required(VERSION 3.10)\nproject(greet C)\nfind_package(Penstock 99 QUIET)\n"
                "if(Penstock_FOUND)\nmessage(FATAL_ERROR too-old)\nendif()\nfind_package(Penstock 0.4 REQUIRED)\n"
                "add_executable(greet ../greet.c)\ntarget_link_libraries(greet Penstock::penstock)\n"
                "add_executable(static ../greet.c)\ntarget_link_libraries(static Penstock::penstock_static)\n")
    output("cmake", "-S", project, "-B", project, "-DCMAKE_PREFIX_PATH=" + os.path.join(TREE, "usr"))
    subprocess.run(["cmake", "--build", project], check=True)
    for name in "greet", "static":
        assert output(project + "/" + name).startswith("acknowledged at offset ")
        assert ("libpenstock" in output("readelf", "-d", project + "/" + name)) == (name == "greet")


run(the_tree_has_every_file_and_no_other, a_strict_umask_hides_only_the_settings_from_other_users,
    the_library_installs_alone, the_library_builds_without_the_packages_of_the_broker,
    a_space_in_the_destination_deletes_no_other_folder, a_space_in_the_folder_of_the_settings_stops_only_their_installation,
    a_second_installation_keeps_the_configuration, both_paths_of_the_daemon_work_in_each_layout,
    uninstalling_leaves_the_configuration_alone, the_unit_starts_what_was_installed, a_unit_that_is_copied_without_its_pause_restarts_slowly,
    manuals_list_every_option_and_command, bash_completes_commands_options_and_topics,
    the_installed_library_works)
