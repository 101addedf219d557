"""Runs Penstock's programs in the root directories of other systems, where they use the services that such a system usually has.

The services have names below .test, which only a mock of DNS knows, and a certificate whose CA is only in the system's bundle."""
import base64, json, os, shutil, socket, ssl, subprocess, sys, sysconfig, tempfile, threading, time
from dataclasses import dataclass
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import TMP, Broker
from tests.harness.stores import KEY_ID, SECRET, Handler, MockServer, S3Mock

CHROOT = shutil.which("chroot") or "chroot"
DEBIANS_BUNDLE = "etc/ssl/certs/ca-certificates.crt"
VALIDATOR = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
TRAP = "__attribute__((constructor)) static void loaded(void) { __builtin_trap(); }"
LEGACY_FOR_ALL = """config_diagnostics = 1
openssl_conf = init
[init]
providers = providers
[providers]
default = active
legacy = active
[active]
activate = 1
"""


def isolate_network() -> None:
    """Starts this script again in a network of its own, where the mock of DNS can have port 53. Call it before anything else."""
    if "PENSTOCK_OWN_NETWORK" not in os.environ:
        command = [ROOT + "/tests/isolated", sys.executable, *sys.argv]
        os.execve(command[0], command, dict(os.environ, PENSTOCK_OWN_NETWORK="1", PENSTOCK_TMP=TMP, PYTHONPATH=ROOT))
    socket.sethostname("box")  # no hosts file has this name


def serve_names(server: socket.socket) -> None:
    while True:
        query, client = server.recvfrom(512)
        end = query.index(0, 12) + 5
        name, is_for_ipv4 = query[12:end - 4], query[end - 4:end - 2] == b"\0\1"
        is_known = name.endswith(b"\4test\0")
        answer = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1" if is_known and is_for_ipv4 else b""
        header = query[:2] + bytes([0x81, 0x80 if is_known else 0x83, 0, 1, 0, bool(answer), 0, 0, 0, 0])
        server.sendto(header + query[12:end] + answer, client)


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Services:
    """DNS, an identity provider and S3. `folder` has the CA's certificate, and the broker's key in several forms."""

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="keys", dir=TMP))
        export = "pkcs12 -export -passout pass:secret "
        for command in ("req -x509 -newkey rsa:2048 -nodes -keyout ca-key.pem -out ca.pem -subj /CN=public",
                        "req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=server -CA ca.pem -CAkey ca-key.pem "
                        "-addext subjectAltName=DNS:broker.test,DNS:provider.test,DNS:store.test -addext basicConstraints=CA:FALSE",
                        "req -x509 -key key.pem -out other-ca.pem -subj /CN=other",
                        export + "-inkey key.pem -in cert.pem -out modern.p12", export + "-nokeys -in ca.pem -out trust.p12",
                        export + "-inkey key.pem -in cert.pem -legacy -out rc2.p12",
                        export + "-inkey key.pem -in cert.pem -legacy -certpbe PBE-MD5-DES -out des-certificate.p12",
                        export + "-inkey key.pem -in cert.pem -legacy -keypbe PBE-MD5-DES -out des-key.p12"):
            self.openssl(command)
        sealed = self.openssl("pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default -in key.pem -passout pass:secret")
        (self.folder / "des.pem").write_bytes(sealed + (self.folder / "cert.pem").read_bytes())
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.folder / "cert.pem", self.folder / "key.pem")
        self.provider = "https://provider.test:%d" % MockServer(self.provide, self.tls).server_port
        names = socket.socket(type=socket.SOCK_DGRAM)
        names.bind(("127.0.0.1", 53))
        threading.Thread(target=serve_names, args=(names,), daemon=True).start()

    def openssl(self, words: str, given: bytes = b"") -> bytes:
        return subprocess.run(["openssl", *words.split()], input=given, cwd=self.folder, check=True, capture_output=True).stdout

    def provide(self, handler: Handler, _: bytes) -> None:
        """Like some firewalls, it refuses a request without a User-Agent."""
        body: dict[str, object]
        if handler.path == "/keys":
            modulus = bytes.fromhex(self.openssl("rsa -in key.pem -noout -modulus").decode().split("=")[1])
            body = {"keys": [{"kty": "RSA", "kid": "1", "n": base64url(modulus), "e": "AQAB"}]}
        else:
            claims = {"sub": "shop", "aud": "kafka", "iss": "provider", "iat": int(time.time()), "exp": int(time.time()) + 600}
            signed = base64url(b'{"alg":"RS256","kid":"1"}') + "." + base64url(json.dumps(claims).encode())
            body = {"access_token": signed + "." + base64url(self.openssl("dgst -sha256 -sign key.pem", signed.encode())), "expires_in": 600}
        handler.respond((200 if "User-Agent" in handler.headers else 403, {}, json.dumps(body).encode()))


