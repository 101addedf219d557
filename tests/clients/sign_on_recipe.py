"""The manual's recipe for single sign-on, with a real oauth2-proxy (the argument) and a mock OpenID Connect provider."""
import base64, http.client, http.server, json, os, pathlib, re, socket, subprocess, sys, threading, time, urllib.parse
from typing import Any

from tests.harness.manual import blocks
from tests.harness.http_api import next_line
from tests.harness.penstock import TMP, Broker, reserve_port, run, wait_for

PROXY = sys.argv[1]
SITE = "https://kafka.example.com"
KEY = TMP + "/provider.key"
subprocess.run(["openssl", "genrsa", "-out", KEY, "2048"], check=True, capture_output=True)
MODULUS = bytes.fromhex(subprocess.check_output(["openssl", "rsa", "-in", KEY, "-noout", "-modulus"], text=True).strip().split("=")[1])


def encode(raw: bytes) -> str:
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def token(email: str, audience: str = "penstock-console") -> str:
    claims = {"iss": ISSUER, "aud": audience, "sub": "1", "email": email, "email_verified": True, "iat": int(time.time()), "exp": int(time.time()) + 3600}
    signed = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "k"}, claims))
    return signed + "." + encode(subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", KEY], input=signed.encode()))


class Provider(http.server.BaseHTTPRequestHandler):
    """Has no login page: an authorization code is the address of the person."""

    def respond(self, body: dict[str, Any]) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self) -> None:
        self.respond({"keys": [{"kty": "RSA", "kid": "k", "alg": "RS256", "use": "sig", "n": encode(MODULUS), "e": "AQAB"}]} if self.path == "/keys" else
                     {"issuer": ISSUER, "authorization_endpoint": ISSUER + "/login", "token_endpoint": ISSUER + "/token", "jwks_uri": ISSUER + "/keys"})

    def do_POST(self) -> None:
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.respond({"access_token": "unused", "token_type": "Bearer", "expires_in": 3600, "id_token": token(form["code"][0])})

    def log_message(self, *_: object) -> None:
        pass


class Browser:
    """Sends what reaches the proxy from a browser at SITE, through the server that ends TLS."""

    def __init__(self) -> None:
        self.cookies: dict[str, str] = {}

    def send(self, path: str, method: str = "GET", body: Any = None, origin: str = SITE) -> http.client.HTTPResponse:
        headers = {"Host": "kafka.example.com", "X-Forwarded-Proto": "https", "X-Requested-With": "console", "Content-Type": "application/json",
                   "Cookie": "; ".join("%s=%s" % one for one in self.cookies.items() if one[1]), **({"Origin": origin} if method != "GET" else {})}
        connection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)
        connection.request(method, path, body and json.dumps(body), headers)
        response = connection.getresponse()
        self.cookies.update(cookie.split(";")[0].split("=", 1) for cookie in response.headers.get_all("Set-Cookie", []))
        return response

    def log_in(self, email: str) -> "Browser":
        at_provider = self.send("/").headers["Location"]
        assert at_provider.startswith(ISSUER + "/login?"), at_provider
        state = urllib.parse.parse_qs(urllib.parse.urlsplit(at_provider).query)["state"][0]
        assert self.send("/oauth2/callback?" + urllib.parse.urlencode({"code": email, "state": state})).status == 302
        return self


def recipe(language: str) -> str:
    own = (block for block in blocks("broker/docs/operate/secure-a-broker.md") if block.notes.get("tested by") == "tests/clients/sign_on_recipe.py")
    (text,) = (block.text for block in own if block.language == language)
    return text.replace("https://login.example.com", ISSUER)


def people_get_their_own_permissions() -> None:
    assert Browser().send("/api/v1/overview").status == 401  # not a redirect, which the console could not follow
    admin, alice = Browser().log_in("admin@example.com"), Browser().log_in("alice@example.com")
    assert b"<title>Penstock" in alice.send("/").read()
    assert json.load(alice.send("/api/v1/overview"))["user"] == "alice@example.com"
    assert [who.send("/api/v1/topics", "POST", {"name": "t"}).status for who in (alice, admin)] == [403, 201]
    assert ' topic.created principal="User:admin@example.com" ' in broker.text()
    assert admin.send("/api/v1/topics/t", "DELETE", origin="https://evil.example.com").status == 403
    assert admin.send("/api/v1/users", "POST", {"name": "a//b", "password": "p"}).status == 201
    assert admin.send("/api/v1/users/-?name=a%2F%2Fb", "DELETE").status == 204  # as the console sends a name with a slash
    stream = admin.send("/api/v1/topics/t/records?from=end&follow=1")
    assert admin.send("/api/v1/topics/t/records", "POST", {"value": {"text": "v"}}).status == 201
    assert "record" in next_line(stream, "record", "end")
    stream.close()
    alice.send("/oauth2/sign_out")
    assert alice.send("/api/v1/overview").status == 401


def the_broker_trusts_only_the_token() -> None:
    for headers in ({"X-Forwarded-Email": "admin@example.com"}, {"Authorization": "Bearer " + token("admin@example.com", "another-client")}):
        response = broker.send("/api/v1/overview", headers={**headers, "X-Requested-With": "console"})
        assert response.status == 401 and response.headers["WWW-Authenticate"].startswith("Bearer ")


provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
threading.Thread(target=provider.serve_forever, daemon=True).start()
ISSUER = "http://127.0.0.1:%d" % provider.server_port
broker = Broker("data", re.sub(r"://[\d.]*:909\d", "://127.0.0.1:0", recipe("properties")).splitlines(), http=True).start()
holder = reserve_port()
PORT = holder.getsockname()[1]
pathlib.Path(TMP, "proxy.cfg").write_text(recipe("toml").replace(":4180", ":%d" % PORT).replace(":9644", ":%d" % broker.http_port))
proxy = subprocess.Popen([PROXY, "--config", TMP + "/proxy.cfg"],
                         env=dict(os.environ, OAUTH2_PROXY_CLIENT_SECRET="secret", OAUTH2_PROXY_COOKIE_SECRET=os.urandom(16).hex()))


def proxy_listens() -> bool:
    assert proxy.poll() is None
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", PORT)) == 0


try:
    wait_for(proxy_listens, "oauth2-proxy", 60)
    run(people_get_their_own_permissions, the_broker_trusts_only_the_token)
finally:
    proxy.kill()
    proxy.wait()
    broker.stop()
