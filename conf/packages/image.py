#!/usr/bin/env python3
"""Writes container images without an engine: image.py PROGRAMS VERSION ARCHIVE [JARS]

PROGRAMS is a folder with penstockd and penstock, linked for the images.  ARCHIVE is a tar file with an OCI layout and Docker's
manifest, so that `docker load`, `podman load` and skopeo all read it.  It holds these images, each also without VERSION:

  penstock:VERSION                   the two programs with their libraries, libcurl, libgssapi and CA certificates
  penstock:VERSION-shell             also a shell and the commands of Kafka's images; its other name is VERSION-testcontainers
  penstock:VERSION-controller        with JARS, the folder of the controller's jars; jlink makes its Java runtime
  penstock:VERSION-controller-shell  both

The shell, the Java runtime and all libraries come from this machine, or from the unpacked Debian system that $SYSROOT names.  That
system may have another architecture, because none of its programs runs.
"""
import functools, glob, gzip, hashlib, io, json, os, shutil, subprocess, sys, tarfile, tempfile
from datetime import datetime, timezone
from typing import Any

from libraries import OWN_LIBRARIES, OWN_LOADER, SYSROOT, image_libraries, machine_of, output_of, packages_of, system_libraries, system_path

HERE = os.path.dirname(os.path.abspath(__file__))
USER = 65532
DATA_FOLDERS = ["var/lib/penstock", "var/lib/kafka", "var/lib/kafka/data", "bitnami", "bitnami/kafka", "bitnami/kafka/data",
                "tmp/kraft-combined-logs", "tmp/kafka-logs", "var/lib/redpanda/data", "kafka", "opt/kafka/data"]  # as in environment_volumes.c
DATE = int(os.environ.get("SOURCE_DATE_EPOCH", "0"))  # keeps the image reproducible
# BusyBox's nc has no -z, its shell has no /dev/tcp, and its env, timeout and xargs would run those two in place of the real ones.
# It has no flock, and its mktemp needs six Xs.
SHELL_PROGRAMS = {"busybox": "bin/busybox", "bash": "bin/bash", "nc": "bin/nc.openbsd", "env": "usr/bin/env", "timeout": "usr/bin/timeout",
                  "xargs": "usr/bin/xargs", "flock": "usr/bin/flock", "mktemp": "bin/mktemp"}
KAFKA_TOOLS = ["kafka-topics", "kafka-configs", "kafka-broker-api-versions", "kafka-console-producer", "kafka-console-consumer",
               "kafka-consumer-groups", "kafka-acls", "kafka-get-offsets", "kafka-cluster", "kafka-metadata-quorum"]
# Under these names, `penstock` only says which of its commands to use.
OTHER_KAFKA_TOOLS = ["kafka-delete-records", "kafka-dump-log", "kafka-leader-election", "kafka-log-dirs", "kafka-reassign-partitions",
                     "kafka-share-groups", "kafka-transactions", "kafka-producer-perf-test", "kafka-consumer-perf-test"]
LIBRARY_LICENCES = ["curl", "MIT", "BSD-3-Clause", "LGPL-2.1-or-later", "LGPL-3.0-or-later", "MPL-2.0", "OLDAP-2.8"]
CA_BUNDLES = ["etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt"]  # where the libcurl of Debian and of Fedora looks
SHELL_LICENCES = ["GPL-2.0-only", "GPL-3.0-or-later", "LGPL-2.1-or-later", "BSD-3-Clause", "ISC", "MIT"]
CONTROLLER_LICENCES = ["MIT", "BSD-2-Clause", "BSD-3-Clause", "Zlib", "GPL-2.0-only WITH Classpath-exception-2.0", "LGPL-2.1-or-later",
                       "GPL-3.0-or-later WITH GCC-exception-3.1"]
CONTROLLER = "usr/share/penstock/controller"
JAVA_MODULES = ["java.base", "java.logging", "java.management", "java.naming", "java.security.jgss", "java.security.sasl", "java.xml",
                "jdk.crypto.ec", "jdk.management", "jdk.security.auth", "jdk.security.jgss", "jdk.unsupported"]


