"""OAUTHBEARER, with keys from the test's own JWKS server, which changes them and goes down."""
import base64, http.server, json, os, pathlib, ssl, subprocess, threading, time

from tests import ROOT
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, is_sanitized, run, wait_for

VECTORS = pathlib.Path(ROOT) / "tests/vectors/security"
PACKAGE = "org.apache.kafka.common.security.oauthbearer."
MODULE = PACKAGE + "OAuthBearerLoginModule required "
KEYS = json.loads((VECTORS / "oauth-jwks.json").read_text())["keys"]
TOKENS = {}
for line in (VECTORS / "oauth-signed.jsonl").read_text().splitlines():
    row = json.loads(line)
    TOKENS[row["why"]] = row["token"]


class KeyServer(http.server.BaseHTTPRequestHandler):
    keys = KEYS[:1]
    asked = []
    redirects = {"/a/first": "second", "/a/second": "/keys?all", "/loop": "/loop"}

    def do_GET(self):
        if self.path in self.redirects:
            self.send_response(302)
            self.send_header("Location", self.redirects[self.path])
            self.end_headers()
            return
        self.asked.append(self.path)
        text = json.dumps({"keys": self.keys}).encode()
        self.send_response(200 if self.path == "/keys?all" else 404)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


def serve_keys(certificate=None):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), KeyServer)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def settings(url, jaas=MODULE, **more):
    prefix, more = "listener.name.clients.", {"sasl_oauthbearer_allow_unverified_issuer": "true", **more}
    return ["listeners=ADMIN://127.0.0.1:0,CLIENTS://127.0.0.1:0",
            "listener.security.protocol.map=ADMIN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT", "inter.broker.listener.name=ADMIN",
            prefix + "sasl.enabled.mechanisms=OAUTHBEARER",
            prefix + "oauthbearer.sasl.jaas.config=" + jaas + ";",
            prefix + "oauthbearer.sasl.server.callback.handler.class=" + PACKAGE + "OAuthBearerValidatorCallbackHandler",
            prefix + "oauthbearer.sasl.oauthbearer.jwks.endpoint.url=" + url] + \
        ["%s=%s" % (key.replace("_", "."), value) for key, value in more.items()]


def connect_as(token, to=None):
    """Returns the session's lifetime, or None if the token is refused."""
    client = Client((to or broker).port_of("CLIENTS"))
    assert ask(client, "SaslHandshake", 1, {"mechanism": "OAUTHBEARER"})["errorCode"] == 0
    response = ask(client, "SaslAuthenticate", 1, {"authBytes": b"n,,\1auth=Bearer " + token.encode() + b"\1\1"})
    assert response["errorCode"] == 0, response
    if response["authBytes"] == b"":
        assert ask(client, "Metadata", 9, {"topics": []})["clusterId"]
        return response["sessionLifetimeMs"]
    assert response["authBytes"] == b'{"status":"invalid_token"}'
    response = ask(client, "SaslAuthenticate", 1, {"authBytes": b"\1"})
    assert (response["errorCode"], response["errorMessage"]) == (58, '{"status":"invalid_token"}')
    return None


def signed_tokens_authenticate_their_users():
    lifetime = connect_as(TOKENS["RS256"])
    assert abs(lifetime - (4102444800000 - time.time() * 1000)) < 60000, lifetime
    assert connect_as(TOKENS["PS512"])
    for why in ("signed by another key", "alg none", "expired", "HMAC with the public key as secret"):
        assert connect_as(TOKENS[why]) is None, why


def a_new_key_is_fetched_when_a_token_names_it():
    assert connect_as(TOKENS["ES256"]) is None
    wait_for(lambda: len(KeyServer.asked) == 2, "a second question for the keys")
    assert connect_as(TOKENS["ES256"]) is None
    KeyServer.keys = KEYS
    assert connect_as(TOKENS["ES384"]) is None, "another name is asked for again"
    wait_for(lambda: connect_as(TOKENS["ES384"]), "the new key")
    assert connect_as(TOKENS["ES256"])
    assert len(KeyServer.asked) == 3, KeyServer.asked


def keys_outlive_their_server():
    server.shutdown()
    server.server_close()
    assert connect_as(TOKENS["unknown kid"]) is None
    wait_for(lambda: "jwks.failed" in broker.text(), "a line about the failure")
    assert connect_as(TOKENS["RS256"])


def a_start_needs_keys():
    for url, why in ((url_of(server), "cannot connect"), ("http://127.0.0.1:%d/other" % other.server_port, "status 404"),
                     ("http://127.0.0.1:%d/loop" % other.server_port, "too many redirects")):
        refused = Broker("refused", settings(url))
        try:
            refused.start()
        except AssertionError:
            pass
        assert "jwks.endpoint.url=%s: " % url in refused.text() and why in refused.text(), refused.text()
        assert not refused.is_alive()


