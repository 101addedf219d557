"""libpenstock as a user meets it: the C example against a daemon, the header in C++, and what the shared library exports
and needs."""
import gzip, os, pathlib, re, shutil, subprocess, sys, tarfile, time

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, left_out

SANITIZED = os.path.basename(os.path.normpath(BUILD)) in ("asan", "tsan", "fuzz")
MAY_GROW = "pst_broker_health", "pst_log_dirs"  # results that the library allocates, one at a time
OPAQUE = "pst_consumer", "pst_producer"  # abidw takes them for public, because their private headers have the names of public ones


def compile(compiler, source, output, *flags):
    library = os.path.join(BUILD, "libpenstock.so")
    command = compiler.split() + ["-Wall", "-Wextra", "-Wpedantic", "-Werror", *flags, "-I", os.path.join(ROOT, "client/include"),
                                  source, "-o", output, library, "-Wl,-rpath," + os.path.abspath(BUILD)]
    subprocess.run(command, check=True)
    return output


def the_shared_library_exports_the_header_and_nothing_else():
    symbols = subprocess.run(["nm", "-D", "--defined-only", os.path.join(BUILD, "libpenstock.so")], check=True,
                             capture_output=True, text=True).stdout
    exported = {line.split()[-1] for line in symbols.splitlines()}
    text = "".join(header.read_text() for header in pathlib.Path(ROOT, "client/include/penstock").glob("*.h"))
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.S)
    declared = set(re.findall(r"PST_PUBLIC[^;(]*?\b(pst_\w+)\(", text))
    assert len(declared) > 40, declared
    assert exported == declared, "only exported: %s, only declared: %s" % (exported - declared, declared - exported)


def the_static_library_exports_only_pst_names():
    symbols = subprocess.run(["nm", "-g", "--defined-only", os.path.join(BUILD, "libpenstock.a")], check=True,
                             capture_output=True, text=True).stdout
    exported = {line.split()[-1] for line in symbols.splitlines() if len(line.split()) == 3}
    foreign = {name for name in exported if not name.startswith("pst_")}
    assert len(exported) > 40 and not foreign, foreign


def the_shared_library_has_its_soname_and_needs_only_what_it_uses():
    text = subprocess.run(["readelf", "-d", os.path.join(BUILD, "libpenstock.so")], check=True, capture_output=True,
                          text=True).stdout
    assert re.search(r"SONAME.*\[libpenstock\.so\.\d+\]", text), text
    needed = set(re.findall(r"NEEDED.*\[(\w+)", text))
    assert needed <= {"libc", "ld", "libssl", "libcrypto", "libz", "libdeflate", "liblz4", "libzstd", "libsnappy", "libpcre2", "libm"}, needed
    for library in ("libpenstock.so", "libpenstock.a"):
        assert not re.search(r" (prometheus|workers)_\w+", subprocess.check_output(["nm", os.path.join(BUILD, library)], text=True)), library


def bind_declarations(path):
    """abidw leaves a function without its symbol if it meets a declaration first, and abidiff then ignores its signature."""
    text = pathlib.Path(path).read_text()
    for name in set(re.findall(r"<elf-symbol name='(\w+)'", text)) - set(re.findall(r"elf-symbol-id='(\w+)'", text)):
        text = text.replace("<function-decl name='%s'" % name, "<function-decl name='{0}' mangled-name='{0}' elf-symbol-id='{0}'".format(name))
    pathlib.Path(path).write_text(text)


