"""`make demo` reports its steps, consumes what it produced, and leaves no files behind."""
import os, re, subprocess

from tests import ROOT
from tests.harness.penstock import BUILD, TMP

folder = os.path.join(TMP, "demo")
os.mkdir(folder)
result = subprocess.run(["tests/demo.sh", BUILD], cwd=ROOT, env=dict(os.environ, TMPDIR=folder), capture_output=True, text=True,
                        timeout=300)
print(result.stdout, result.stderr)
assert result.returncode == 0, result.returncode
for words in ("started on 127.0.0.1:", "every byte is the same", "stopped cleanly"):
    assert words in result.stdout, words
assert int(re.search(r"(\d+) records", result.stdout).group(1)) > 10000
assert os.listdir(folder) == [], os.listdir(folder)