@dataclass
class System:
    """A root directory, whose CAs are in the file `bundle`. The programs under test belong into its /usr/bin."""
    root: Path
    bundle: str = DEBIANS_BUNDLE

    def write(self, name: str, content: str | bytes) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        with open(self.root / name, "ab") as file:
            file.write(content.encode() if isinstance(content, str) else content)

    def install(self, programs: Path) -> "System":
        (self.root / "usr/bin").mkdir(parents=True, exist_ok=True)
        for name in "penstockd", "penstock":
            os.chmod(shutil.copy(programs / name, self.root / "usr/bin"), 0o755)
        return self

    def connect(self, services: Services) -> "System":
        shutil.copytree(services.folder, self.root / "keys")
        self.write(self.bundle, "\n" + (services.folder / "ca.pem").read_text())
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        self.write("etc/resolv.conf", "nameserver 127.0.0.1\n")
        return self

    def attempt(self, program: str, *arguments: str, stdin: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([CHROOT, self.root, "/usr/bin/" + program, *arguments], input=stdin, env=environment, capture_output=True,
                              text=True, timeout=120)
        assert done.returncode >= 0, done
        return done

    def run(self, program: str, *arguments: str, stdin: str = "", **environment: str) -> str:
        done = self.attempt(program, *arguments, stdin=stdin, **environment)
        assert done.returncode == 0, done
        return done.stdout


def new_system(name: str, bundle: str = DEBIANS_BUNDLE) -> System:
    return System(Path(tempfile.mkdtemp(prefix=name, dir=TMP)), bundle)


def like_fedora() -> System:
    """Its plug-ins end the process that loads them, as those of another C library do with a static program."""
    system = new_system("fedora", "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")
    system.write("etc/nsswitch.conf", "hosts: myhostname files resolve [!UNAVAIL=return] dns\nservices: sss files\n")
    system.write("usr/lib/ssl/openssl.cnf", LEGACY_FOR_ALL)
    subprocess.run(["cc", "-shared", "-fPIC", "-nostdlib", "-xc", "-", "-o", system.root / "trap.so"], input=TRAP, text=True, check=True)
    for folder in "usr/lib64", "usr/lib/%s" % sysconfig.get_config_var("MULTIARCH"):
        for name in "libnss_myhostname.so.2", "libnss_resolve.so.2", "libnss_sss.so.2", "ossl-modules/legacy.so":
            system.write(folder + "/" + name, (system.root / "trap.so").read_bytes())
    return system


def like_alpine() -> System:
    """It has no nsswitch.conf, and nothing that glibc can load."""
    return new_system("alpine")


class BrokerIn(Broker):
    def __init__(self, system: System, name: str, settings: list[str]) -> None:
        super().__init__("%s-%s" % (system.root.name, name), ["log.dirs=/" + name, "penstock.http.listener=", *settings])
        self.system, self.environment = system, {}

    def command(self, port: int = 0) -> list[str]:
        return [CHROOT, str(self.system.root), "/usr/bin/penstockd", *as_flags("--set", self.settings)]


def as_flags(flag: str, settings: list[str]) -> list[str]:
    return [word for setting in settings for word in (flag, setting)]


def key_store(name: str) -> list[str]:
    kind = ["ssl.keystore.type=PEM", "ssl.key.password=secret"] if name.endswith(".pem") else ["ssl.keystore.type=PKCS12", "ssl.keystore.password=secret"]
    return ["ssl.keystore.location=/keys/" + name, *kind]


def check_key_store(system: System, name: str) -> subprocess.CompletedProcess[str]:
    return system.attempt("penstockd", "--check-config", *as_flags("--set", ["log.dirs=/unused", "listeners=SSL://localhost:0", *key_store(name)]))


def check_lookups(system: System) -> None:
    broker = BrokerIn(system, "names", ["listeners=PLAINTEXT://:0", "advertised.listeners=PLAINTEXT://broker.test:0"]).start()
    system.run("penstock", "topics", "list", "-b", "broker.test:%d" % broker.port)
    broker.stop()
    BrokerIn(system, "own-name", ["listeners=PLAINTEXT://:0"]).start().stop()
    assert system.attempt("penstock", "doctor", "-b", "missing.invalid:9092").returncode != 0


def check_key_stores(system: System) -> None:
    for name in "modern.p12", "rc2.p12":
        done = check_key_store(system, name)
        assert done.returncode == 0, done


def check_tls_and_oauth(system: System, services: Services, library_user: str = "") -> None:
    """`library_user` is a program that takes settings as its arguments, and must log in too."""
    broker = BrokerIn(system, "secured", [
        "listeners=SASL_SSL://broker.test:0", *key_store("modern.p12"), "sasl.enabled.mechanisms=OAUTHBEARER",
        "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class=" + VALIDATOR, "sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.expected.issuer=provider", "sasl.oauthbearer.jwks.endpoint.url=%s/keys" % services.provider]).start()
    settings = ["bootstrap.servers=broker.test:%d" % broker.port, "security.protocol=SASL_SSL", "sasl.mechanism=OAUTHBEARER",
                "sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id=shop", "sasl.oauthbearer.client.secret=secret",
                "sasl.oauthbearer.token.endpoint.url=%s/token" % services.provider]
    login = as_flags("-X", settings)
    system.run("penstock", "produce", "-t", "orders", *login, stdin="hello\n")
    trust_store = as_flags("-X", ["ssl.truststore.type=PKCS12", "ssl.truststore.location=/keys/trust.p12", "ssl.truststore.password=secret"])
    assert system.run("penstock", "consume", "-t", "orders", "-o", "beginning", "-e", *login, *trust_store) == "hello\n"
    if library_user:
        system.run(library_user, *settings)
    distrusted = system.attempt("penstock", "topics", "list", *login, SSL_CERT_FILE="/keys/other-ca.pem")
    assert distrusted.returncode != 0 and "certificate" in distrusted.stderr, distrusted
    broker.stop()


def check_s3(system: System, services: Services, is_static: bool) -> None:
    store = S3Mock(tls=services.tls)
    endpoint = "https://store.test:%d" % store.port
    verify = ["penstock", "bucket", "verify", store.url, "--endpoint", endpoint]
    if not is_static:
        broker = BrokerIn(system, "backed-up", ["listeners=PLAINTEXT://127.0.0.1:0", *store.settings(), "penstock.tier.endpoint=" + endpoint,
                                                "penstock.tier.backup=true"]).start()
        system.run("penstock", "produce", "-t", "orders", "-b", "127.0.0.1:%d" % broker.port, stdin="hello\n")
        broker.stop()
        assert store.count("PUT", "/packs/")
    done = system.attempt(*verify, AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET)
    assert (done.returncode != 0 and "linked statically" in done.stderr) if is_static else done.returncode == 0, done
    store.stop()


def check_all(system: System, services: Services, is_static: bool = False, library_user: str = "") -> None:
    system.connect(services)
    check_lookups(system)
    check_key_stores(system)
    check_tls_and_oauth(system, services, library_user)
    check_s3(system, services, is_static)
