"""The README's Python program runs with a real Kafka client, between the README's other commands, and prints what the README shows."""
import re

from tests.harness.manual import prose
from tests.harness.penstock import left_out, python_with
from tests.harness.reader import Reader

if python := python_with("confluent_kafka"):
    wrapper = {"BASH_FUNC_python3%%": '() { "%s" "$@"; }' % python}
    outputs = Reader("tests/integration/packaging/test_readme.py", ["group.initial.rebalance.delay.ms=0"], wrapper).follow("README.md")
    promised = re.findall("`(.*?)`", re.search("^The program prints .*", prose("README.md"), re.M)[0])
    assert outputs["python3 greet.py\n"].splitlines() == promised, outputs
else:
    left_out("no Python has confluent_kafka")
