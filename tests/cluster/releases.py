"""The controllers of other Apache Kafka releases. Maven fetches each release on first use."""
import os
import re

from tests.clients.install import CACHE, QUICK_JVM, installed, need
from tests.cluster.nodes import HERE
from tests.harness.manual import read


def java_of(release: str) -> list[str]:
    """Returns a java command, without the main class, that has this release on its class path."""
    libs, pom = os.path.join(CACHE, "kafka-" + release, "libs"), os.path.join(HERE, "release", "pom.xml")
    need("java", "mvn")
    installed("kafka-" + release, [pom], [(["mvn", "-B", "-q", "-f", pom, "-Dkafka.version=" + release,
                                            "dependency:copy-dependencies", "-DoutputDirectory=" + libs], None)])
    return ["java", *QUICK_JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", libs + "/*"]


def format_flags(release: str) -> list[str]:
    """Returns the options for kafka-storage.sh format from the manual's table."""
    rows = re.findall(r"^\| (\d\.\d)(?: (?:and|to) (\d\.\d))? \| (?:`(.*)`|No extra options) \|$", read("broker/docs/reference/controller.md"), re.M)
    (flags,) = (flags for first, last, flags in rows if first <= release[:3] <= (last or first))
    return flags.split()
