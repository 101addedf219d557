#!/usr/bin/env python3
"""Writes container images without an engine: image.py PROGRAMS VERSION ARCHIVE [JARS]

PROGRAMS is a folder with penstockd and penstock, linked statically.  ARCHIVE is a tar file with an OCI layout and Docker's
manifest, so that `docker load`, `podman load` and skopeo all read it.  It holds penstock:VERSION and, where this machine
has Debian's busybox-static, penstock:VERSION-testcontainers, which stands in for apache/kafka in tests.  With JARS, the folder
of the controller's jars, it also holds penstock:VERSION-controller, with a Java runtime that this machine's jlink makes.
"""
import glob, gzip, hashlib, io, json, os, re, shutil, subprocess, sys, tarfile, tempfile
from datetime import datetime, timezone
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
BUSYBOX = "/bin/busybox"
USER = 65532
DATA_FOLDERS = ["var/lib/penstock", "var/lib/kafka", "var/lib/kafka/data", "bitnami", "bitnami/kafka", "bitnami/kafka/data",
                "tmp/kraft-combined-logs", "tmp/kafka-logs"]  # this image's, then Confluent's, Bitnami's and Apache's
DATE = int(os.environ.get("SOURCE_DATE_EPOCH", "0"))  # keeps the image reproducible
MACHINES = {62: "amd64", 183: "arm64"}  # e_machine of an ELF file
CONTROLLER = "usr/share/penstock/controller"
JAVA_MODULES = ["java.base", "java.logging", "java.management", "java.naming", "java.security.jgss", "java.security.sasl", "java.xml",
                "jdk.crypto.ec", "jdk.management", "jdk.security.auth", "jdk.unsupported"]


