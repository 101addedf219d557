"""A drained broker stays cordoned until the operator ends that. tests/cluster/scenarios/test_drain.py has real drains."""
import os
import subprocess

from tests.harness.penstock import BUILD, Broker, run


def penstock(*words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], text=True, capture_output=True, timeout=120)


def only_undo_ends_the_cordon_of_a_drain() -> None:
    result = penstock("configs", "set", "-n", "1", "cordoned.log.dirs=*", "penstock.drained=true")
    assert result.returncode == 0, result
    assert "cordoned" in penstock("topics", "create", "t").stderr
    status = penstock("cluster", "status")
    assert status.returncode == 0 and "`penstock cluster drain 1 --undo --execute`" in status.stdout, status
    broker.stop()
    broker.start()
    assert "cordoned" in penstock("topics", "create", "t").stderr
    assert penstock("cluster", "drain", "1", "--undo", "--execute").returncode == 0
    assert "cluster drain" not in penstock("cluster", "status").stdout
    result = penstock("topics", "create", "t")
    assert result.returncode == 0 and "penstock.drained" not in penstock("configs", "describe", "-n", "1").stdout, result


broker = Broker("drained", []).start()
try:
    run(only_undo_ends_the_cordon_of_a_drain)
finally:
    broker.kill()
