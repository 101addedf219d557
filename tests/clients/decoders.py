"""The suite `decoders`: other projects' encoders write records, and `penstock consume -s` must show their values.
The suite `schema-pairs`: Apache Avro and jsonschema judge random pairs of schemas. The suite `protoc` does the same for .proto files."""
import os, sys
from typing import Any

from tests import ROOT
from tests.clients.install import CACHE, HERE, installed, need
from tests.harness import penstock


def python_with_judges() -> str:
    venv = os.path.join(CACHE, "schemas", "venv")
    installed("schemas", ["python/schema-requirements.txt"], [
        ([sys.executable, "-m", "venv", "--clear", venv], None),
        ([os.path.join(venv, "bin", "pip"), "install", "--retries", "1", "--only-binary", ":all:", "--no-deps", "--no-compile", "-r",
          os.path.join(HERE, "python", "schema-requirements.txt")], None)])
    return os.path.join(venv, "bin", "python")


def avro_judge() -> list[str]:
    need("java", "javac", "mvn")
    folder = os.path.join(CACHE, "avro")
    libs = os.path.join(folder, "libs")
    installed("avro", ["avro/pom.xml", "avro/AvroJudge.java"], [
        (["rm", "-rf", libs], None),
        (["mvn", "-B", "-q", "-f", os.path.join(HERE, "avro", "pom.xml"),
          "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory=" + libs], None)],
        (["javac", "-cp", libs + "/*", "-d", folder, os.path.join(HERE, "avro", "AvroJudge.java")], None))
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "%s:%s/*" % (folder, libs), "AvroJudge"]


def schema_pairs(suite: Any) -> None:
    """$SEED chooses other pairs, and $PAIRS their number. Of Avro's 135,000 pairs, more than 100,000 have two valid schemas."""
    seed, compare = os.environ.get("SEED", "1"), os.path.join(penstock.BUILD, "tests", "unit", "protocol", "decode", "test_schema_pairs")

    def avro() -> None:
        suite.run([sys.executable, os.path.join(HERE, "python", "avro_pairs.py"), "pairs.jsonl", os.environ.get("PAIRS", "135000"), seed])
        suite.run([*avro_judge(), "pairs.jsonl", "avro.jsonl"])
        suite.run([compare, "avro.jsonl"])

    def json_schema() -> None:
        suite.run([python_with_judges(), os.path.join(HERE, "python", "json_schema_pairs.py"), "json.jsonl", os.environ.get("PAIRS", "10000"), seed])
        suite.run([compare, "json.jsonl"])
    suite.test("Apache Avro agrees on validity, printed form and compatibility", avro)
    suite.test("jsonschema agrees on documents, and none refutes a compatibility", json_schema)


def protoc(suite: Any) -> None:
    """$SEED chooses other files. $PROTOS names directories with more, separated by colons."""
    compiler, tool = os.environ.get("CC", "cc").split(), os.path.join(suite.scratch, "protobuf_tool")
    need(compiler[0])
    judge, seed = [python_with_judges(), os.path.join(HERE, "python", "judge_protobuf.py"), tool], os.environ.get("SEED", "1")
    suite.run([*compiler, "-std=c11", "-D_GNU_SOURCE", "-I", ROOT, os.path.join(HERE, "protobuf_tool.c"), "-o", tool,
               *(os.path.join(penstock.BUILD, name) for name in ("libbroker.a", "libbase.a")), "-Wl,--gc-sections", "-pthread", "-lpcre2-8", "-lm"])
    for part in "abc":  # each run has its own time limit
        suite.test("protoc agrees on random files, valid or not (%s)" % part, suite.run, [*judge, "random", seed + part, "20"])
    suite.test("protoc agrees on Google's files", suite.run, [*judge, "files"])
    suite.test("Google's runtime agrees on encoded messages", suite.run, [*judge, "encoder", seed, "20"])
    for folder in filter(None, os.environ.get("PROTOS", "").split(":")):
        suite.test("protoc agrees on " + folder, suite.run, [*judge, "files", os.path.abspath(folder)])


def decoders(suite: Any) -> None:
    """$SEED chooses other schemas and values. $VECTORS names a file for saved records."""
    python = python_with_judges()
    broker = suite.broker().start()
    more = [os.environ.get("SEED", "1"), *filter(None, [os.environ.get("VECTORS")])]
    for part, name in (("serializers", "confluent-kafka's serializers, in both framings"), ("avro", "random schemas and values from Apache Avro"),
                       ("protobuf", "random files from protoc, as text and as descriptors"), ("msgpack", "random MessagePack")):
        suite.test(name, suite.run, [python, os.path.join(HERE, "python", "judge_decoders.py"),
                                     os.path.join(penstock.BUILD, "penstock"), "127.0.0.1:%d" % broker.port, part, *more])
    suite.test("the daemon stops cleanly", broker.stop)
