"""The S3 client against a mock with faults."""
import contextlib
import signal
import ssl
import time

from tests.harness.certificates import make_self_signed
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.store_driver import LARGE, Store, check_listings, check_store, fails
from tests.harness.stores import FLIPPED_BIT, HALF_BODY, KEY_ID, LOST_RESPONSE, SILENCE, SLOW_DOWN, TRICKLE, S3Mock, isolate


@contextlib.contextmanager
def mocked(**settings):
    mock = S3Mock()
    with Store(mock.url, mock.environment(), **settings) as store:
        yield mock, store
    mock.stop()


def a_bucket_is_a_store_on_one_connection():
    with mocked() as (mock, store):
        mock.page_size = 2
        mock.objects["t/a/"] = b""  # as a web console makes it
        mock.objects["t//"] = b""
        assert store.keys() == []
        mock.objects.clear()
        check_store(store)
        assert len({request.client_port for request in mock.requests}) == 1 and not mock.objects


def a_flipped_bit_is_never_stored():
    for checks_crc, header in ((False, "content-md5"), (True, "x-amz-checksum-crc32c")):
        with mocked() as (mock, store):
            mock.checks_crc = checks_crc
            mock.fail(FLIPPED_BIT, "PUT", "large", 1)
            store.put("large", LARGE)
            assert mock.objects == {"large": LARGE} and header in mock.requests[-1].headers and mock.count("PUT", "large") == 2
            assert len({request.key for request in mock.requests if request.method == "PUT"}) == 3, "the probe writes no key twice"


def a_failed_probe_means_md5():
    for fault in (400, "InvalidArgument"), (429, "TooManyRequests"), SLOW_DOWN:
        with mocked() as (mock, store):
            mock.fail(fault, "PUT", "probe")
            for _ in range(2):
                store.put("large", LARGE)
            assert "content-md5" in mock.requests[-1].headers and mock.count("PUT", "probe") == 1


def temporary_faults_are_retried_a_few_times():
    with mocked() as (mock, store):
        calls = {"PUT": (lambda: store.put("k", LARGE), None), "GET": (lambda: store.get("k", 5), LARGE[5:]), "LIST": (store.keys, ["k"]),
                 "DELETE": (lambda: store.delete("k"), None)}
        store.put("k", LARGE)
        for fault in (SLOW_DOWN, HALF_BODY, LOST_RESPONSE, (522, "")):
            for method, (call, expected) in calls.items():
                mock.fail(fault, method, times=1)
                assert call() == expected and mock.requests[-2].fault == fault, (fault, method)
        mock.fail(SLOW_DOWN)
        fails(lambda: store.get("other"), "PST_IO", "cannot get s3://bucket/prefix/other: HTTP 503 SlowDown")
        assert mock.count("GET", "other") == 4


def an_interrupted_download_continues_unless_the_object_has_changed():
    before = LARGE * 4
    for after in before, before[::-1]:
        with mocked() as (mock, store):
            def interrupt_first(*_, mock=mock, after=after):
                mock.objects["k"] = after if mock.requests else before
                return None if mock.requests else HALF_BODY

            mock.choose_fault = interrupt_first
            assert store.get("k", 5) == after[5:]
            from_start = [request.headers["range"] == "bytes=5-" for request in mock.requests]
            assert from_start == ([True, False] if after == before else [True, False, True])


def a_server_may_list_in_any_order():
    for order in lambda key: key.replace("/", "\0"), lambda key: key[::-1]:
        with mocked() as (mock, store):
            mock.page_size, mock.order = 2, order
            check_listings(store)


def a_listing_with_invalid_xml_is_repeated():
    with mocked() as (mock, store):
        mock.objects["k"] = b""
        for body in b"", b"<ListBucketResult><Contents>", b"<Error><Code>InternalError</Code></Error>":
            mock.fail(body, times=1)
            assert store.keys() == ["k"]


def a_patient_request_outlasts_a_minute_of_errors():
    with mocked() as (mock, store):
        store.call("patience", 600_000)
        mock.fail(LOST_RESPONSE)
        fails(lambda: store.delete("first"))
        assert mock.count("DELETE", "first") == 4, "a server that has never responded gets no patience"
        mock.fail(SLOW_DOWN, times=50)
        pauses_ms = [int(line) for line in store.call("delete", "k")]
        assert sum(pauses_ms) > 60_000 and max(pauses_ms) <= 10_000
        mock.fail(SLOW_DOWN)
        fails(lambda: store.delete("k"), "503")


