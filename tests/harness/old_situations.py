"""Files that an earlier release has left in one particular situation. The function that made them is in the test that opens them.

If an archive is missing, run that test with PENSTOCK_RECORD=FOLDER, where FOLDER has the programs of the function's release.
Never replace the ones in tests/vectors/situations, because every later release must read them."""
import os
import shutil
import tarfile
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from tests import ROOT
from tests.harness.old_buckets import without_owner
from tests.harness.penstock import Broker

VECTORS = Path(ROOT, "tests/vectors/situations")
# An archive may be years old.
NOTHING_EXPIRES = ["log.retention.ms=-1", "offsets.retention.minutes=2000000000", "penstock.tier.delete.delay.ms=%d" % (3650 * 86400000)]
AnyBroker = TypeVar("AnyBroker", bound=Broker)


def record(broker: AnyBroker, make: Callable[[AnyBroker], None], archive_path: Path) -> None:
    """Moves the data directory into the archive, and each folder whose name extends that directory's, such as the bucket."""
    program, settings, data = broker.program, list(broker.settings), Path(broker.dir)
    broker.program = os.path.abspath(os.path.join(os.environ["PENSTOCK_RECORD"], "penstockd"))
    make(broker)
    broker.program, broker.settings = program, settings
    with tarfile.open(archive_path, "w:xz") as archive:
        for folder in filter(Path.is_dir, data.parent.glob(data.name + "*")):
            archive.add(folder, "data" + folder.name.removeprefix(data.name), filter=without_owner)
            shutil.rmtree(folder)


def left_by(make: Callable[[AnyBroker], None], broker: AnyBroker) -> AnyBroker:
    """Gives a broker that has never run the files that `make` has left, and returns it. The files keep their modification times."""
    archive_path, data = VECTORS / (make.__name__ + ".tar.xz"), Path(broker.dir)
    if "PENSTOCK_RECORD" in os.environ and not archive_path.exists():
        record(broker, make, archive_path)
    with tarfile.open(archive_path) as archive:
        for member in archive:
            member.name = data.name + member.name.removeprefix("data")
            if member.islnk():
                member.linkname = data.name + member.linkname.removeprefix("data")
            archive.extract(member, data.parent)
    return broker
