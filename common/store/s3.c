/* A store in a bucket. It uses only what all S3 servers have: PUT, GET, ListObjectsV2 and a single DELETE. */
#include "common/store/s3.h"

#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/random.h"
#include "common/url.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#define ATTEMPTS         4
#define FIRST_BACKOFF_MS 100
#define LAST_BACKOFF_MS  10000
#define PROBE_PAUSE_MS   600000
#define WRONG_PROBE_KEY  PROBE_KEY "-wrong" /* some servers allow one write per key and second */
#define PROBE_KEY        STORE_UPLOADS_DIR "/checksum-probe"
#define DIGEST_TEXT      32

static const char endpoint_advice[] = "check that the endpoint is an S3 server, and not its web console";

enum crc_support { CRC_UNKNOWN, CRC_CHECKED, CRC_NOT_CHECKED };

struct s3 {
    struct s3_address address;
    struct s3_http *http;
    struct s3_credentials *credentials;
    _Atomic enum crc_support crc_support;
    _Atomic int64_t next_probe_ms;
    atomic_bool has_responded; /* until then, a failure more likely means a wrong endpoint */
    atomic_bool lists_out_of_order;
};

struct s3_request {
    const char *method;
    const char *key; /* NULL: the bucket */
    struct str query;
    const struct store_body *body;
    char md5[DIGEST_TEXT];
    char crc[DIGEST_TEXT];
    struct store_download *download;
    struct s3_page *page;
    /* Of the last attempt. */
    long code;
    char etag[S3_ETAG_BYTES]; /* of the object whose first bytes the download has; empty: it begins again */
    bool may_retry;
};

static void append_range(struct buf *headers, const struct store_download *download)
{
    long long first = download->position + download->received_bytes;

    if (download->length != STORE_TO_END)
        buf_printf(headers, "Range:bytes=%lld-%lld\n", first,
                   (long long)(download->position + download->length - 1));
    else if (first > 0)
        buf_printf(headers, "Range:bytes=%lld-\n", first);
}

static void append_path(struct buf *url, const struct s3_address *address, const char *key)
{
    buf_append_text(url, address->bucket_path);
    if (key != NULL || address->bucket_path[0] == '\0')
        buf_put_u8(url, '/');
    if (key != NULL) {
        url_escape(url, str_of(address->prefix), "/");
        url_escape(url, str_of(key), "/");
    }
}

static bool prepare_exchange(const struct s3_address *address, const struct s3_request *request,
                             const struct s3_keys *keys, struct s3_exchange *exchange)
{
    struct s3_signed_request to_sign = {
        .method = request->method,
        .host = s3_host_of(address->origin),
        .query = request->query,
        .md5 = request->md5,
        .crc = request->crc,
        .region = address->region,
        .time = time(NULL),
    };

    buf_append_text(&exchange->url, address->origin);
    append_path(&exchange->url, address, request->key);
    to_sign.path = buf_view(&exchange->url);
    if (!str_take_prefix(&to_sign.path, address->origin) || !s3_sign(&to_sign, keys, &exchange->headers))
        return false;
    if (request->query.length > 0)
        buf_printf(&exchange->url, "?%.*s", STR_FORMAT(request->query));
    if (request->download != NULL)
        append_range(&exchange->headers, request->download);
    exchange->body = request->body;
    exchange->is_upload = true;
    exchange->download = request->download;
    return true;
}

static bool is_web_page(struct str body)
{
    return body.length > 0 && memmem(body.at, body.length, "<html", strlen("<html")) != NULL;
}

/* Any web server may say 200, so a success must also look like one of S3. */
static enum pst_status read_success(const struct s3_request *request, struct s3_exchange *exchange,
                                    struct store_error *error)
{
    enum pst_status status;

