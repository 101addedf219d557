"""Finds shared libraries and their packages on this machine, or in the unpacked Debian system that $SYSROOT names."""
import os, re, subprocess, sys

SYSROOT = os.path.realpath(os.environ.get("SYSROOT") or "/")
MACHINES = {62: "amd64", 183: "arm64"}  # e_machine of an ELF file
TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}
OWN_LIBRARIES = "usr/share/penstock/lib/"  # IMAGE_LIBDIR of the Makefile
OWN_LOADER = OWN_LIBRARIES + "ld.so"


def output_of(*command: str) -> str:
    return subprocess.check_output(command, text=True, env=dict(os.environ, LC_ALL="C"))


def system_path(name: str) -> str:
    return os.path.join(SYSROOT, name)


def find_library(name: str, machine: str) -> str:
    for folder in ("lib/" + TRIPLETS[machine], "usr/lib/" + TRIPLETS[machine], "lib64", "usr/lib"):
        if os.path.exists(system_path(folder + "/" + name)):
            return folder + "/" + name
    sys.exit("%s has no %s for %s. Install its package there" % (SYSROOT, name, machine))


def system_libraries(programs: list[str], machine: str) -> list[str]:
    """Returns the shared libraries that the programs need besides each other, with the dynamic loader. The paths are relative to SYSROOT."""
    own = {os.path.basename(path) for path in programs}
    found: set[str] = set()
    while programs:
        headers = output_of("readelf", "--wide", "--dynamic", "--program-headers", *programs)
        needed = {find_library(name, machine) for name in re.findall(r"Shared library: \[(.+)\]", headers) if name not in own}
        needed.update(set(re.findall(r"program interpreter: /(.+)\]", headers)) - {OWN_LOADER})
        programs = [system_path(name) for name in needed - found]
        found |= needed
    return sorted(found)


def machine_of(programs: str) -> str:
    with open(os.path.join(programs, "penstockd"), "rb") as f:
        return MACHINES[int.from_bytes(f.read(20)[18:], "little")]


def image_libraries(programs: str) -> list[str]:
    """Returns the system_libraries of the images' two programs, with those that they load for S3, Kerberos and older key stores."""
    machine = machine_of(programs)
    loaded = [find_library(name, machine) for name in ("libcurl.so.4", "libgssapi_krb5.so.2", "ossl-modules/legacy.so")]
    return [*loaded, *system_libraries([programs + "/penstockd", programs + "/penstock", *map(system_path, loaded)], machine)]


def packages_of(names: list[str]) -> list[str]:
    # A package may list a file with or without /usr.
    paths = [os.path.relpath(os.path.realpath(system_path(name)), SYSROOT).removeprefix("usr/") for name in names]
    patterns = [folder + path for path in paths for folder in ("/", "/usr/")]
    owners = subprocess.run(["dpkg-query", "--admindir=" + system_path("var/lib/dpkg"), "--search", *patterns], check=False,
                            capture_output=True, text=True).stdout
    return sorted({line.split(":")[0] for line in owners.splitlines() if not line.startswith("diversion ")})
