#!/usr/bin/env python3
"""Describes the software of other projects that a release bundles.

  components.py licenses PROGRAMS        prints the licences of that software in the programs
  components.py list PROGRAMS VERSION    prints all components, with those of the images and the controller, as CycloneDX

PROGRAMS is the folder `static` of a build, with the linker maps. For `licenses` it may also be the folder `image` beside it.
SYSROOT (default: /) holds the Debian packages that they were built from.
"""
import json, os, re, shutil, subprocess, sys
from pathlib import Path
from typing import Any
from urllib.parse import quote

from libraries import image_libraries, packages_of

SYSROOT = Path(os.environ.get("SYSROOT") or "/").resolve()
JARS = Path(__file__).resolve().parents[1] / "controller/jars.txt"
NOTICES = Path(__file__).resolve().with_name("notices.sh")
HEADER_ONLY = {"libxxhash-dev"}
IMAGE_PACKAGES = {"the images with a shell": ["bash", "busybox-static", "coreutils", "findutils", "netcat-openbsd", "util-linux",
                                              "libbsd0", "libc6", "libmd0", "libtinfo6"],
                  "the controller images": ["openjdk-17-jre-headless", "libc6", "libgcc-s1", "libstdc++6", "zlib1g"]}


def query(*arguments: str) -> str:
    command = ["dpkg-query", "--admindir=%s" % (SYSROOT / "var/lib/dpkg"), *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def linked_packages(programs: Path) -> list[str]:
    """Returns the packages from whose archives the linker took code. The project's own archives have relative paths, or are in the build."""
    maps = "".join((programs / name).read_text() for name in ("penstockd.map", "penstock.map"))
    archives = {Path(path).resolve() for path in set(re.findall(r"\s(/\S+\.a)\(", maps))}
    paths = ["/%s" % path.relative_to(SYSROOT) for path in archives if path.parent != programs.resolve().parent]
    if not paths:
        sys.exit("The linker maps in %s name no library. Link the static programs with GNU ld or mold." % programs)
    return sorted({line.split(":")[0] for line in query("--search", *paths).splitlines()} | HEADER_ONLY)


def image_packages(programs: Path) -> list[str]:
    return sorted({*packages_of(image_libraries(str(programs))), "ca-certificates"} | HEADER_ONLY)


def fields(package: str, *names: str) -> list[str]:
    return query("--show", "--showformat", " ".join("${%s}" % name for name in names) + "\n", package).splitlines()[0].split()


def licenses(programs: Path) -> str:
    sections = {}
    for package in image_packages(programs) if programs.name == "image" else linked_packages(programs):
        source = " ".join(fields(package, "source:Package", "source:Version"))
        sections[source] = (SYSROOT / "usr/share/doc" / package / "copyright").read_text("utf-8")
    cited = set(re.findall(r"common-licenses/([\w.-]*\w)", "".join(sections.values())))
    for path in sorted((SYSROOT / "usr/share/common-licenses").iterdir()):
        if path.name in cited:
            sections["/usr/share/common-licenses/" + path.name] = path.read_text("utf-8")
    introduction = ("penstockd and penstock come with unchanged libraries from the source packages below. `apt-get source NAME=VERSION` downloads\n"
                    "one, and snapshot.debian.org keeps every version of Debian's. Penstock's source can be linked with other versions.\n")
    notices = subprocess.check_output([NOTICES], encoding="utf-8")
    return notices + introduction + "".join("\n======== %s ========\n\n%s" % section for section in sections.items())


def component(name: str, version: str, purl: str, place: str) -> dict[str, Any]:
    return {"type": "library", "name": name, "version": version, "purl": purl, "description": "Part of " + place}


def debian_component(package: str, place: str) -> dict[str, Any]:
    version, architecture, source = fields(package, "Version", "Architecture", "source:Package")
    purl = "pkg:deb/debian/%s@%s?arch=%s&distro=debian-12&upstream=%s" % (quote(package), quote(version, ":"), architecture, source)
    return component(package, version, purl, place)


def jar_component(line: str) -> dict[str, Any]:
    checksum, coordinates, licences = line.split()
    group, name, version = coordinates.split(":")
    described = component(name, version, "pkg:maven/%s/%s@%s" % (group, name, version), "the controller's jars")
    return dict(described, group=group, hashes=[{"alg": "SHA-256", "content": checksum}],
                licenses=[{"license": {"id": licence}} for licence in licences.split(",")])


def bill_of_materials(programs: Path, version: str) -> str:
    places = {"the static programs": linked_packages(programs), "all images": image_packages(programs.with_name("image")), **IMAGE_PACKAGES}
    components = [debian_component(package, place) for place, packages in places.items() for package in packages]
    components += [jar_component(line) for line in JARS.read_text().splitlines() if line and not line.startswith("#")]
    product = {"type": "application", "name": "penstock", "version": version, "licenses": [{"license": {"id": "Apache-2.0"}}]}
    return json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": product},
                       "components": components}, indent=2)


if shutil.which("dpkg-query") is None:
    sys.exit("The licences of the linked libraries come from their Debian packages. Build on Debian or Ubuntu.")
match sys.argv[1:]:
    case ["licenses", folder]:
        print(licenses(Path(folder)))
    case ["list", folder, number]:
        print(bill_of_materials(Path(folder), number))
    case _:
        sys.exit(__doc__)