def a_silent_or_slow_server_times_out():
    with mocked(timeout_ms=100) as (mock, store):
        mock.objects["k"] = LARGE
        for fault in (SILENCE, TRICKLE):
            mock.fail(fault)
            fails(lambda: store.get("k"), "PST_TIMEOUT")


def a_cancellation_ends_every_wait():
    for fault in (SILENCE, None):
        with mocked(timeout_ms=3600_000) as (mock, store):
            mock.objects["k"] = LARGE
            mock.fail(fault)
            store.call("rates", 1, 1)
            store.send("get", "k", store.file, 0, -1)
            wait_for(lambda: mock.requests, "the request arrives")
            store.process.send_signal(signal.SIGUSR1)
            fails(store.receive, "PST_CLOSED")
            fails(store.keys, "PST_CLOSED")


def transfers_obey_the_rates():
    with mocked() as (_, store):
        store.call("rates", 1_000_000, 1_000_000)
        for call in (lambda: store.put("k", LARGE), lambda: store.get("k")):
            started = time.monotonic()
            call()
            assert time.monotonic() - started > 0.18


def a_lasting_error_gets_advice_and_no_second_request():
    errors = {(404, "NoSuchBucket"): ("PST_IO", "create the bucket"), (404, ""): ("PST_IO", "is an S3 server"),
              (301, "PermanentRedirect"): ("eu-north-1", "penstock.tier.region"), (403, "AccessDenied"): ("PST_DENIED", "s3:GetObject"),
              (400, "TokenRefreshRequired"): ("PST_DENIED", "renew"), (400, "IllegalLocationConstraintException"): ("penstock.tier.region",),
              (403, "RequestTimeTooSkewed"): ("clock",), (507, "Full"): ("PST_NOSPACE",), (400, "a\x7f[2J\nb"): ("a?[2J?b",),
              (400, "\x1b[2J"): ("HTTP 400; ",)}
    with mocked() as (mock, store):
        for fault, parts in errors.items():
            mock.fail(fault)
            for call in (store.put, store.get, store.keys, store.delete):
                fails(lambda call=call: call("k"), *parts)
        assert len(mock.requests) == 4 * len(errors)
    with mocked(key=(KEY_ID, "wrong")) as (_, store):
        fails(store.keys, "PST_DENIED", "SignatureDoesNotMatch")


def a_200_alone_is_no_success():
    with mocked() as (mock, store):
        mock.fail(b"<html>Welcome</html>")
        fails(lambda: store.put("k"), "does not confirm")
        fails(store.keys, "not a complete listing")
        fails(lambda: store.get("k", 1), "requested range")
        fails(lambda: store.get("k", 0, 3), "requested range")
        mock.fail(b"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a</NextContinuationToken></ListBucketResult>")
        fails(store.keys, "repeats a page")


def the_certificate_and_its_name_are_verified():
    for name in ("IP:127.0.0.1", "DNS:other.invalid"):
        files = make_self_signed(TMP + "/" + name[:2], name)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*files)
        mock = S3Mock(tls=context)
        mock.ca_file = files[0]
        with Store(mock.url, mock.environment()) as store:
            if name.startswith("DNS"):
                fails(store.keys, "host name")
                continue
            assert store.keys() == []
        with Store(mock.url, dict(mock.environment(), AWS_CA_BUNDLE="")) as store:
            fails(store.keys, "penstock.tier.ca.file")


def no_error_quotes_the_password_of_a_proxy():
    mock = S3Mock()
    for start in "http://user:hunter#2@", "htp://user:hunter2@":
        with Store(mock.url, dict(mock.environment(), http_proxy=mock.endpoint.replace("http://", start))) as store:
            assert "hunter" not in fails(store.keys, "proxy")
    mock.stop()


isolate()
run(a_bucket_is_a_store_on_one_connection, a_flipped_bit_is_never_stored, a_failed_probe_means_md5, temporary_faults_are_retried_a_few_times,
    a_silent_or_slow_server_times_out, a_cancellation_ends_every_wait, transfers_obey_the_rates,
    a_lasting_error_gets_advice_and_no_second_request, a_200_alone_is_no_success, the_certificate_and_its_name_are_verified,
    no_error_quotes_the_password_of_a_proxy, a_server_may_list_in_any_order, a_listing_with_invalid_xml_is_repeated,
    a_patient_request_outlasts_a_minute_of_errors, an_interrupted_download_continues_unless_the_object_has_changed)