    if (request->body != NULL && (exchange->code != 200 || exchange->etag[0] == '\0'))
        return store_fail(error, PST_IO, endpoint_advice, "the response does not confirm the upload");
    if (request->download != NULL && request->download->received_bytes < request->download->length)
        return store_fail_with(error, PST_OUT_OF_RANGE);
    if (request->page == NULL)
        return PST_OK;
    s3_page_free(request->page);
    status = s3_parse_page(buf_view(&exchange->response), request->page);
    /* Amazon may send invalid XML with a 200. A web page will not change. */
    exchange->may_retry = status == PST_INVALID && !is_web_page(buf_view(&exchange->response));
    if (status == PST_INVALID)
        return store_fail(error, PST_IO, endpoint_advice, "the response is not a complete listing");
    return status == PST_OK ? PST_OK : store_fail_with(error, status);
}

/* The attempt after an interrupted download asks only for the remaining bytes. The object may have been
 * replaced in between, which its ETag shows. The download then begins again. */
static enum pst_status check_resumed_download(struct s3_request *request, struct s3_exchange *exchange,
                                              enum pst_status status, struct store_error *error)
{
    struct store_download *download = request->download;
    bool is_resumed = request->etag[0] != '\0';

    if (exchange->code / 100 != 2 && exchange->code != 416)
        return status;
    if (is_resumed && (exchange->code != 206 || strcmp(request->etag, exchange->etag) != 0)) {
        status =
            store_fail(error, PST_IO, "try again", "the server cannot continue the interrupted download");
        exchange->may_retry = true;
        exchange->etag[0] = '\0';
    }
    if (status != PST_OK && (exchange->etag[0] == '\0' || download->received_bytes == download->length))
        store_download_rewind(download);
    strcpy(request->etag, download->received_bytes > 0 ? exchange->etag : "");
    return status;
}

static enum pst_status try_s3_request(struct s3 *s3, struct s3_request *request, struct store_error *error)
{
    struct s3_exchange exchange;
    struct s3_keys keys;
    enum pst_status status = s3_credentials_get(s3->credentials, &keys, error);

    request->code = 0;
    request->may_retry = true;
    if (status != PST_OK)
        return status;
    s3_exchange_init(&exchange, request->method);
    if (prepare_exchange(&s3->address, request, &keys, &exchange))
        status = s3_http_send(s3->http, &exchange, error);
    else
        status = store_fail_with(error, PST_NOMEM);
    if (status == PST_OK)
        status = exchange.code / 100 == 2 ? read_success(request, &exchange, error)
                                          : s3_explain(&exchange, &keys, error);
    if (request->download != NULL)
        status = check_resumed_download(request, &exchange, status, error);
    request->code = exchange.code;
    if (exchange.code != 0)
        s3->has_responded = true;
    request->may_retry =
        status == PST_DENIED ? s3_credentials_refused(s3->credentials, &keys) : exchange.may_retry;
    s3_exchange_free(&exchange);
    explicit_bzero(&keys, sizeof keys);
    return status;
}

static enum pst_status send_s3_request(struct store *store, struct s3_request *request,
                                       struct store_error *error)
{
    uint64_t jitter = (uint64_t)clock_monotonic_us(&real_clock) | 1;
    struct s3 *s3 = store->state;
    int64_t backoff_ms = FIRST_BACKOFF_MS;
    int64_t spent_ms = 0;

    for (int attempt = 1;; attempt++) {
        int64_t started_ms = store_now_ms();
        enum pst_status status = try_s3_request(s3, request, error);
        int64_t pause_ms = (int64_t)(random_next(&jitter) % (uint64_t)backoff_ms);
        bool is_patient;

        spent_ms += store_now_ms() - started_ms;
        is_patient = spent_ms < store->patience_ms && s3->has_responded && status != PST_DENIED;
        if (status == PST_OK || !request->may_retry || (attempt >= ATTEMPTS && !is_patient))
            return status;
        if (attempt == ATTEMPTS && store->on_delay != NULL)
            store->on_delay(store->context, error);
        if (!store->pause(store, pause_ms))
            return store_fail_with(error, PST_CLOSED);
        spent_ms += pause_ms;
        backoff_ms = min_i64(2 * backoff_ms, LAST_BACKOFF_MS);
        store->retries++;
    }
}

