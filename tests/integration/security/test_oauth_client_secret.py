"""RFC 6749 has a provider URL-decode the client's id and secret, but many do not, so a setting chooses."""
import base64
import http.server
import json
import os
import subprocess
import threading
import time

from tests.harness.penstock import BUILD, Broker, run

HANDLER = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
received: list[bytes] = []


class Provider(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        received.append(base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")))
        parts = ({"alg": "none"}, {"sub": "shop", "iat": int(time.time()) - 5, "exp": int(time.time()) + 3600})
        token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"access_token": token, "expires_in": 3600}).encode())

    def log_message(self, *_: object) -> None:
        pass


def the_credentials_are_encoded_only_on_request() -> None:
    provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    threading.Thread(target=provider.serve_forever, daemon=True).start()
    broker = Broker("tokens", ["listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=OAUTHBEARER",
                               "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class=" + HANDLER]).start()
    login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.client.id=urn:shop",
             "sasl.oauthbearer.client.secret=a+b/100%", "sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:%d/token" % provider.server_port]
    for more, sent in (([], b"urn:shop:a+b/100%"), (["sasl.oauthbearer.header.urlencode=true"], b"urn%3Ashop:a%2Bb%2F100%25")):
        received.clear()
        subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "ping", "-b", "127.0.0.1:%d" % broker.port, "-F", "/dev/stdin"],
                       input="\n".join(login + more), text=True, check=True, timeout=60)
        assert set(received) == {sent}, received
    broker.stop()


run(the_credentials_are_encoded_only_on_request)
