"""Adds a jar to DIRECTORY with which the controller accepts ACLs for subnets at every metadata.version: subnet_acls.py DIRECTORY

README.md gives the reason. The jars of Kafka 4.3 and older have no such check, and get no further jar."""
import sys
import zipfile
from pathlib import Path

CLASS = "org/apache/kafka/controller/AclControlManager.class"
PREFIX = "0-subnet-acls"  # the class path is in alphabetical order
NOTICE = b"Penstock has changed AclControlManager of Apache Kafka: it calls MetadataVersion.isProduction in place of isCidrAclSupported.\n\n"


def constant(name: bytes) -> bytes:
    """Encodes a name as in a class's constant pool. A class file has no offsets that another length would invalidate."""
    return b"\x01" + len(name).to_bytes(2, "big") + name


def add_jar(source: Path) -> None:
    with zipfile.ZipFile(source) as jar:
        original, notice = jar.read(CLASS), jar.read("NOTICE")
    changed = original.replace(constant(b"isCidrAclSupported"), constant(b"isProduction"))  # which is true for every released level
    if changed != original:
        with zipfile.ZipFile(source.with_name(source.name.replace("kafka-metadata", PREFIX)), "w") as jar:
            jar.writestr(zipfile.ZipInfo(CLASS), changed)  # ZipInfo has a fixed date, so the jar is reproducible
            jar.writestr(zipfile.ZipInfo("NOTICE"), NOTICE + notice)


for path in Path(sys.argv[1]).glob("kafka-metadata-*.jar"):
    add_jar(path)
