"""A sample of the full disks of test_all_ways_out. Needs root."""
import sys

from tests.harness.file_systems import Unavailable, enter_mount_namespace
from tests.harness.full_disks import failing_cases

SAMPLE = ["xfs-transactional-program-restarts", "ext4-queue-producers-nothing", "xfs-queue-program-kill", "xfs-tiered-program-nothing",
          "ext4-mirrored-producers-kill", "ext4-filtered-program-nothing", "xfs-compacted-producers-nothing", "ext4-synced-program-restarts"]
try:
    enter_mount_namespace()
    assert not failing_cases(SAMPLE)
except Unavailable as why:
    print(why)
    sys.exit(77)
