"""A copy of a running broker's directory holds every record that was acknowledged before the copy began, without gaps."""
import os, subprocess, threading

from penstock import TMP, Broker, batch, run, wait_for

ROUNDS = 3


def value(number):
    return b"%010d" % number * 20


def a_copy_under_load_is_a_prefix_of_the_log():
    broker = Broker("live", ["penstock.http.listener=", "penstock.log.append.mode=mmap"]).start()
    done, acknowledged, floors = threading.Event(), [], []

    def produce():
        client = broker.client()
        while not done.is_set():
            number = len(acknowledged)
            assert client.produce("orders", batch([value(number)])) == (0, number)
            acknowledged.append(number)

    producer = threading.Thread(target=produce)
    try:
        assert broker.client().create_topic("orders")[0] == 0
        producer.start()
        for number in range(ROUNDS):
            goal = len(acknowledged) + 200
            wait_for(lambda: len(acknowledged) >= goal, "more records")
            floors.append(len(acknowledged))
            # The manual says to repeat a copy that fails because a file has vanished.
            wait_for(lambda: subprocess.run(["cp", "-aT", broker.dir, os.path.join(TMP, "copy%d" % number)]).returncode == 0, "a copy")
    finally:
        done.set()
        if producer.is_alive():
            producer.join()
        broker.kill()
    for number, floor in enumerate(floors):
        restored = Broker("copy%d" % number, ["penstock.http.listener="]).start()
        try:
            values = restored.client().read_all("orders")
            assert len(values) >= floor and values == list(map(value, range(len(values)))), (floor, len(values))
            assert restored.client().produce("orders", batch([b"next"])) == (0, len(values))
            restored.stop()
        finally:
            restored.kill()


run(a_copy_under_load_is_a_prefix_of_the_log)