def read(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


class Layer:
    """A tar of files that belong to root. It adds their folders by itself."""

    def __init__(self) -> None:
        self.bytes = io.BytesIO()
        self.paths = {""}
        self.tar = tarfile.open(fileobj=self.bytes, mode="w", format=tarfile.USTAR_FORMAT)

    def add(self, path: str, kind: bytes, mode: int, content: bytes = b"", link: str = "", user: int = 0) -> None:
        if os.path.dirname(path) not in self.paths:
            self.folder(os.path.dirname(path))
        self.paths.add(path)
        entry = tarfile.TarInfo(path)
        entry.type, entry.mode, entry.size, entry.linkname, entry.mtime = kind, mode, len(content), link, DATE
        entry.uid = entry.gid = user
        self.tar.addfile(entry, io.BytesIO(content))

    def folder(self, path: str, mode: int = 0o755, user: int = 0) -> None:
        self.add(path, tarfile.DIRTYPE, mode, user=user)

    def file(self, path: str, content: bytes, mode: int = 0o644) -> None:
        self.add(path, tarfile.REGTYPE, mode, content)

    def copy(self, files: dict[str, str]) -> None:
        """`files` maps paths in the image to paths on this machine."""
        for path, source in sorted(files.items()):
            self.file(path, read(source), 0o755 if os.stat(source).st_mode & 0o100 else 0o644)

    def link(self, path: str, to: str) -> None:
        self.add(path, tarfile.SYMTYPE, 0o777, link=to)

    def done(self) -> bytes:
        self.tar.close()
        return self.bytes.getvalue()


@functools.cache
def compress(layer: bytes) -> bytes:
    return gzip.compress(layer, 6, mtime=0)


def blob_path(blob: dict[str, Any]) -> str:
    return "blobs/sha256/%s" % blob["digest"].split(":")[1]


class Archive:
    """Blobs named by their hashes, and the manifests that refer to them."""

    def __init__(self, path: str) -> None:
        self.tar = tarfile.open(path, "w", format=tarfile.USTAR_FORMAT)
        self.written: set[str] = set()
        self.index: list[dict[str, Any]] = []
        self.docker: list[dict[str, Any]] = []

    def write(self, name: str, content: bytes) -> None:
        entry = tarfile.TarInfo(name)
        entry.size, entry.mtime = len(content), DATE
        self.tar.addfile(entry, io.BytesIO(content))

    def blob(self, kind: str, content: bytes) -> dict[str, Any]:
        digest = hashlib.sha256(content).hexdigest()
        if digest not in self.written:
            self.written.add(digest)
            self.write("blobs/sha256/" + digest, content)
        return {"mediaType": "application/vnd.oci.image.%s" % kind, "digest": "sha256:" + digest, "size": len(content)}

    def image(self, tags: list[str], machine: str, config: dict[str, Any], layers: list[bytes]) -> None:
        packed = [self.blob("layer.v1.tar+gzip", compress(layer)) for layer in layers]
        text = {"created": datetime.fromtimestamp(DATE, timezone.utc).isoformat(), "architecture": machine, "os": "linux",
                "config": config,
                "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest() for layer in layers]}}
        described = self.blob("config.v1+json", json.dumps(text).encode())
        manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": described,
                    "layers": packed}
        entry = self.blob("manifest.v1+json", json.dumps(manifest).encode())
        for tag in tags:
            names = {"io.containerd.image.name": "docker.io/library/penstock:" + tag, "org.opencontainers.image.ref.name": tag}
            self.index.append(dict(entry, annotations=names))
        self.docker.append({"Config": blob_path(described), "RepoTags": ["penstock:" + tag for tag in tags],
                            "Layers": [blob_path(blob) for blob in packed]})

    def done(self) -> None:
        self.write("oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
        self.write("index.json", json.dumps({"schemaVersion": 2, "manifests": self.index}).encode())
        self.write("manifest.json", json.dumps(self.docker).encode())
        self.tar.close()


def third_party_licences(programs: str) -> bytes:
    """Only Debian's packages tell the licences of the linked libraries, but an image can also be built elsewhere."""
    listed = subprocess.run([sys.executable, HERE + "/components.py", "licenses", programs], check=False, stdout=subprocess.PIPE)
    if listed.returncode == 0:
        return listed.stdout
    print("The images lack the licences of the linked libraries. Add them before you distribute an image.", file=sys.stderr)
    return subprocess.check_output([HERE + "/notices.sh"])


def add_libraries(layer: Layer, programs: str) -> None:
    libraries = {OWN_LIBRARIES + os.path.basename(name): system_path(name) for name in image_libraries(programs)}
    layer.copy(libraries)
    layer.link(OWN_LOADER, next(os.path.basename(path) for path in libraries if "/ld-linux" in path))


def add_ca_certificates(layer: Layer) -> None:
    """Prefers Mozilla's certificates to the system's bundle, which also has the private CAs of the machine that builds."""
    sources = sorted(glob.glob(system_path("usr/share/ca-certificates/mozilla/*.crt")))
    sources = sources or [path for path in map(system_path, CA_BUNDLES) if os.path.exists(path)][:1]
    if not sources:
        sys.exit("%s has no CA certificates. Install ca-certificates there" % SYSROOT)
    layer.file(CA_BUNDLES[0], b"\n".join(map(read, sources)))
    layer.link(CA_BUNDLES[1], "../../../../" + CA_BUNDLES[0])


def daemon_layer(programs: str) -> bytes:
    layer = Layer()
    for path in ("etc/penstock", "usr/share/penstock"):
        layer.folder(path)
    layer.folder("tmp", 0o1777)
    for path in DATA_FOLDERS:  # a new volume inherits the mode, and the container may run as any user
        layer.folder(path, 0o777, USER)
    layer.file("etc/passwd", b"root:x:0:0::/:\npenstock:x:%d:%d::/var/lib/penstock:\n" % (USER, USER))
    layer.file("etc/group", b"root:x:0:\npenstock:x:%d:\n" % USER)
    layer.file("etc/nsswitch.conf", b"hosts: files dns\n")
    for program in ("penstockd", "penstock"):
        layer.file("usr/bin/" + program, read(os.path.join(programs, program)), 0o755)
    add_libraries(layer, programs)
    add_ca_certificates(layer)
    layer.file("usr/share/doc/penstock/LICENSE", read(os.path.join(HERE, "../../LICENSE")))
    layer.file("usr/share/doc/penstock/THIRD-PARTY-LICENSES", third_party_licences(programs))
    return layer.done()


def licence_files(names: list[str]) -> list[str]:
    """Returns the copyright files of the Debian packages that own these files, and the licences that they refer to."""
    if shutil.which("dpkg-query") is None:
        return []
    files = ["usr/share/doc/%s/copyright" % package for package in packages_of(names)]
    files += glob.glob("usr/share/common-licenses/*", root_dir=SYSROOT)
    return [name for name in files if os.path.isfile(system_path(name))]


def add_kafka_commands(layer: Layer) -> None:
    """Adds the tools and start scripts at their paths in Apache's, Confluent's and Bitnami's images."""
    layer.folder("etc/confluent/docker", 0o777)  # start scripts edit the files in it
    for name in ("bash-config", "configure", "ensure"):
        layer.file("etc/confluent/docker/" + name, b"#!/bin/sh\nset -e\n", 0o777)
    for path in ("etc/kafka/docker/run", "etc/confluent/docker/launch", "usr/bin/kafka-storage", "usr/bin/zookeeper-server-start"):
        layer.file(path, read("%s/shell/%s.sh" % (HERE, os.path.basename(path))), 0o755)
    for path in ("etc/confluent/docker/run", "opt/bitnami/scripts/kafka/run.sh", "run.sh"):
        layer.link(path, "/etc/kafka/docker/run")
    for path in ("entrypoint.sh", "opt/bitnami/scripts/kafka/entrypoint.sh", "__cacert_entrypoint.sh"):
        layer.file(path, read(HERE + "/shell/entrypoint.sh"), 0o755)
    for path in ("opt/bitnami/kafka/config", "opt/kafka/config", "etc/kafka/secrets", "home/appuser"):  # start scripts write files there
        layer.folder(path, 0o777)
    for tool in (*KAFKA_TOOLS, *OTHER_KAFKA_TOOLS, "cub"):
        layer.link("usr/bin/" + tool, "penstock")
    for tool in (*KAFKA_TOOLS, *OTHER_KAFKA_TOOLS, "kafka-storage"):
        for path in ("bin/%s", "usr/bin/%s.sh", "opt/kafka/bin/%s.sh", "opt/bitnami/kafka/bin/%s.sh"):
            layer.link(path % tool, "/usr/bin/" + tool)


def shell_layer(machine: str) -> bytes:
    layer = Layer()
    programs = {"bin/" + name: system_path(source) for name, source in SHELL_PROGRAMS.items()}
    libraries = system_libraries(list(programs.values()), machine)
    layer.copy(programs | {name: system_path(name) for name in libraries + licence_files([*SHELL_PROGRAMS.values(), *libraries])})
    layer.file("bin/sh", read(HERE + "/shell/sh.sh"), 0o755)
    for name in output_of("busybox", "--list").split():
        if "bin/" + name not in layer.paths:
            layer.link("bin/" + name, "busybox")
    for name in ("bash", "env", "nc", "sh"):
        layer.link("usr/bin/" + name, "/bin/" + name)
    add_kafka_commands(layer)
    return layer.done()


def link_java_runtime(runtime: str) -> None:
    command = ["jlink", "--strip-debug"]
    if SYSROOT != "/":
        release = output_of("jlink", "--version").split(".")[0].strip()
        modules = glob.glob(system_path("usr/lib/jvm/java-%s-openjdk-*/jmods" % release))
        if not modules:
            sys.exit("%s has no JDK %s. Put the jlink of its Java release first in PATH" % (SYSROOT, release))
        command = ["jlink", "--module-path", modules[0], "--strip-java-debug-attributes"]  # objcopy may not know that architecture
    subprocess.run([*command, "--add-modules", ",".join(JAVA_MODULES), "--no-man-pages", "--no-header-files", "--output", runtime], check=True)


def controller_layer(jars: str, machine: str) -> bytes:
    """The jars, a Java runtime with only the modules that they need, and the C libraries of that runtime."""
    with tempfile.TemporaryDirectory() as scratch:
        runtime = scratch + "/runtime"
        link_java_runtime(runtime)
        libraries = system_libraries([runtime + "/bin/java", *glob.glob(runtime + "/lib/**/*.so", recursive=True)], machine)
        layer = Layer()
        layer.copy({name: system_path(name) for name in libraries + licence_files(libraries)})
        layer.copy({CONTROLLER + "/libs/" + os.path.basename(path): path for path in glob.glob(jars + "/*.jar")})
        layer.copy({CONTROLLER + "/" + name: os.path.join(HERE, "../controller", name) for name in ("jars.txt", "LICENSES")})
        layer.copy({CONTROLLER + path.removeprefix(scratch): path for path in glob.glob(runtime + "/**", recursive=True) if os.path.isfile(path)})
        return layer.done()


def image_config(version: str, parts: list[str]) -> dict[str, Any]:
    licences = ["Apache-2.0", *LIBRARY_LICENCES, *(CONTROLLER_LICENCES if "controller" in parts else []), *(SHELL_LICENCES if "shell" in parts else [])]
    config: dict[str, Any] = {
        "User": "%d:%d" % (USER, USER),
        "ExposedPorts": {"9092/tcp": {}, "9644/tcp": {}},
        "Env": ["PATH=/usr/bin:/bin", "PENSTOCK_IMAGE_ROOT=/",
                "PENSTOCK_DEFAULT_LOG_DIRS=/var/lib/penstock", "PENSTOCK_DEFAULT_LISTENERS=PLAINTEXT://:9092",
                "PENSTOCK_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092",
                "PENSTOCK_DEFAULT_PENSTOCK_HTTP_LISTENER=http://:9644"],
        "Volumes": {"/var/lib/penstock": {}},
        "WorkingDir": "/var/lib/penstock",
        "StopSignal": "SIGTERM",
        "Labels": {"org.opencontainers.image.title": "penstock", "org.opencontainers.image.version": version,
                   "org.opencontainers.image.licenses": " AND ".join(dict.fromkeys(licences))},
    }
    if "controller" in parts:
        config["ExposedPorts"]["9093/tcp"] = {}
    if "shell" in parts:
        config["Cmd"] = ["/etc/kafka/docker/run"]  # as in Kafka's images, a command replaces it
    else:
        config["Entrypoint"] = ["penstockd", "--environment"]
    return config


def optional_layers(jars: str, machine: str) -> dict[str, bytes]:
    layers = {}
    if jars and shutil.which("jlink"):
        layers["controller"] = controller_layer(jars, machine)
    elif jars:
        print("jlink (of a JDK 17 or later) is missing, so the images with the controller are not built", file=sys.stderr)
    if shutil.which("busybox") and all(os.path.exists(system_path(name)) for name in SHELL_PROGRAMS.values()):
        layers["shell"] = shell_layer(machine)
    else:
        print("Debian's busybox-static or netcat-openbsd is missing, so the images with a shell are not built", file=sys.stderr)
    return layers


def main(programs: str, version: str, path: str, jars: str = "") -> None:
    machine = machine_of(programs)
    base = daemon_layer(programs)
    layers = optional_layers(jars, machine)
    archive = Archive(path)
    archive.image([version, "latest"], machine, image_config(version, []), [base])
    for names in (["shell", "testcontainers"], ["controller"], ["controller-shell"]):
        parts = names[0].split("-")
        if all(part in layers for part in parts):
            tags = [tag for name in names for tag in (version + "-" + name, name)]
            archive.image(tags, machine, image_config(version, parts), [base, *(layers[part] for part in parts)])
    archive.done()


if len(sys.argv) not in (4, 5):
    sys.exit(__doc__)
main(*sys.argv[1:])