def programs_linked_with_the_previous_release_go_on_working():
    if shutil.which("abidiff") is None:
        left_out("no abidiff (Debian's abigail-tools): the ABI is not compared")
        return
    baseline = os.path.join(TMP, "libpenstock.so.0.abi")
    with gzip.open(os.path.join(ROOT, "tests/vectors/libpenstock.so.0.abi.gz")) as packed, open(baseline, "wb") as f:
        shutil.copyfileobj(packed, f)
    now = os.path.join(TMP, "now.abi")  # generated like the baseline
    subprocess.run(["abidw", "--headers-dir", os.path.join(ROOT, "client/include"), "--drop-private-types", "--no-show-locs",
                    "--out-file", now, os.path.join(BUILD, "libpenstock.so.0")], check=True)
    bind_declarations(baseline)
    bind_declarations(now)
    harmless = pathlib.Path(TMP, "harmless")
    harmless.write_text("".join("[suppress_type]\ntype_kind = struct\nname = %s\nhas_data_member_inserted_at = end\n" % name for name in MAY_GROW) +
                        "".join("[suppress_type]\ntype_kind = struct\nname = %s\n" % name for name in OPAQUE))
    headers = "".join(header.read_text() for header in pathlib.Path(ROOT, "client/include/penstock").glob("*.h"))
    assert all("struct %s;" % name in headers and "struct %s {" % name not in headers for name in OPAQUE)
    done = subprocess.run(["abidiff", "--no-added-syms", "--no-architecture", "--suppressions", harmless, baseline, now], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def unpack_released_headers():
    """Returns the folder for -I."""
    with tarfile.open(os.path.join(ROOT, "tests/vectors/headers.tar.xz")) as archive:
        archive.extractall(folder := pathlib.Path(TMP, "released"))
    return folder


def the_released_header_keeps_its_prototypes_layouts_and_constants():
    folder = unpack_released_headers()
    text = re.sub(r"/\*.*?\*/", "", "".join(header.read_text() for header in sorted(folder.glob("penstock/*.h"))), flags=re.S)
    numbers = re.findall(r"^    (PST_\w+)(?: =|, *$)", text, re.M) + re.findall(r"^#define (PST_\w+) +[(\dI]", text, re.M)
    for name, body in re.findall(r"^struct (\w+) \{(.*?)\};", text, re.M | re.S):
        numbers += [] if name in MAY_GROW else ["sizeof(struct %s)" % name]
        for field in re.findall(r"(\w+)(?:\[\w+\])?;", body):
            numbers += ["offsetof(struct %s, %s)" % (name, field), "sizeof(((struct %s *)0)->%s)" % (name, field)]
    prototypes = re.findall(r"^(?:PST_PUBLIC|typedef) .*?;", text, re.M | re.S)
    functions = re.findall(r"\b(pst_\w+)\(", "".join(prototypes))
    assert len(numbers) > 800 and len(functions) == 130, (len(numbers), len(functions))
    source = pathlib.Path(TMP, "layout.c")
    source.write_text("\n".join(["#include <penstock/penstock.h>", "#include <stdio.h>", *prototypes,
                                 *("void (*used_%s)(void) = (void (*)(void))%s;" % (name, name) for name in functions), "int main(void) {",
                                 *('printf("%s %%lld\\n", (long long)%s);' % (number, number) for number in numbers), "}\n"]))
    then, now = (set(subprocess.check_output(compile(os.environ.get("CC", "cc"), source, os.path.join(TMP, "layout"), *flags)).splitlines())
                 for flags in (["-I", folder], []))
    assert then == now, then ^ now


def the_example_runs_with_the_released_header_too():
    broker = Broker("library").start()
    try:
        for offset, flags in enumerate([[], ["-I", unpack_released_headers()]]):
            example = compile(os.environ.get("CC", "cc"), os.path.join(ROOT, "tests/clients/example.c"),
                              os.path.join(TMP, "example"), "-std=c11", *flags)
            out = subprocess.run([example, "127.0.0.1:%d" % broker.port], check=True, capture_output=True, text=True,
                                 timeout=60).stdout
            assert out == "offset %d: hello\n" % offset, out
        broker.stop()
    finally:
        broker.kill()


def a_zeroed_timestamp_means_now_and_the_thread_blocks_signals():
    broker = Broker("zeroed").start()
    try:
        program = compile(os.environ.get("CC", "cc"), os.path.join(ROOT, "tests/clients/zeroed_record.c"),
                          os.path.join(TMP, "zeroed_record"), "-pthread")
        out = subprocess.run([program, "127.0.0.1:%d" % broker.port], check=True, capture_output=True, text=True,
                             timeout=120).stdout
        now_ms, blocked, epoch_ms, _ = map(int, out.split())
        assert abs(now_ms / 1000 - time.time()) < 3600 and epoch_ms == 0 and blocked == 1, out
        broker.stop()
    finally:
        broker.kill()


def the_header_works_in_cplusplus():
    compiler = os.environ.get("CXX", "c++")
    if shutil.which(compiler.split()[0]) is None:
        left_out("no C++ compiler: the header is not tried in C++")
        return
    program = compile(compiler, os.path.join(ROOT, "tests/clients/example.cc"), os.path.join(TMP, "example_cc"),
                      "-std=c++11")
    out = subprocess.run([program], check=True, capture_output=True, text=True, timeout=60).stdout
    assert out.startswith("TIMED_OUT: "), out


if SANITIZED:
    print("the shared library is not used by plain programs in this configuration")
    sys.exit(77)
for test in [the_shared_library_exports_the_header_and_nothing_else, the_static_library_exports_only_pst_names,
             the_shared_library_has_its_soname_and_needs_only_what_it_uses,
             programs_linked_with_the_previous_release_go_on_working,
             the_released_header_keeps_its_prototypes_layouts_and_constants, the_example_runs_with_the_released_header_too,
             a_zeroed_timestamp_means_now_and_the_thread_blocks_signals, the_header_works_in_cplusplus]:
    test()
    print("ok", test.__name__)