static enum pst_status s3_get(struct store *store, const char *key, struct store_download *download,
                              struct store_error *error)
{
    return send_s3_request(store, &(struct s3_request){.method = "GET", .key = key, .download = download},
                           error);
}

static enum pst_status s3_remove(struct store *store, const char *key, struct store_error *error)
{
    enum pst_status status =
        send_s3_request(store, &(struct s3_request){.method = "DELETE", .key = key}, error);

    return status == PST_NOT_FOUND ? PST_OK : status;
}

/* --- put --- */

static void set_crc(struct s3_request *request, uint32_t crc)
{
    uint32_t big_endian = htonl(crc);

    EVP_EncodeBlock((uint8_t *)request->crc, (const uint8_t *)&big_endian, sizeof big_endian);
}

/* Returns the HTTP status, or 0. */
static long put_probe(struct s3 *s3, bool is_crc_right)
{
    struct store_body body = {.tail = STR_LITERAL("x")};
    struct s3_request request = {
        .method = "PUT", .key = is_crc_right ? PROBE_KEY : WRONG_PROBE_KEY, .body = &body};
    struct store_error ignored;

    set_crc(&request, is_crc_right ? crc32c(0, "x", 1) : crc32c(0, "y", 1));
    try_s3_request(s3, &request, &ignored);
    return request.code;
}

/* MD5 is slow, but some servers ignore a CRC, and some refuse its header. */
static enum crc_support probe_crc_support(struct s3 *s3)
{
    long code = put_probe(s3, true);
    struct store_error ignored;

    if (code != 200)
        return code == 400 || code == 501 ? CRC_NOT_CHECKED : CRC_UNKNOWN;
    code = put_probe(s3, false);
    try_s3_request(s3, &(struct s3_request){.method = "DELETE", .key = PROBE_KEY}, &ignored);
    if (code == 400)
        return CRC_CHECKED;
    try_s3_request(s3, &(struct s3_request){.method = "DELETE", .key = WRONG_PROBE_KEY}, &ignored);
    return code == 200 ? CRC_NOT_CHECKED : CRC_UNKNOWN;
}

static bool checks_crc(struct s3 *s3)
{
    enum crc_support unknown = CRC_UNKNOWN;

    /* The other threads use MD5 during the probe. */
    if (store_now_ms() >= s3->next_probe_ms &&
        atomic_compare_exchange_strong(&s3->crc_support, &unknown, CRC_NOT_CHECKED)) {
        s3->next_probe_ms = store_now_ms() + PROBE_PAUSE_MS;
        s3->crc_support = probe_crc_support(s3);
    }
    return s3->crc_support == CRC_CHECKED;
}

/* Reads the whole body, and compares its CRC if that is known. `md5` may be NULL. */
static enum pst_status digest_body(const struct store *store, const struct store_body *body, EVP_MD_CTX *md5,
                                   uint32_t *ret_crc, struct store_error *error)
{
    enum pst_status status = PST_OK;
    char *piece = malloc(STORE_PIECE_BYTES);

    *ret_crc = 0;
    if (piece == NULL)
        return store_fail_with(error, PST_NOMEM);
    for (int64_t position = 0; position < store_body_bytes(body); position += STORE_PIECE_BYTES) {
        size_t length = (size_t)min_i64(store_body_bytes(body) - position, STORE_PIECE_BYTES);

        status = store->is_cancelled ? store_fail_with(error, PST_CLOSED)
                                     : store_body_read(body, position, piece, length, error);
        if (status != PST_OK)
            break;
        *ret_crc = crc32c(*ret_crc, piece, length);
        if (md5 != NULL)
            EVP_DigestUpdate(md5, piece, length);
    }
    free(piece);
    return status == PST_OK ? store_body_check(body, *ret_crc, error) : status;
}

