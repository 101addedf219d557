"""How the Kafka client and the HTTP client reach a host: by each of its addresses, and through https_proxy.

The test runs in namespaces of its own, with its own /etc/hosts."""
import base64, contextlib, http.server, os, pathlib, select, socket, ssl, subprocess, sys, threading

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run

ALONE = ["unshare", *([] if os.getuid() == 0 else ["--map-root-user"]), "--net", "--mount"]
HOSTS, CERTIFICATE = os.path.join(TMP, "hosts"), os.path.join(TMP, "registry.pem")
FIRST, SECOND = "127.0.0.2", "127.0.0.3"


def penstock(*arguments, status=0, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    done = subprocess.run([os.path.join(BUILD, "penstock"), *arguments], capture_output=True, text=True, timeout=100,
                          env=dict(environment, RESOLV_MULTI="on", SSL_CERT_FILE=CERTIFICATE, **variables))
    assert done.returncode == status, done
    return done.stdout + done.stderr


@contextlib.contextmanager
def powered_off(port):
    """With a full backlog, the kernel drops attempts to connect."""
    with socket.create_server((FIRST, port), backlog=0), socket.create_connection((FIRST, port)):
        yield


def frozen(port):
    return socket.create_server((FIRST, port))


class RegistryAndProxy(http.server.BaseHTTPRequestHandler):
    def send_response(self, code, message=None):
        """Sends an interim response first. Like some web firewalls, it refuses a client without a User-Agent."""
        self.wfile.write(b"HTTP/1.1 103 Early Hints\r\n\r\n")
        super().send_response(code if self.headers.get("User-Agent", "").startswith("penstock/") else 403, message)

    def do_GET(self):
        body = pathlib.Path(ROOT, "tests/vectors/security/oauth-jwks.json").read_bytes() if self.path == "/keys" else b"[]"
        self.send_response(403 if self.path.startswith("/private") else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_CONNECT(self):
        if self.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(b"ann:p@ss").decode():
            self.send_error(407)
            return
        self.server.tunnels.append(self.path)
        with socket.create_connection((SECOND, int(self.path.split(":")[1]))) as target, contextlib.suppress(ConnectionError):
            self.send_response(200)
            self.end_headers()
            peer = {target: self.connection, self.connection: target}
            while data := (source := select.select(list(peer), [], [])[0][0]).recv(65536):
                peer[source].sendall(data)


def start_server(context=None):
    server = http.server.ThreadingHTTPServer((SECOND, 0), RegistryAndProxy)
    server.tunnels = []
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def a_broker_is_reached_at_its_second_address():
    broker = Broker("second", ["listeners=PLAINTEXT://%s:9092" % SECOND])
    broker.launch()
    broker.wait_until_ready()
    for silent in (powered_off, frozen):
        with silent(9092):
            penstock("topics", "list", "-b", "two.test:9092", "-X", "socket.connection.setup.timeout.ms=1000")
    broker.stop()


def a_registry_is_reached_at_its_second_address():
    port = start_server().server_port
    with powered_off(port):
        penstock("schemas", "list", "--registry", "http://two.test:%d" % port)


def start_https_server():
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=registry", "-keyout", CERTIFICATE + ".key",
                    "-out", CERTIFICATE, "-addext", "subjectAltName=DNS:registry.test,DNS:outside.test,IP:" + SECOND], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE, CERTIFICATE + ".key")
    return start_server(context)


def https_goes_through_the_proxy_unless_no_proxy_covers_the_host():
    port, proxy = start_https_server().server_port, start_server()
    address = "%s:%d" % proxy.server_address

    def list_schemas(host="registry.test", **more):
        proxy.tunnels.clear()
        return penstock("schemas", "list", "--registry", "https://%s:%d" % (host, port), **more)

    for no_proxy, is_direct in (("", False), ("gistry.test", False), ("other, .TEST", True), ("registry.test", True), ("*", True)):
        list_schemas(https_proxy="http://ann:p%40ss@" + address, no_proxy=no_proxy)
        assert set(proxy.tunnels) == (set() if is_direct else {"registry.test:%d" % port}), no_proxy
    list_schemas(SECOND, https_proxy="ann:p@ss@" + address)
    assert not proxy.tunnels
    list_schemas("outside.test", https_proxy="ann:p@ss@" + address)  # only the proxy reaches it
    refusal = list_schemas("outside.test", HTTPS_PROXY="ann:wrong@" + address, status=1)
    assert "407" in refusal and "https_proxy" in refusal and "wrong" not in refusal, refusal
    refusal = list_schemas("two.test", https_proxy="ann:p@ss@" + address, status=1)
    assert "certificate" in refusal and "no_proxy" in refusal, refusal
    private = "https://registry.test:%d/private" % port
    assert "via " + address in penstock("schemas", "list", "--registry", private, https_proxy="ann:p@ss@" + address, status=1)
    assert "via " not in penstock("schemas", "list", "--registry", private, status=1)
    assert "https_proxy must be" in list_schemas("outside.test", https_proxy="socks5://" + address, status=1)


def a_host_that_the_proxy_does_not_reach_is_reached_directly():
    url, refusing = "https://registry.test:%d" % start_https_server().server_port, "%s:%d" % start_server().server_address
    with frozen(3128):
        for proxy in refusing, "socks5://" + refusing, FIRST + ":3129", FIRST + ":3128":
            penstock("schemas", "list", "--registry", url, https_proxy=proxy)
    prefix, package = "listener.name.sasl_plaintext.oauthbearer.sasl.", "org.apache.kafka.common.security.oauthbearer."
    broker = Broker("oauth", [
        "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.expected.issuer=us",
        prefix + "jaas.config=%sOAuthBearerLoginModule required;" % package, prefix + "oauthbearer.jwks.endpoint.url=%s/keys" % url,
        prefix + "server.callback.handler.class=%sOAuthBearerValidatorCallbackHandler" % package])
    broker.environment.update(https_proxy=refusing, no_proxy="other", SSL_CERT_FILE=CERTIFICATE)
    broker.start().stop()


if sys.argv[1:] != ["inside"]:
    pathlib.Path(HOSTS).write_text("%s two.test\n127.0.0.4 outside.test\n%s two.test\n%s registry.test\n" % (FIRST, SECOND, SECOND))
    enter = [*ALONE, "sh", "-c", 'mount --bind "$0" /etc/hosts && ip link set lo up && exec "$@"', HOSTS]
    if subprocess.run([*enter, "true"]).returncode != 0:
        print("this user cannot create namespaces")
        sys.exit(77)
    sys.exit(subprocess.run([*enter, sys.executable, "-m", "tests.integration.library.test_addresses", "inside"]).returncode)
run(a_broker_is_reached_at_its_second_address, a_registry_is_reached_at_its_second_address,
    https_goes_through_the_proxy_unless_no_proxy_covers_the_host, a_host_that_the_proxy_does_not_reach_is_reached_directly)