def a_server_must_show_a_certificate_that_is_trusted():
    key, certificate, both = (os.path.join(TMP, name) for name in ("key.pem", "certificate.pem", "both.pem"))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=keys",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], check=True,
                   stderr=subprocess.DEVNULL)
    pathlib.Path(both).write_bytes(pathlib.Path(key).read_bytes() + pathlib.Path(certificate).read_bytes())
    secure = serve_keys(both)
    url = url_of(secure).replace("http:", "https:")
    strict = Broker("strict", settings(url))
    try:
        strict.start()
    except AssertionError:
        pass
    assert "certificate" in strict.text(), strict.text()
    trusting = Broker("trusting", settings(url, MODULE + 'ssl.truststore.type="PEM" ssl.truststore.location="%s"' % certificate))
    trusting.start()
    trusting.stop()
    KeyServer.redirects["/down"] = url_of(other)
    downgraded = Broker("downgraded", settings(url.replace("/keys?all", "/down"), MODULE + 'ssl.truststore.location="%s"' % certificate))
    try:
        downgraded.start()
    except AssertionError:
        pass
    assert "not an https URL" in downgraded.text() and not downgraded.is_alive(), downgraded.text()


def a_key_that_leaves_the_file_is_refused():
    path = pathlib.Path(TMP, "keys.json")
    path.write_text(json.dumps({"keys": KEYS[:1]}))
    reader = Broker("file", settings(path.as_uri())).start()
    assert connect_as(TOKENS["RS256"], reader) and not connect_as(TOKENS["ES256"], reader)
    path.write_text(json.dumps({"keys": [key for key in KEYS if key["kty"] == "EC"]}))
    wait_for(lambda: connect_as(TOKENS["ES256"], reader), "the new key")
    assert not connect_as(TOKENS["RS256"], reader)
    path.unlink()
    wait_for(lambda: not connect_as(TOKENS["ES256"], reader), "a refusal without the file")
    path.write_text(json.dumps({"keys": KEYS}))
    wait_for(lambda: connect_as(TOKENS["RS256"], reader), "the repaired file")
    reader.stop()


def an_empty_set_behind_redirects_withdraws_every_key():
    url = "http://me:s3cret@127.0.0.1:%d/a/first" % other.server_port
    reader = Broker("empty", settings(url, sasl_oauthbearer_jwks_endpoint_refresh_ms=100)).start()
    assert connect_as(TOKENS["RS256"], reader)
    KeyServer.keys = []
    wait_for(lambda: not connect_as(TOKENS["RS256"], reader), "a refusal of the withdrawn key")
    reader.stop()
    assert "s3cret" not in reader.text()


def encode(value):
    raw = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


class Signer:
    """An EdDSA key whose JWK uses standard base64 with padding, as some providers publish it."""

    def __init__(self, name, curve="Ed25519", **more):
        self.name, self.path = name, os.path.join(TMP, name + ".key")
        subprocess.run(["openssl", "genpkey", "-algorithm", curve, "-out", self.path], check=True)
        public = subprocess.check_output(["openssl", "pkey", "-in", self.path, "-pubout", "-outform", "DER"])[12:]
        self.jwk = dict(kty="OKP", crv=curve, kid=name, x=base64.b64encode(public).decode(), **more)

    def token(self, raw=None, **changes):
        claims = dict({"sub": "alice", "iat": 1, "exp": 4102444800, "aud": "kafka", "iss": "us"}, **changes)
        text = pathlib.Path(TMP, "signed")
        text.write_text(encode({"alg": "EdDSA", "kid": self.name}) + "." + encode(raw or claims))
        signature = subprocess.check_output(["openssl", "pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", text])
        return text.read_text() + "." + encode(signature)


def any_audience_needs_consent_and_yields_to_an_expected_one():
    signer, path = Signer("any"), pathlib.Path(TMP, "any.json")
    path.write_text(json.dumps({"keys": [signer.jwk]}))
    allowing = {"sasl_oauthbearer_allow_unverified_audience": "true"}
    for more, accepts in (({}, False), (allowing, True), ({**allowing, "sasl_oauthbearer_expected_audience": "kafka"}, False)):
        reader = Broker("audiences", settings(path.as_uri(), **more)).start()
        assert bool(connect_as(signer.token(aud="web"), reader)) == accepts, more
        reader.stop()


def any_issuer_needs_consent_and_yields_to_an_expected_one():
    signer, path = Signer("tenants"), pathlib.Path(TMP, "tenants.json")
    path.write_text(json.dumps({"keys": [signer.jwk]}))
    audience, strict = {"sasl_oauthbearer_expected_audience": "kafka"}, {"sasl_oauthbearer_allow_unverified_issuer": "false"}
    refused = Broker("issuers", settings(path.as_uri(), **audience, **strict))
    assert refused.launch().process.wait(refused.patience) == 2 and "sasl.oauthbearer.expected.issuer: missing" in refused.text()
    ours = {"sasl_oauthbearer_expected_issuer": "us"}
    for more, accepts in (({}, True), (ours, False), (ours | strict, False)):
        reader = Broker("issuers", settings(path.as_uri(), **audience, **more)).start()
        assert connect_as(signer.token(), reader) and bool(connect_as(signer.token(iss="them"), reader)) == accepts, more
        reader.stop()


