"""The README's Python program runs with a real Kafka client, between the README's other commands, and prints what the README shows."""
from tests.harness.penstock import left_out, python_with
from tests.harness.reader import Reader

if python := python_with("confluent_kafka"):
    wrapper = {"BASH_FUNC_python3%%": '() { "%s" "$@"; }' % python}
    Reader("tests/integration/packaging/test_readme.py", ["group.initial.rebalance.delay.ms=0"], wrapper).follow("README.md")
else:
    left_out("no Python has confluent_kafka")
