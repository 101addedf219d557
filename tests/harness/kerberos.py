"""MIT's Kerberos KDC on 127.0.0.1, with all its files in one directory. Neither it nor its clients use DNS or /etc/krb5.conf."""
import os
import shutil
import subprocess
import sys
import tempfile

from tests.harness.penstock import reserve_port, wait_for

REALM = "PENSTOCK.TEST"
MODULE = "com.sun.security.auth.module.Krb5LoginModule"
PATH = os.environ["PATH"] + ":/usr/local/bin:/usr/sbin"
CONFIG = """[libdefaults]
default_realm = {realm}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
default_ccache_name = FILE:{folder}/default.ccache
default_keytab_name = FILE:{folder}/default.keytab
default_client_keytab_name = FILE:{folder}/default-client.keytab
[realms]
{realm} = {{
    kdc = 127.0.0.1:{port}
    database_name = {folder}/principals
    key_stash_file = {folder}/stash
}}
[kdcdefaults]
kdc_listen = ""
kdc_tcp_listen = 127.0.0.1:{port}
[dbmodules]
db_module_dir = /usr/local/lib/krb5kdc
[logging]
default = FILE:{folder}/kdc.log
"""


def has_kdc() -> bool:
    return all(shutil.which(program, path=PATH) for program in ("krb5kdc", "kdb5_util", "kadmin.local", "kinit"))


def skip_without_kdc() -> None:
    if not has_kdc():
        print("needs MIT's KDC; run conf/deps.sh --develop")
        sys.exit(77)


def jaas(principal: str, keytab: str) -> str:
    return f'{MODULE} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}";'


class Kdc:
    """Runs within a `with` statement. Give `environment` to programs that use MIT's library, and `java_option` to a JVM."""

    def __init__(self, realm: str = REALM):
        self.realm = realm
        self.folder = tempfile.mkdtemp(prefix="kdc-")
        self.holder = reserve_port()
        self.port = self.holder.getsockname()[1]
        self.config = f"{self.folder}/krb5.conf"
        self.environment = {"KRB5_CONFIG": self.config, "KRB5CCNAME": f"FILE:{self.folder}/default.ccache", "KRB5RCACHEDIR": self.folder}
        self.java_option = f"-Djava.security.krb5.conf={self.config}"
        self.tool_environment = {**self.environment, "KRB5_KDC_PROFILE": self.config, "PATH": PATH}
        self.principals: set[str] = set()
        with open(self.config, "w") as file:
            file.write(CONFIG.format(realm=realm, folder=self.folder, port=self.port))
        self.tool("kdb5_util", "create", "-s", "-P", "master")

    def __enter__(self) -> "Kdc":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        self.holder.close()
        shutil.rmtree(self.folder)

    def start(self, clock_offset_s: int = 0) -> None:
        with open(f"{self.folder}/kdc.log", "w") as log:
            command = ["krb5kdc", "-n", "-T", str(clock_offset_s)]
            self.process = subprocess.Popen(command, env=self.tool_environment, stdout=log, stderr=subprocess.DEVNULL)
        wait_for(lambda: "commencing operation" in self.log() or self.process.poll() is not None, "the KDC")
        assert self.process.poll() is None, self.log()

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def log(self) -> str:
        with open(f"{self.folder}/kdc.log") as file:
            return file.read()

    def tool(self, *command: str) -> str:
        result = subprocess.run(command, env=self.tool_environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
        assert result.returncode == 0, (command, result.stderr)
        return result.stdout

    def admin(self, *command: str) -> str:
        return self.tool("kadmin.local", "-p", "admin", *command)

    def file_of(self, principal: str, suffix: str) -> str:
        return f"{self.folder}/{principal.replace('/', '_')}.{suffix}"

    def keytab(self, principal: str, path: str | None = None, new_key: bool = False) -> str:
        """Creates the principal if necessary, adds its key to a keytab, and returns that file's path."""
        path = path or self.file_of(principal, "keytab")
        if principal not in self.principals:
            self.admin("addprinc", "-randkey", principal)
            self.principals.add(principal)
        self.admin("ktadd", "-k", path, *([] if new_key else ["-norandkey"]), principal)
        return path

    def jaas(self, principal: str) -> str:
        """Returns a value for sasl.jaas.config."""
        return jaas(f"{principal}@{self.realm}", self.keytab(principal))

    def kinit(self, principal: str, *options: str) -> dict[str, str]:
        """Fills a new ticket cache, and returns the environment that selects it."""
        cache = "FILE:" + self.file_of(principal, "ccache")
        self.tool("kinit", "-k", "-t", self.keytab(principal), "-c", cache, *options, principal)
        return {**self.environment, "KRB5CCNAME": cache}
