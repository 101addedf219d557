"""Another program fills a disk that has a limit, and the status says so and prints a command that makes room. Needs root."""
import os
import re
import sys

from tests.harness.admin import create
from tests.harness.disk_limit import KEY, fill, large_batch, start_of
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.full_disks import run_printed
from tests.harness.penstock import Broker, wait_for

try:
    enter_mount_namespace()
    disk = Disk("limited", 50)
except Unavailable as why:
    print(why)
    sys.exit(77)
broker = Broker("broker", [KEY + "=80%"])
broker.dir = os.path.join(disk.path, "data")
client = broker.start().client()
create(client, "events")
fill(broker, "events", 50)
with open(os.path.join(disk.path, "other"), "wb", buffering=0) as other:
    other.write(bytes(50 << 20))  # which writes what fits
broker.wait_for_event("log.dir.full")
status = run_printed("penstock cluster status -b 127.0.0.1:%d" % broker.port).stdout
assert re.search(r"the disk limit counts 25\.\d MB here, and other files take 2\d\.\d MB", status) and "records delete" not in status, status
done = run_printed(re.search(r"run `(.*)`, which shows its plan", status)[1] + " --execute")
assert done.returncode == 0, done
wait_for(lambda: client.produce("events", large_batch())[0] == 0, "room for records")
assert 0 < start_of(broker, "events") < 50
broker.stop()
