"""The console's login: its cookie, what ends a session, and what a page of another site can do with it."""
import http.client, json, re, ssl, subprocess, time

from tests.harness.http_api import AUTHORIZER, next_line, plain_users
from tests.harness.penstock import BUILD, TMP, Broker, run

SCRIPT = {"X-Requested-With": "test"}
JSON = {"Content-Type": "application/json"}


def secured(name: str, *settings: str) -> Broker:
    broker = Broker(name, ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", AUTHORIZER, *settings,
                           "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", "super.users=User:ANONYMOUS;User:root"], http=True).start()
    for user in ("root", "eve"):
        broker.cli("users", "add", user, stdin="secret\n")
    return broker


def log_in(broker: Broker, user: str, password: str = "secret", headers: dict[str, str] = SCRIPT,
           context: ssl.SSLContext | None = None) -> http.client.HTTPResponse:
    return broker.send("/api/v1/session", "POST", {**JSON, **headers}, context=context, body=json.dumps({"user": user, "password": password}))


def session(broker: Broker, user: str, password: str = "secret") -> dict[str, str]:
    response = log_in(broker, user, password)
    assert response.status == 204, response.read()
    return {"Cookie": "other=1; " + response.headers["Set-Cookie"].split(";")[0], **SCRIPT}


def user_of(broker: Broker, headers: dict[str, str], login: str | None = None) -> str | int | None:
    status, found = broker.ask("GET", "/overview", headers=headers, login=login)
    return found["user"] if status == 200 else status


def the_cookie_is_safe_and_scripts_need_none() -> None:
    cookie = log_in(shared, "eve").headers["Set-Cookie"]
    assert re.fullmatch(r"penstock_\w+=[0-9a-f]{64}; HttpOnly; SameSite=Strict", cookie), cookie
    for proxied in ({"X-Forwarded-Proto": "https"}, {"Origin": "https://proxy.example", "Sec-Fetch-Site": "same-origin"}):
        assert log_in(shared, "eve", headers={**SCRIPT, **proxied}).headers["Set-Cookie"].endswith("; Secure")
    eve = session(shared, "eve")
    assert user_of(shared, eve) == "eve" and shared.get("/overview", headers=eve)["has_session"]
    assert shared.ask("GET", "/dirs", headers=eve)[0] == 403  # ACLs apply
    forged = {"Cookie": eve["Cookie"][:-64] + "0" * 64, **SCRIPT}
    assert user_of(shared, forged) == 401 and user_of(shared, forged, "root:secret") == "root"
    assert not shared.get("/overview", login="root:secret")["has_session"]
    assert [shared.send("/api/v1/overview", headers=headers).headers["WWW-Authenticate"].split()[0] for headers in ({}, SCRIPT)] == ["Basic", "Session"]
    assert ' session.started principal="User:eve" host=127.0.0.1 ' in shared.text() and eve["Cookie"][-64:] not in shared.text()


def a_guess_is_delayed_and_logged() -> None:
    for user, password in (("eve", "guess"), ("nobody", "guess"), ("eve", "")):
        begun = time.monotonic()
        response = log_in(shared, user, password)
        assert (response.status, response.headers["Set-Cookie"]) == (401, None) and time.monotonic() - begun >= 0.2
        assert "wrong user name or password" in json.load(response)["detail"]
    assert re.search(r' login.refused peer=127.0.0.1:\d+ mechanism=HTTP-Session user="eve"', shared.text()) and "guess" not in shared.text()


def no_other_site_can_act() -> None:
    root = session(shared, "root")
    foreign = [{**root, "Origin": "http://evil.example"}, {**root, "Origin": "http://127.0.0.1:1"}, {**root, "Origin": "null"},
               {**root, "Sec-Fetch-Site": "same-site"}, {"Cookie": root["Cookie"]}]
    for headers in foreign:
        assert shared.ask("POST", "/topics", {"name": "forged"}, headers)[0] == (403 if "X-Requested-With" in headers else 401), headers
        assert shared.ask("DELETE", "/session", headers=headers)[0] == 403, headers
        assert log_in(shared, "eve", headers=headers).status == 403, headers
    assert shared.ask("GET", "/topics/forged", headers=root)[0] == 404
    assert shared.ask("POST", "/topics", {"name": "t"}, root)[0] == 201


