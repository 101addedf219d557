"""C programs that are compiled once, against the previous release, and then run with its libpenstock.so.0 and with this build's."""
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import TMP, is_sanitized, wait_for
from tests.harness.releases import PREVIOUS_RELEASE, commit_tree, has_commit, needs_earlier_release
from tests.integration.releases.comparison import compare, observe, skip
from tests.integration.releases.installation import PATIENCE, Installation, programs_of

NUMBERS = [b"%02d" % number for number in range(50)]
RIGHT = {"library_calls": {"status": 0, "output": {"default of auto.offset.reset": "earliest", "default of isolation.level": "read_committed"}},
         "producer": {"status": 0, "stored": [{"value": b"a"}, {"value": b""}, {"value": b"b"}]},
         "event_loop": {"status": 0, "output": NUMBERS, "committed": [50]}, "worker_pool": {"status": 0, "output": NUMBERS, "committed": [50]},
         "exactly_once": {"status": 0, "copied": NUMBERS, "committed": [50]}}


def compile_programs(release):
    library, client = programs_of(release), Path(commit_tree(release), "client")
    for source in Path(__file__).with_name("library_calls.c"), *client.glob("examples/*.c"):
        subprocess.run(["cc", "-pthread", "-I", client / "include", source, "-L", library, "-lpenstock", "-o", Path(TMP, source.stem)], check=True)


def command(site, program, arguments=""):
    return "env LD_LIBRARY_PATH=%s %s/%s $PENSTOCK_BROKER %s" % (site.programs, TMP, program, arguments)


def exported_symbols(site):
    listing = subprocess.check_output(["nm", "-D", "--defined-only", site.programs + "/libpenstock.so.0"], text=True)
    return {line.split()[-1]: "exported" for line in listing.splitlines()}


def library_calls(site):
    loaded = site.shell("env LD_TRACE_LOADED_OBJECTS=1 " + command(site, "library_calls").removeprefix("env "))["output"].decode()
    assert site.programs + "/libpenstock.so.0" in loaded, loaded
    result = site.shell(command(site, "library_calls"))
    return result | {"output": dict(line.partition(": ")[::2] for line in result["output"].decode().splitlines())}


def producer(site):
    create(site.client(), "lines")
    return site.shell(command(site, "producer", "lines"), stdin=b"a\n\nb") | {"stored": site.stored("lines")}


def run_until(site, program, arguments, is_done):
    """The example's topic and group have its own name, with a dash."""
    name = program.replace("_", "-")
    create(site.client(), name)
    assert site.client().produce(name, batch(NUMBERS))[0] == 0
    path = site.home / name
    with path.open("wb") as out:
        process = site.spawn(command(site, program, arguments), name, stdout=out)
    wait_for(lambda: is_done(path.read_bytes().split()) or process.poll() is not None, "%s with %s" % (name, site.release), PATIENCE)
    process.terminate()
    return {"status": process.wait(PATIENCE), "output": sorted(path.read_bytes().split()), "committed": site.committed(name)}


def event_loop(site):
    return run_until(site, "event_loop", "$NAME $NAME", lambda printed: len(printed) >= len(NUMBERS))


def worker_pool(site):
    return run_until(site, "worker_pool", "$NAME $NAME", lambda printed: len(printed) >= len(NUMBERS))


def exactly_once(site):
    create(site.client(), "copies")
    result = run_until(site, "exactly_once", "$NAME copies $NAME", lambda _: site.committed("exactly-once") == [len(NUMBERS)])
    return result | {"copied": [record["value"] for record in site.stored("copies")]}


def run_cases(release):
    site = Installation(release)
    results = {case.__name__: case(site) for case in (exported_symbols, library_calls, producer, event_loop, worker_pool, exactly_once)}
    site.stop()
    shutil.rmtree(site.home)
    return results


@needs_earlier_release
def the_programs_run_with_this_library():
    if is_sanitized():
        skip("plain programs cannot load a library that has a sanitizer")
    if has_commit(PREVIOUS_RELEASE):
        compile_programs(PREVIOUS_RELEASE)
    compare("library", observe(run_cases), RIGHT)


the_programs_run_with_this_library()
