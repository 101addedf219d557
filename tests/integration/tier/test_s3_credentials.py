"""Each source of S3's keys. Every endpoint is overridden with a mock's."""
import json
import time
from pathlib import Path
from urllib.parse import parse_qsl

from tests.harness.penstock import TMP, run
from tests.harness.store_driver import Store, fails
from tests.harness.stores import KEY_ID, SECRET, MockServer, S3Mock, clean_environment, error, isolate

ROLES = "/latest/meta-data/iam/security-credentials/"
TOKEN_FILE = Path(TMP, "token")


class Cloud:
    """A bucket, and a service that gives out a new key for it at each request."""

    def __init__(self, lifetime_seconds=3600):
        self.bucket = S3Mock()
        self.lifetime_seconds = lifetime_seconds
        self.refusal = None
        self.requests = []
        self.url = "http://127.0.0.1:%d" % MockServer(self.serve).server_port

    def serve(self, handler, body):
        self.requests.append((handler.command + " " + handler.path, handler.headers, dict(parse_qsl(body.decode()))))
        text = {"/latest/api/token": "session", ROLES: "role\n"}.get(handler.path) or self.new_key(handler.command == "POST")
        handler.respond(self.refusal or (200, {}, text.encode()))

    def new_key(self, as_xml):
        key_id, token = "KEY%d" % len(self.requests), "token/+=" * 200
        self.bucket.accounts[key_id] = (SECRET, token)
        fields = {"AccessKeyId": key_id, "SecretAccessKey": SECRET, "SessionToken" if as_xml else "Token": token, "Code": "Success",
                  "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime_seconds))}
        xml = "".join("<%s>%s</%s>" % (name, value, name) for name, value in fields.items())
        return "<AssumeRoleWithWebIdentityResponse>%s</AssumeRoleWithWebIdentityResponse>" % xml if as_xml else json.dumps(fields)

    def open(self, key=("", ""), asks_instance=False, **variables):
        endpoints = {"AWS_ENDPOINT_URL": self.bucket.endpoint, "AWS_ENDPOINT_URL_STS": self.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.url}
        return Store(self.bucket.url, {**clean_environment(), **endpoints, **variables}, key=key, asks_instance=asks_instance)


def settings_come_before_the_environment():
    cloud = Cloud()
    variables = {"AWS_ACCESS_KEY_ID": "TEMPORARY", "AWS_SECRET_ACCESS_KEY": SECRET + "\n", "AWS_SESSION_TOKEN": "private",
                 "AWS_CONTAINER_CREDENTIALS_FULL_URI": cloud.url}
    with cloud.open((KEY_ID, SECRET), **variables) as store:
        store.keys()
    fails(lambda: cloud.open((KEY_ID, ""), **variables), "PST_INVALID", "incomplete")
    with cloud.open(**variables) as store:
        cloud.bucket.accounts = {"TEMPORARY": (SECRET, "private")}
        store.keys()
        cloud.bucket.accounts = {"TEMPORARY": (SECRET, "newer")}
        assert "private" not in fails(store.keys, "ExpiredToken", "AWS_SESSION_TOKEN")
    assert not cloud.requests


def a_web_identity_is_read_again_for_each_renewal():
    cloud = Cloud(lifetime_seconds=0)
    with cloud.open(AWS_WEB_IDENTITY_TOKEN_FILE=str(TOKEN_FILE), AWS_ROLE_ARN="arn:aws:iam::1:role/a+b") as store:
        for token in ("first&=", "private"):
            TOKEN_FILE.write_text(token + "\n")
            store.keys()
            assert cloud.requests[-1][2] == {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleSessionName": "penstock",
                                             "RoleArn": "arn:aws:iam::1:role/a+b", "WebIdentityToken": token}
        cloud.refusal = error(400, "InvalidIdentityToken", "private")
        assert "private" not in fails(store.keys, "PST_DENIED", "InvalidIdentityToken", "trust policy")
        TOKEN_FILE.unlink()
        fails(lambda: store.get("k"), "PST_DENIED", "cannot read")


def a_containers_keys_are_kept_until_they_are_refused():
    TOKEN_FILE.write_text("pod\n")
    for token in ({"AWS_CONTAINER_AUTHORIZATION_TOKEN": "pod"}, {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(TOKEN_FILE)}):
        cloud = Cloud()
        with cloud.open(AWS_CONTAINER_CREDENTIALS_FULL_URI=cloud.url + "/keys", **token) as store:
            store.put("k")
            store.keys()
            assert [(line, headers["Authorization"]) for line, headers, _ in cloud.requests] == [("GET /keys", "pod")]
            cloud.bucket.accounts.clear()
            assert store.keys() == ["k"] and len(cloud.requests) == 2


def valid_keys_outlast_a_failed_renewal():
    cloud = Cloud()
    with cloud.open(AWS_CONTAINER_CREDENTIALS_FULL_URI=cloud.url) as store:
        store.keys()
        cloud.refusal = (200, {}, b"{}")
        cloud.bucket.fail((403, "AccessDenied"), times=1)
        assert store.keys() == [] and len(cloud.requests) == 2


def plain_http_needs_a_known_local_address():
    cloud = Cloud()
    for spelling in ("127.1", "user@127.0.0.1"):  # both would lead to the mock
        url = cloud.url.replace("127.0.0.1", spelling)
        fails(lambda url=url: cloud.open(AWS_CONTAINER_CREDENTIALS_FULL_URI=url), "PST_INVALID")


def instance_metadata_is_used_only_on_request():
    cloud = Cloud()
    fails(cloud.open, "no credentials", "penstock.tier.instance.metadata.enable")
    fails(lambda: cloud.open(asks_instance=True, AWS_EC2_METADATA_DISABLED="true"), "no credentials")
    assert not cloud.requests
    with cloud.open(asks_instance=True) as store:
        store.keys()
    assert [(line, headers["x-aws-ec2-metadata-token"]) for line, headers, _ in cloud.requests] == [
        ("PUT /latest/api/token", None), ("GET " + ROLES, "session"), ("GET " + ROLES + "role", "session")]


isolate()
run(settings_come_before_the_environment, a_web_identity_is_read_again_for_each_renewal, a_containers_keys_are_kept_until_they_are_refused,
    valid_keys_outlast_a_failed_renewal, plain_http_needs_a_known_local_address, instance_metadata_is_used_only_on_request)
