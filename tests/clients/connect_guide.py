"""Runs the programs of broker/docs/start/connect.md, each on a broker of its own. Only the broker's port is changed."""
import os, pathlib, subprocess

from tests.clients.install import CACHE, HERE, INSTALL, QUICK_JVM, Failure, java, python, tail
from tests.harness import manual, penstock


def java_program(_suite, save):
    return java(save("class Hello", "Hello.java"))


def spring_program(suite, save):
    class_path = os.path.join(CACHE, "spring/libs/*") + ":" + suite.scratch
    save("spring.kafka.bootstrap", "application.properties")
    suite.run(["javac", *("-J" + option for option in QUICK_JVM), "-cp", class_path, "-d", ".", save("class Application", "Application.java")])
    return ["java", *QUICK_JVM, "-cp", class_path, "hello.Application"]


def python_program(_suite, save):
    return python(save("confluent_kafka", "hello.py"))


def go_program(suite, save):
    program = os.path.join(suite.scratch, "hello-go")
    suite.run(["go", "build", "-C", os.path.join(HERE, "go"), "-mod=readonly", "-o", program, save("package main", "main.go")])
    return [program]


def node_program(suite, save):
    os.symlink(os.path.join(CACHE, "node/node_modules"), os.path.join(suite.scratch, "node_modules"))
    return ["node", save("kafkajs", "hello.mjs")]


def streams_program(suite, save):
    program, *arguments = java(save("class Count", "Count.java"))
    return [program, "-Djava.io.tmpdir=" + suite.scratch, *arguments]


def prints_its_record(suite, client, prepare, greetings="", expected="hello"):
    INSTALL[client]()
    broker = suite.broker(prepare.__name__, ["group.initial.rebalance.delay.ms=0"]).start()
    address, output = "127.0.0.1:%d" % broker.port, pathlib.Path(suite.scratch, client + ".out")

    def save(words, name):
        (text,) = (block.text for block in manual.blocks("broker/docs/start/connect.md") if words in block.text)
        manual.write(os.path.join(suite.scratch, name), text.replace("127.0.0.1:9092", address))
        return os.path.join(suite.scratch, name)

    def has_printed():
        if program.poll() is not None:
            raise Failure("the program has exited:\n" + tail(output, 20))
        return expected in output.read_text().splitlines()

    suite.run([os.path.join(penstock.BUILD, "penstock"), "topics", "create", "hellos", "-b", address])
    if greetings:
        broker.cli("produce", "-t", "hellos", stdin=greetings)
    with output.open("w") as out, subprocess.Popen(prepare(suite, save), cwd=suite.scratch, stdout=out, stderr=out) as program:
        try:
            penstock.wait_for(has_printed, "the record", 300)
        finally:
            program.kill()
    broker.stop()


def connect_guide(suite):
    for client, prepare in (("java", java_program), ("spring", spring_program), ("python", python_program), ("go", go_program), ("node", node_program)):
        suite.test(client, prints_its_record, suite, client, prepare)
    suite.test("streams", prints_its_record, suite, "java", streams_program, "hello\nhello\n", "hello 2")