def read(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


class Layer:
    """A tar of files that belong to root."""

    def __init__(self) -> None:
        self.bytes = io.BytesIO()
        self.tar = tarfile.open(fileobj=self.bytes, mode="w", format=tarfile.USTAR_FORMAT)

    def add(self, path: str, kind: bytes, mode: int, content: bytes = b"", link: str = "", user: int = 0) -> None:
        entry = tarfile.TarInfo(path)
        entry.type, entry.mode, entry.size, entry.linkname, entry.mtime = kind, mode, len(content), link, DATE
        entry.uid = entry.gid = user
        self.tar.addfile(entry, io.BytesIO(content))

    def folder(self, path: str, mode: int = 0o755, user: int = 0) -> None:
        self.add(path, tarfile.DIRTYPE, mode, user=user)

    def file(self, path: str, content: bytes, mode: int = 0o644) -> None:
        self.add(path, tarfile.REGTYPE, mode, content)

    def link(self, path: str, to: str) -> None:
        self.add(path, tarfile.SYMTYPE, 0o777, link=to)

    def done(self) -> bytes:
        self.tar.close()
        return self.bytes.getvalue()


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
        packed = [self.blob("layer.v1.tar+gzip", gzip.compress(layer, 6, mtime=0)) for layer in layers]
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
        path = lambda blob: "blobs/sha256/" + blob["digest"].split(":")[1]
        self.docker.append({"Config": path(described), "RepoTags": ["penstock:" + tag for tag in tags],
                            "Layers": [path(blob) for blob in packed]})

    def done(self) -> None:
        self.write("oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
        self.write("index.json", json.dumps({"schemaVersion": 2, "manifests": self.index}).encode())
        self.write("manifest.json", json.dumps(self.docker).encode())
        self.tar.close()


def daemon_layer(programs: str) -> bytes:
    layer = Layer()
    for path in ("etc", "etc/penstock", "usr", "usr/bin", "var", "var/lib"):
        layer.folder(path)
    layer.folder("tmp", 0o1777)
    for path in DATA_FOLDERS:  # a new volume inherits the mode, and the container may run as any user
        layer.folder(path, 0o777, USER)
    layer.file("etc/passwd", b"root:x:0:0::/:\npenstock:x:%d:%d::/var/lib/penstock:\n" % (USER, USER))
    layer.file("etc/group", b"root:x:0:\npenstock:x:%d:\n" % USER)
    layer.file("etc/nsswitch.conf", b"hosts: files dns\n")
    for program in ("penstockd", "penstock"):
        layer.file("usr/bin/" + program, read(os.path.join(programs, program)), 0o755)
    return layer.done()


def testcontainers_layer() -> bytes:
    """A shell, and the files that the start script of Testcontainers' KafkaContainer expects."""
    layer = Layer()
    for path in ("bin", "etc/kafka", "etc/kafka/docker", "etc/confluent"):
        layer.folder(path)
    layer.folder("etc/confluent/docker", 0o777)  # the start scripts write here
    layer.link("etc/confluent/docker/run", "../../kafka/docker/run")
    layer.file("bin/busybox", read(BUSYBOX), 0o755)
    for name in subprocess.run([BUSYBOX, "--list"], check=True, capture_output=True, text=True).stdout.split():
        if name != "busybox":
            layer.link("bin/" + name, "busybox")
    layer.file("bin/bash", b'#!/bin/sh\nexec /bin/sh "$@"\n', 0o755)
    layer.file("etc/kafka/docker/run", read(os.path.join(HERE, "testcontainers.sh")), 0o755)
    return layer.done()


def system_libraries(runtime: str) -> list[str]:
    """Returns the paths of the shared libraries that the runtime needs from this machine, with the dynamic loader."""
    programs = [runtime + "/bin/java", *glob.glob(runtime + "/lib/**/*.so", recursive=True)]
    listed = subprocess.run(["ldd", *programs], check=True, capture_output=True, text=True).stdout
    return sorted({path for path in re.findall(r"(/\S+) \(0x", listed) if not path.startswith(runtime)})


def library_licences(libraries: list[str]) -> list[str]:
    """Returns the copyright files of the libraries' Debian packages, and the licences that they refer to."""
    if shutil.which("dpkg") is None:
        return []
    patterns = ["*/" + os.path.basename(os.path.realpath(path)) for path in libraries]
    owners = subprocess.run(["dpkg", "--search", *patterns], check=False, capture_output=True, text=True).stdout
    paths = {"/usr/share/doc/%s/copyright" % line.split(":")[0] for line in owners.splitlines()}
    return [path for path in [*paths, *glob.glob("/usr/share/common-licenses/*")] if os.path.isfile(path)]


def controller_layer(jars: str) -> bytes:
    """The jars, a Java runtime with only the modules that they need, and the C libraries of that runtime."""
    with tempfile.TemporaryDirectory() as scratch:
        runtime = os.path.realpath(scratch) + "/runtime"
        subprocess.run(["jlink", "--add-modules", ",".join(JAVA_MODULES), "--strip-debug", "--no-man-pages", "--no-header-files",
                        "--output", runtime], check=True)
        libraries = system_libraries(runtime)
        files = {path[1:]: path for path in libraries + library_licences(libraries)}
        files |= {CONTROLLER + "/libs/" + os.path.basename(path): path for path in glob.glob(jars + "/*.jar")}
        files |= {CONTROLLER + "/" + name: os.path.join(HERE, "../controller", name) for name in ("jars.txt", "LICENSES")}
        files["usr/share/doc/penstock/LICENSE"] = os.path.join(HERE, "../../LICENSE")
        files |= {CONTROLLER + "/runtime" + path[len(runtime):]: path for path in glob.glob(runtime + "/**", recursive=True)
                  if os.path.isfile(path)}
        layer = Layer()
        for folder in sorted({name[:slash.start()] for name in files for slash in re.finditer("/", name)}):
            layer.folder(folder)
        for name, path in sorted(files.items()):
            layer.file(name, read(path), 0o755 if os.stat(path).st_mode & 0o100 else 0o644)
        return layer.done()


def main(programs: str, version: str, path: str, jars: str = "") -> None:
    daemon = read(os.path.join(programs, "penstockd"))
    machine = MACHINES[int.from_bytes(daemon[18:20], "little")]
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
                   "org.opencontainers.image.licenses": "Apache-2.0"},
    }
    archive = Archive(path)
    layers = [daemon_layer(programs)]
    daemon_config = dict(config, Entrypoint=["penstockd", "--environment"])
    archive.image([version, "latest"], machine, daemon_config, layers)
    if jars and shutil.which("jlink"):
        licences = {"org.opencontainers.image.licenses": "Apache-2.0 AND MIT AND BSD-2-Clause AND BSD-3-Clause AND Zlib AND "
                    "GPL-2.0-only WITH Classpath-exception-2.0 AND LGPL-2.1-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1"}
        node = dict(daemon_config, ExposedPorts=config["ExposedPorts"] | {"9093/tcp": {}}, Labels=config["Labels"] | licences)
        archive.image([version + "-controller", "controller"], machine, node, [*layers, controller_layer(jars)])
    elif jars:
        print("jlink (of a JDK 17 or later) is missing, so the image with the controller is not built", file=sys.stderr)
    if os.path.exists(BUSYBOX):
        layers.append(testcontainers_layer())
        archive.image([version + "-testcontainers", "testcontainers"], machine, dict(config, Cmd=["/etc/kafka/docker/run"]), layers)
    else:
        print("%s (Debian's busybox-static) is missing, so the Testcontainers image is not built" % BUSYBOX, file=sys.stderr)
    archive.done()


if len(sys.argv) not in (4, 5):
    sys.exit(__doc__)
main(*sys.argv[1:])
