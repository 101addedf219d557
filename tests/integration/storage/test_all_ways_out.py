"""Every full disk has a way out: all cases of harness/full_disks.py and cluster/full_disks.py. Needs root.

    python3 -m tests.integration.storage.test_all_ways_out --release 1.0.0 'xfs-queue-*'"""
import argparse
import fnmatch
import sys

from tests.clients.install import Skip
from tests.cluster.full_disks import CLUSTER_CASES, failing_cluster_cases
from tests.harness.file_systems import Unavailable, enter_mount_namespace
from tests.harness.full_disks import CASES, failing_cases
from tests.harness.penstock import left_out
from tests.harness.releases import build_commit

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("pattern", nargs="?", default="*")
parser.add_argument("--release", help="run the daemon of this release")
parser.add_argument("--seconds", type=int, default=60, help="the limit of each wait")
options = parser.parse_args()
names, cluster_names = fnmatch.filter(CASES, options.pattern), fnmatch.filter(CLUSTER_CASES, options.pattern)
try:
    enter_mount_namespace()
    daemon = build_commit(options.release) + "/penstockd" if options.release else "penstockd"
    failed = failing_cases(names, daemon, options.seconds)
    try:
        failed += failing_cluster_cases(cluster_names, daemon, options.seconds)
        names += cluster_names
    except Skip as why:
        left_out("the clusters: %s" % why)
except Unavailable as why:
    print(why)
    sys.exit(77)
print("%d of %d cases passed" % (len(names) - len(failed), len(names)))
assert (names or cluster_names) and not failed, failed