def the_log_says_why_a_token_is_refused():
    good, long = Signer("good", key_ops=["verify"]), Signer("long", "Ed448")
    sealing = Signer("sealing", key_ops=["encrypt"])
    path = pathlib.Path(TMP, "edwards.json")
    path.write_text(json.dumps({"keys": [good.jwk, long.jwk, sealing.jwk]}))
    reader = Broker("reasons", settings(path.as_uri(), sasl_oauthbearer_expected_audience="kafka",
                                        sasl_oauthbearer_expected_issuer="us")).start()
    assert connect_as(good.token(), reader) and connect_as(long.token(groups=["g%d" % i for i in range(5000)]), reader)
    twice = b'{"sub":"alice","sub":"admin","iat":1,"exp":4102444800,"aud":"kafka","iss":"us"}'
    for token, reason in ((good.token(exp=2), "the token expired"), (good.token(aud=["web"]), "audience is web"),
                          (good.token(iss="them"), "issuer is them"), (sealing.token(), "(kid sealing) is not in the JWKS"),
                          (good.token(twice), "repeated"), (good.token(nbf=4102444000), "not valid yet"),
                          (good.token().rsplit(".", 1)[0] + ".AAAA", "signature is invalid"),
                          (encode({"a": [{}] * 20000}) + ".e30.AAAA", "malformed: it must be a JWT")):
        assert connect_as(token, reader) is None, reason
        wait_for(lambda reason=reason: reason in reader.text(), reason)
    reader.stop()


def an_unverified_email_names_no_user():
    signer = Signer("mail")
    path = pathlib.Path(TMP, "mail.json")
    path.write_text(json.dumps({"keys": [signer.jwk]}))
    reader = Broker("mail", settings(path.as_uri(), sasl_oauthbearer_expected_audience="kafka", sasl_oauthbearer_expected_issuer="us",
                                     sasl_oauthbearer_sub_claim_name="email")).start()
    for verified, is_accepted in ((True, True), ("true", True), (None, False), (False, False), ("false", False)):
        assert bool(connect_as(signer.token(email="admin@example.com", email_verified=verified), reader)) == is_accepted, verified
    assert not connect_as(signer.token(email="admin@example.com"), reader)
    reader.settings.append("sasl.oauthbearer.sub.claim.name=upn")
    assert connect_as(signer.token(upn="admin@example.com"), reader.restart()) and not connect_as(signer.token(), reader)
    reader.stop()


def an_authorization_id_cannot_forge_log_fields():
    client = Client(broker.port_of("CLIENTS"))
    ask(client, "SaslHandshake", 1, {"mechanism": "OAUTHBEARER"})
    message = b'n,a=x" peer="forged\n,\1auth=Bearer ' + TOKENS["RS256"].encode() + b"\1\1"
    assert ask(client, "SaslAuthenticate", 1, {"authBytes": message})["errorCode"] == 58
    line = wait_for(lambda: next((line for line in broker.text().splitlines() if "authorization id" in line), None), "the refusal")
    assert r"(x\x22 peer=\x22forged\x0a)" in line and line.count('"') == 4, line


def refused_tokens_hold_no_memory():
    """The clients never acknowledge the refusal, so their exchanges stay open."""
    token = encode({"alg": "RS256", "kid": "rsa"}) + "." + encode(b'{"a":[' + b'"",' * 120000 + b'""]}') + ".AAAA"
    before, clients = broker.rss_kb(), [Client(broker.port_of("CLIENTS")) for _ in range(40)]
    for client in clients:
        ask(client, "SaslHandshake", 1, {"mechanism": "OAUTHBEARER"})
        assert ask(client, "SaslAuthenticate", 1, {"authBytes": b"n,,\1auth=Bearer " + token.encode() + b"\1\1"})["authBytes"]
    assert is_sanitized() or broker.rss_kb() - before < len(clients) * 1024, broker.rss_kb() - before


def url_of(a_server):
    return "http://127.0.0.1:%d/keys?all" % a_server.server_port


server = serve_keys()
other = serve_keys()
broker = Broker(settings=settings(url_of(server)))
broker.start()
run(an_authorization_id_cannot_forge_log_fields,  # first, because the log takes only a few refusals a second
    signed_tokens_authenticate_their_users, a_new_key_is_fetched_when_a_token_names_it, keys_outlive_their_server,
    a_start_needs_keys, a_server_must_show_a_certificate_that_is_trusted, a_key_that_leaves_the_file_is_refused,
    an_empty_set_behind_redirects_withdraws_every_key, any_issuer_needs_consent_and_yields_to_an_expected_one,
    the_log_says_why_a_token_is_refused, an_unverified_email_names_no_user,
    any_audience_needs_consent_and_yields_to_an_expected_one, refused_tokens_hold_no_memory)
broker.stop()