static enum pst_status put_with_crc(struct store *store, struct s3_request *request,
                                    struct store_error *error)
{
    uint32_t crc = request->body->crc;
    enum pst_status status =
        request->body->has_crc ? PST_OK : digest_body(store, request->body, NULL, &crc, error);

    if (status != PST_OK)
        return status;
    set_crc(request, crc);
    status = send_s3_request(store, request, error);
    /* The cause of a mismatch may be the local file. */
    if (request->code == 400 && digest_body(store, request->body, NULL, &crc, error) != PST_OK)
        return error->status;
    return status;
}

static enum pst_status put_with_md5(struct store *store, struct s3_request *request, EVP_MD_CTX *md5,
                                    struct store_error *error)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned digest_bytes;
    uint32_t crc;
    enum pst_status status = digest_body(store, request->body, md5, &crc, error);

    if (status != PST_OK)
        return status;
    if (EVP_DigestFinal_ex(md5, digest, &digest_bytes) != 1)
        return store_fail_with(error, PST_NOMEM);
    EVP_EncodeBlock((uint8_t *)request->md5, digest, (int)digest_bytes);
    return send_s3_request(store, request, error);
}

static enum pst_status s3_put(struct store *store, const char *key, const struct store_body *body,
                              struct store_error *error)
{
    struct s3_request request = {.method = "PUT", .key = key, .body = body};
    enum pst_status status;
    EVP_MD_CTX *md5;
    EVP_MD *algorithm;

    if (store_body_bytes(body) >= STORE_PIECE_BYTES && checks_crc(store->state))
        return put_with_crc(store, &request, error);
    algorithm = EVP_MD_fetch(NULL, "MD5", "-fips"); /* it only detects accidents here */
    md5 = EVP_MD_CTX_new();
    if (algorithm != NULL && md5 != NULL && EVP_DigestInit_ex(md5, algorithm, NULL) == 1)
        status = put_with_md5(store, &request, md5, error);
    else
        status = store_fail(error, PST_UNSUPPORTED, "enable OpenSSL's default provider",
                            "OpenSSL cannot compute MD5");
    EVP_MD_CTX_free(md5);
    EVP_MD_free(algorithm);
    return status;
}

/* --- list --- */

static void add_parameter(struct buf *query, const char *name, const char *prefix, const char *value)
{
    buf_printf(query, "%s%s=", query->length > 0 ? "&" : "", name);
    url_escape(query, str_of(prefix), "");
    url_escape(query, str_of(value), "");
}

static enum pst_status fetch_page(struct store *store, const struct store_listing *listing, const char *token,
                                  struct s3_page *page, struct store_error *error)
{
    const struct s3 *s3 = store->state;
    struct s3_request request = {.method = "GET", .page = page};
    enum pst_status status;
    struct buf query;

    buf_init(&query, 65536);
    if (token[0] != '\0')
        add_parameter(&query, "continuation-token", "", token);
    if (listing->is_shallow)
        add_parameter(&query, "delimiter", "", "/");
    add_parameter(&query, "list-type", "", "2");
    add_parameter(&query, "prefix", s3->address.prefix, listing->prefix);
    if (token[0] == '\0' && strcmp(listing->after, listing->prefix) >= 0 && listing->after[0] != '\0' &&
        !s3->lists_out_of_order)
        add_parameter(&query, "start-after", s3->address.prefix, listing->after);
    request.query = buf_view(&query);
    status =
        query.status == PST_OK ? send_s3_request(store, &request, error) : store_fail_with(error, PST_NOMEM);
    buf_free(&query);
    return status;
}