def the_cookie_alone_is_worth_nothing() -> None:
    """A browser sends it to every port of the host."""
    root = session(shared, "root")
    for stolen in {"Cookie": root["Cookie"]}, {**root, "X-Requested-With": "console"}, {**root, "X-Requested-With": ""}:
        assert user_of(shared, stolen) == 401 and shared.ask("POST", "/topics", {"name": "stolen"}, stolen)[0] == 401
        shared.ask("DELETE", "/session", headers=stolen)
    assert user_of(shared, root) == "root" and user_of(shared, SCRIPT) == 401


def logout_and_password_changes_end_sessions_and_their_streams() -> None:
    shared.cli("acls", "allow", "eve", "read", "topic", "t")
    root = session(shared, "root")
    for end in (lambda eve: shared.ask("DELETE", "/session", headers=eve),
                lambda eve: log_in(shared, "root", headers=eve),
                lambda _: shared.ask("PATCH", "/users/eve", {"password": "secret"}, root),  # even the same password
                lambda _: shared.cli("users", "delete", "eve")):
        eve = session(shared, "eve")
        stream = shared.send("/api/v1/topics/t/records?from=end&follow=1", headers=eve)
        assert stream.status == 200
        end(eve)
        assert user_of(shared, eve) == 401 and user_of(shared, root) == "root"
        assert next_line(stream, "end")["end"]["reason"] == "denied"
    shared.cli("users", "add", "eve", stdin="secret\n")
    assert user_of(shared, eve) == 401
    assert ' session.ended principal="User:eve" ' in shared.text()
    assert "Max-Age=0" in shared.send("/api/v1/session", "DELETE", SCRIPT).headers["Set-Cookie"]
    assert user_of(shared.restart(), root) == 401


def a_session_does_not_replace_a_required_certificate() -> None:
    subprocess.run([BUILD + "/penstock", "certs", "-q", TMP + "/tls"], check=True)
    pem = TMP + "/tls/broker.pem"
    broker = Broker("both", ["listeners=SASL_SSL://127.0.0.1:0", "penstock.http.listener=https://127.0.0.1:0", "penstock.http.write=false",
                             "ssl.keystore.location=" + pem, "ssl.truststore.location=%s/tls/ca.pem" % TMP,
                             *plain_users("SASL_SSL", "app"), "listener.name.sasl_ssl.ssl.client.auth=required"], http=True).start()
    without, certified = (ssl.create_default_context(cafile=TMP + "/tls/ca.pem") for _ in range(2))
    certified.load_cert_chain(pem)
    assert log_in(broker, "app", context=without).status == 403
    cookie = log_in(broker, "app", context=certified).headers["Set-Cookie"]  # although the console is read-only
    assert cookie.endswith("; Secure")
    assert [broker.send("/api/v1/topics", headers={"Cookie": cookie.split(";")[0], **SCRIPT}, context=context).status
            for context in (certified, without)] == [200, 403]
    broker.stop()


def a_broker_without_passwords_starts_no_session() -> None:
    broker = Broker("open", http=True).start()
    assert log_in(broker, "root").status == 409 and not broker.get("/overview")["takes_passwords"]
    broker.stop()


shared = secured("shared")
run(the_cookie_is_safe_and_scripts_need_none, a_guess_is_delayed_and_logged, no_other_site_can_act, the_cookie_alone_is_worth_nothing,
    logout_and_password_changes_end_sessions_and_their_streams, a_session_does_not_replace_a_required_certificate,
    a_broker_without_passwords_starts_no_session)
shared.stop()
