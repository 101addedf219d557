"""Builds the container images, and unpacks and runs them as an engine would."""
import json, os, socket, tarfile, tempfile

from tests.harness import chroot
from tests.harness.makefile import run_make
from tests.harness.penstock import TMP

ARCHIVE = os.path.join(TMP, "penstock-image.tar")


class Image:
    def __init__(self, tag):
        """Unpacks the image by Docker's manifest, and compares that manifest with the OCI layout's."""
        with tarfile.open(ARCHIVE) as archive:
            read = lambda name: json.load(archive.extractfile(name))
            manifest = next(image for image in read("manifest.json") if "penstock:" + tag in image["RepoTags"])
            described = next(entry for entry in read("index.json")["manifests"]
                             if entry["annotations"]["org.opencontainers.image.ref.name"] == tag)
            layout = read("blobs/sha256/" + described["digest"].split(":")[1])
            assert ["blobs/sha256/" + layer["digest"].split(":")[1] for layer in layout["layers"]] == manifest["Layers"]
            self.config = read(manifest["Config"])["config"]
            self.folder = tempfile.mkdtemp(prefix=tag, dir=TMP)
            os.chmod(self.folder, 0o755)
            for name in manifest["Layers"]:
                with tarfile.open(fileobj=archive.extractfile(name), mode="r:gz") as layer:
                    layer.extraction_filter = lambda member, _: member  # the default drops owners and modes
                    layer.extractall(self.folder, numeric_owner=True)
        # container engines create these
        for name in ("dev", "proc"):
            os.makedirs(os.path.join(self.folder, name), exist_ok=True)
        with open(self.folder + "/etc/hosts", "w") as f:
            f.write("127.0.0.1 localhost\n127.0.0.1 %s\n" % socket.gethostname())

    def run(self, script, writable=(), user=None, **environment):
        """$run before a command runs it in the container, as its user and with its environment.  Each volume is new, and has
        the owner and mode of the image's folder."""
        variables = dict(variable.split("=", 1) for variable in self.config["Env"])
        variables.update(environment)
        words = " ".join("%s=%s" % pair for pair in variables.items())
        mounts = """
mount --bind $ROOT $ROOT
mount -o remount,bind,ro $ROOT
mount --bind /dev $ROOT/dev
for folder in %s; do mount -t tmpfs -o $(stat -c uid=%%u,gid=%%g,mode=%%a $ROOT$folder) tmpfs $ROOT$folder; done
run="env -i %s $(command -v chroot) --userspec=%s $ROOT"
""" % (" ".join([*self.config["Volumes"], *writable]), words, user or self.config["User"])
        return chroot.Chroot(self.folder, mounts).run(script)


def make() -> None:
    run_make("image-files", "PACKAGES=" + TMP, "CONTROLLER=" + TMP)  # without the controller's jars