static enum pst_status visit_entry(const struct s3 *s3, const struct store_listing *listing,
                                   const struct s3_page_entry *listed, struct store_error *error)
{
    struct store_entry entry = {.key = listed->key,
                                .is_folder = listed->is_folder,
                                .size_bytes = listed->size_bytes,
                                .modified_ms = listed->modified_ms,
                                .is_archived = listed->is_archived};
    struct str name;

    if (!str_take_prefix(&entry.key, s3->address.prefix) || !str_starts_with(entry.key, listing->prefix))
        return store_fail(error, PST_IO, endpoint_advice, "the listing has a key with another prefix");
    name = entry.key;
    if (entry.is_folder && name.length > 0)
        name.length--;
    /* Web consoles create an empty object for each folder. */
    if (!store_is_valid_key(name) || strcmp(entry.key.at, listing->after) <= 0)
        return PST_OK;
    return store_visit(listing, &entry, error);
}

/* Moves the entries and the token of the next page into `all`. */
static enum pst_status append_next_page(struct store *store, const struct store_listing *listing,
                                        struct s3_page *all, struct store_error *error)
{
    struct s3_page page = {0};
    enum pst_status status = fetch_page(store, listing, all->next_token, &page, error);

    if (status == PST_OK && page.next_token[0] != '\0' && strcmp(all->next_token, page.next_token) == 0)
        status = store_fail(error, PST_IO, endpoint_advice, "the server repeats a page of the listing");
    if (status == PST_OK && !ARRAY_RESERVE(all->entries, all->capacity, all->count + page.count))
        status = store_fail_with(error, PST_NOMEM);
    if (status == PST_OK) {
        for (size_t i = 0; i < page.count; i++)
            all->entries[all->count++] = page.entries[i];
        page.count = 0;
        strcpy(all->next_token, page.next_token);
    }
    s3_page_free(&page);
    return status;
}

static void sort_listing(struct s3 *s3, struct s3_page *all)
{
    for (size_t i = 1; i < all->count; i++) {
        const struct s3_page_entry *entry = &all->entries[i];

        if (entry[-1].is_folder == entry->is_folder && strcmp(entry[-1].key.at, entry->key.at) > 0)
            s3->lists_out_of_order = true;
    }
    if (all->count > 1)
        qsort(all->entries, all->count, sizeof all->entries[0], str_compare_elements);
}

static enum pst_status s3_list(struct store *store, const struct store_listing *listing,
                               struct store_error *error)
{
    struct s3_page all = {0};
    enum pst_status status;

    do
        status = append_next_page(store, listing, &all, error);
    while (status == PST_OK && all.next_token[0] != '\0');
    sort_listing(store->state, &all);
    for (size_t i = 0; i < all.count && status == PST_OK; i++)
        if (i == 0 || !str_equal(all.entries[i - 1].key, all.entries[i].key)) /* a folder may span pages */
            status = visit_entry(store->state, listing, &all.entries[i], error);
    s3_page_free(&all);
    return status;
}

/* --- open and close --- */

static enum pst_status s3_check(const char *location, const struct store_settings *settings,
                                struct store_error *error)
{
    struct s3_address address;

    return s3_address_of(location, settings, &address, error);
}

static enum pst_status s3_open(struct store *store, const char *location,
                               const struct store_settings *settings, struct store_error *error)
{
    struct s3 *s3 = calloc(1, sizeof *s3);
    enum pst_status status;

    if (s3 == NULL)
        return store_fail_with(error, PST_NOMEM);
    store->state = s3;
    status = s3_address_of(location, settings, &s3->address, error);
    if (status == PST_OK)
        status = s3_http_new(store, settings, &s3->http, error);
    if (status == PST_OK)
        status = s3_credentials_new(settings, &s3->address, s3->http, &s3->credentials, error);
    return status;
}

static void s3_close(struct store *store)
{
    struct s3 *s3 = store->state;

    s3_credentials_free(s3->credentials);
    s3_http_free(s3->http);
    free(s3);
}

const struct store_driver s3_driver = {
    .scheme = "s3://",
    .check = s3_check,
    .open = s3_open,
    .close = s3_close,
    .put = s3_put,
    .get = s3_get,
    .list = s3_list,
    .remove = s3_remove,
};
