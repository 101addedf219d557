"""Garage, MinIO and SeaweedFS from conda-forge, on 127.0.0.1. Each has an empty bucket inside a `with` block."""
import functools
import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.clients.install import conda_programs
from tests.harness.certificates import make_self_signed
from tests.harness.penstock import TMP, reserve_port, wait_for
from tests.harness.stores import BUCKET, KEY_ID, REGION, SECRET, S3Server, clean_environment

MINIO_VARIABLES = {"MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"}
GARAGE = """metadata_dir = 'meta'
data_dir = 'data'
db_engine = 'sqlite'
replication_factor = 1
rpc_secret = '%(secret)s'
rpc_bind_addr = '127.0.0.1:%(rpc)d'
rpc_public_addr = '127.0.0.1:%(rpc)d'
[s3_api]
s3_region = '%(region)s'
api_bind_addr = '127.0.0.1:%(api)d'
"""
NGINX = """daemon off; master_process off; pid nginx.pid; %s events {}
http {
    access_log off; client_max_body_size 0; proxy_buffering off; proxy_request_buffering off; proxy_http_version 1.1;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    server {
        listen 127.0.0.1:%d ssl; ssl_certificate public.crt; ssl_certificate_key private.key;
        location / { proxy_pass http://127.0.0.1:%d; proxy_set_header Host $http_host; }
    }
}"""


@functools.cache
def install_servers() -> Path:
    """Returns the folder of the programs, or raises Skip."""
    return Path(conda_programs("s3-servers"))


def find_nginx() -> str | None:
    return shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")


class RealServer(S3Server):
    def __init__(self, tls: bool = True):
        self.folder = Path(tempfile.mkdtemp(prefix=type(self).__name__, dir=TMP)).resolve()
        self.holders = [reserve_port() for _ in range(9)]
        self.port, *self.spare_ports = (holder.getsockname()[1] for holder in self.holders)
        self.ca_file = make_self_signed(self.folder)[0] if tls else None
        self.processes: list[subprocess.Popen] = []

    def launch(self) -> None:
        raise NotImplementedError

    def spawn(self, *command, **variables: str) -> None:
        with open(self.folder / "server.log", "ab") as log:
            self.processes.append(subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, env=dict(clean_environment(), **variables)))

    def plain_port(self) -> int:
        """Returns the port for a server without TLS. If the test wants TLS, this starts nginx in front of that port."""
        if not self.ca_file:
            return self.port
        (self.folder / "nginx.conf").write_text(NGINX % ("user root;" if os.geteuid() == 0 else "", self.port, self.spare_ports[-1]))
        self.spawn(find_nginx(), "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        return self.spare_ports[-1]

    def make_bucket(self) -> bool:
        assert all(process.poll() is None for process in self.processes), (self.folder / "server.log").read_text()
        try:
            return self.request("PUT", "/" + BUCKET).status == 200
        except OSError:
            return False

    def __enter__(self):
        try:
            self.launch()
            wait_for(self.make_bucket, "the server makes a bucket", 120)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        for holder in self.holders:
            holder.close()


class MinIO(RealServer):
    def launch(self) -> None:
        self.spawn(install_servers() / "minio", "server", "--quiet", "--certs-dir", self.folder, "--address", "127.0.0.1:%d" % self.port, "data",
                   HOME=str(self.folder), **MINIO_VARIABLES)


class Garage(RealServer):
    def command(self, *arguments: str, check: bool = True) -> subprocess.CompletedProcess:
        command = [install_servers() / "garage", "-c", "garage.toml", *arguments]
        return subprocess.run(command, cwd=self.folder, check=check, capture_output=True, text=True)

    def launch(self) -> None:
        api_port = self.plain_port()
        (self.folder / "garage.toml").write_text(GARAGE % {"secret": SECRET, "rpc": self.spare_ports[0], "region": REGION, "api": api_port})
        self.spawn(install_servers() / "garage", "-c", "garage.toml", "server")
        wait_for(lambda: self.command("status", check=False).returncode == 0, "Garage starts", 120)
        self.command("layout", "assign", "-z", "a", "-c", "100G", self.command("node", "id", "-q").stdout.split("@")[0])
        self.command("layout", "apply", "--version", "1")
        self.command("key", "import", "--yes", KEY_ID, SECRET)
        self.command("key", "allow", "--create-bucket", KEY_ID)


class SeaweedFS(RealServer):
    """It lists folder by folder, so `orders/` comes before `orders-dlq/`."""

    def launch(self) -> None:
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        names = [part + kind for part in ("s3", "master", "volume", "filer") for kind in (".port", ".port.grpc")]
        ports = ["-%s=%d" % pair for pair in zip(names, [self.plain_port(), *self.spare_ports])]
        self.spawn(install_servers() / "weed", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-volume.max=100",
                   "-master.volumeSizeLimitMB=256", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", *ports, HOME=str(self.folder))
