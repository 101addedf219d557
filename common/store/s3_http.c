/* A request runs on its caller's thread. It uses libcurl's multi interface, so that it can also wait for a
 * cancellation. It measures its speed itself, because libcurl would count the waits for the rate limit. */
#include "common/http/http_client.h"
#include "common/minmax.h"
#include "common/store/libcurl.h"
#include "common/store/s3.h"

#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define DEFAULT_TIMEOUT_MS 30000
#define LEAST_BYTES_PER_MS 1
#define REQUEST_TEXT_MAX   (128 * 1024)
#define RESPONSE_MAX       (8 * 1024 * 1024)

static const char network_advice[] =
    "check the store's endpoint, that its server runs, and the network and proxy between";

struct kept_connection {
    struct kept_connection *next;
    CURLM *multi; /* owns the socket */
    CURL *easy;
};

struct s3_http {
    struct store *store;
    struct kept_connection *idle; /* under the store's lock */
    int64_t timeout_ms;
    char ca_file[]; /* empty: the system's */
};

struct transfer {
    const struct s3_http *http;
    CURL *easy;
    struct s3_exchange *exchange;
    struct store_error *error;
    enum pst_status status; /* of the callbacks */
    int64_t sent_bytes;
    int64_t wanted_start; /* of the request's range */
    int64_t range_start;  /* of the response */
    int64_t deadline_ms;  /* is extended whenever enough bytes have moved */
    int64_t recent_bytes; /* since then */
    struct buf piece;     /* received, and not yet in the download's file */
    char problem[CURL_ERROR_SIZE];
};

enum pst_status s3_http_new(struct store *store, const struct store_settings *settings, struct s3_http **ret,
                            struct store_error *error)
{
    const char *ca_file = s3_setting(settings->ca_file, "AWS_CA_BUNDLE");
    struct s3_http *http;

    if (!shared_libraries_are_loadable())
        return store_fail(error, PST_UNSUPPORTED,
                          "use the programs of a package or an image, or a file:// store",
                          "this program is linked statically, so it cannot reach S3");
    if (libcurl_load() != NULL)
        return store_fail(error, PST_UNSUPPORTED, "install the package libcurl4 or libcurl",
                          "S3 needs libcurl, which cannot be loaded: %s", libcurl_load());
    if (ca_file != NULL && access(ca_file, R_OK) != 0)
        return store_fail(error, PST_INVALID, "check its path and permissions",
                          "cannot read the store's CA file %s", ca_file);
    http = calloc(1, sizeof *http + str_of(ca_file).length + 1);
    if (http == NULL)
        return store_fail_with(error, PST_NOMEM);
    http->store = store;
    http->timeout_ms = settings->timeout_ms > 0 ? settings->timeout_ms : DEFAULT_TIMEOUT_MS;
    if (ca_file != NULL)
        strcpy(http->ca_file, ca_file);
    *ret = http;
    return PST_OK;
}

static void free_connection(struct kept_connection *connection)
{
    libcurl.easy_cleanup(connection->easy);
    libcurl.multi_cleanup(connection->multi);
    free(connection);
}

void s3_http_free(struct s3_http *http)
{
    while (http != NULL && http->idle != NULL) {
        struct kept_connection *connection = http->idle;

        http->idle = connection->next;
        free_connection(connection);
    }
    free(http);
}

static struct kept_connection *new_connection(void)
{
    struct kept_connection *connection = calloc(1, sizeof *connection);

    if (connection == NULL)
        return NULL;
    connection->multi = libcurl.multi_init();
    connection->easy = libcurl.easy_init();
    if (connection->multi != NULL && connection->easy != NULL)
        return connection;
    free_connection(connection);
    return NULL;
}

static struct kept_connection *take_connection(struct s3_http *http)
{
    struct kept_connection *connection;

    pthread_mutex_lock(&http->store->lock);
    connection = http->idle;
    if (connection != NULL)
        http->idle = connection->next;
    pthread_mutex_unlock(&http->store->lock);
    return connection != NULL ? connection : new_connection();
}

static void keep_connection(struct s3_http *http, struct kept_connection *connection)
{
    libcurl.multi_remove_handle(connection->multi, connection->easy);
    libcurl.easy_reset(connection->easy);
    pthread_mutex_lock(&http->store->lock);
    connection->next = http->idle;
    http->idle = connection;
    pthread_mutex_unlock(&http->store->lock);
}

void s3_exchange_init(struct s3_exchange *exchange, const char *method)
{
    *exchange = (struct s3_exchange){.method = method};
    buf_init(&exchange->url, REQUEST_TEXT_MAX);
    buf_init(&exchange->headers, REQUEST_TEXT_MAX);
    buf_init(&exchange->response, RESPONSE_MAX);
}

void s3_exchange_free(struct s3_exchange *exchange)
{
    buf_free(&exchange->url);
    buf_free(&exchange->headers);
    buf_free(&exchange->response);
}

/* --- libcurl's callbacks --- */

/* The time since `entered_ms` went to the local disk and the rate limit, and is not the server's fault. */
static void extend_transfer_deadline(struct transfer *transfer, size_t bytes, int64_t entered_ms)
{
    int64_t now_ms = store_now_ms();

    transfer->deadline_ms += now_ms - entered_ms;
    transfer->recent_bytes += (int64_t)bytes;
    if (transfer->recent_bytes >= transfer->http->timeout_ms * LEAST_BYTES_PER_MS) {
        transfer->recent_bytes = 0;
        transfer->deadline_ms = now_ms + transfer->http->timeout_ms;
    }
}

static size_t on_read(char *to, size_t size, size_t count, void *context)
{
    struct transfer *transfer = context;
    const struct store_body *body = transfer->exchange->body;
    struct store *store = transfer->http->store;
    size_t length =
        min_size(size * count, store_piece_bytes(&store->up, store_body_bytes(body) - transfer->sent_bytes));
    int64_t entered_ms = store_now_ms();

    transfer->status = store_body_read(body, transfer->sent_bytes, to, length, transfer->error);
    if (transfer->status == PST_OK && transfer->exchange->is_upload)
        transfer->status = store_pace(store, &store->up, length, transfer->error);
    transfer->sent_bytes += (int64_t)length;
    extend_transfer_deadline(transfer, length, entered_ms);
    return transfer->status == PST_OK ? length : CURL_READFUNC_ABORT;
}

/* libcurl starts again if the server has closed a kept connection. */
static int on_seek(void *context, curl_off_t position, int origin)
{
    struct transfer *transfer = context;

    transfer->sent_bytes = 0;
    return origin == SEEK_SET && position == 0 ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
}

/* Returns the value if the line is that header, or else NULL. */
static const char *value_of(const char *line, const char *name)
{
    size_t length = strlen(name);

    return strncasecmp(line, name, length) == 0 ? line + length + strspn(line + length, " \t") : NULL;
}

static size_t on_header(char *bytes, size_t size, size_t count, void *context)
{
    struct transfer *transfer = context;
    struct s3_exchange *exchange = transfer->exchange;
    const char *value;
    char line[128] = "";

    memcpy(line, bytes, min_size(size * count, sizeof line - 1));
    line[strcspn(line, "\r\n")] = '\0';
    if (line[0] == '\0')
        libcurl.easy_getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &exchange->code);
    else if ((value = value_of(line, "etag:")) != NULL)
        snprintf(exchange->etag, sizeof exchange->etag, "%s", value);
    /* Cloudflare R2 keeps no versions, but names one in its response to an upload. */
    else if ((value = value_of(line, "x-amz-version-id:")) != NULL && exchange->download != NULL &&
             strcmp(value, "null") != 0)
        transfer->http->store->has_versions = true;
    else if ((value = value_of(line, "content-range:")) != NULL)
        transfer->range_start = strtoll(value + strcspn(value, " "), NULL, 10);
    else if ((value = value_of(line, "x-amz-bucket-region:")) != NULL)
        snprintf(exchange->bucket_region, sizeof exchange->bucket_region, "%.*s", S3_REGION_MAX, value);
    return size * count;
}

static enum pst_status write_gathered_piece(struct transfer *transfer)
{
    enum pst_status status = store_download_append(transfer->http->store, transfer->exchange->download,
                                                   buf_view(&transfer->piece), transfer->error);

    buf_reset(&transfer->piece);
    return status;
}

/* libcurl passes at most 16 KiB at a time. Large aligned writes cost the kernel much less. */
static enum pst_status gather_piece(struct transfer *transfer, struct str bytes)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && bytes.length > 0) {
        size_t room = STORE_PIECE_BYTES - transfer->piece.length;
        size_t length = min_size(bytes.length, room);

        if (buf_reserve(&transfer->piece, room) == NULL)
            return store_fail_with(transfer->error, PST_NOMEM);
        buf_append(&transfer->piece, bytes.at, length);
        bytes = str_of_bytes(bytes.at + length, bytes.length - length);
        if (length == room)
            status = write_gathered_piece(transfer);
    }
    return status;
}

static enum pst_status receive_object(struct transfer *transfer, struct str bytes)
{
    struct store_download *download = transfer->exchange->download;
    struct store *store = transfer->http->store;
    bool is_too_long =
        download->length != STORE_TO_END &&
        (int64_t)bytes.length > download->length - download->received_bytes - (int64_t)transfer->piece.length;
    enum pst_status status;

    if (transfer->range_start != transfer->wanted_start || is_too_long)
        return store_fail(transfer->error, PST_IO,
                          "check that the endpoint is an S3 server, and that no proxy drops the Range header",
                          "the server sent other bytes than the requested range");
    status = download->is_unmetered ? PST_OK : store_pace(store, &store->down, bytes.length, transfer->error);
    if (status != PST_OK)
        return status;
    if (download->buf == NULL && download->fd >= 0)
        return gather_piece(transfer, bytes);
    return store_download_append(store, download, bytes, transfer->error);
}

static enum pst_status receive_text(struct transfer *transfer, struct str bytes)
{
    struct buf *response = &transfer->exchange->response;

    buf_append_str(response, bytes);
    if (response->status == PST_OK)
        return PST_OK;
    return store_fail(transfer->error, PST_IO, network_advice, "the response does not fit into memory");
}

static size_t on_write(char *at, size_t size, size_t count, void *context)
{
    struct transfer *transfer = context;
    struct str bytes = {at, size * count};
    bool is_object = transfer->exchange->download != NULL && transfer->exchange->code / 100 == 2;
    int64_t entered_ms = store_now_ms();

    transfer->status = is_object ? receive_object(transfer, bytes) : receive_text(transfer, bytes);
    extend_transfer_deadline(transfer, bytes.length, entered_ms);
    return transfer->status == PST_OK ? bytes.length : 0;
}

/* --- one request --- */

/* Overwrites the lines. Returns NULL if memory runs out. */
static struct curl_slist *list_headers(struct buf *lines)
{
    struct curl_slist *list;
    char *rest;

    buf_put_u8(lines, 0);
    if (lines->status != PST_OK)
        return NULL;
    list = libcurl.slist_append(NULL, HTTP_USER_AGENT);
    for (const char *line = strtok_r((char *)lines->at, "\n", &rest); line != NULL && list != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        if (libcurl.slist_append(list, line) == NULL) {
            libcurl.slist_free_all(list);
            return NULL;
        }
    }
    return list;
}

static void set_body_options(CURL *easy, struct transfer *transfer)
{
    libcurl.easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    libcurl.easy_setopt(easy, CURLOPT_INFILESIZE_LARGE,
                        (curl_off_t)store_body_bytes(transfer->exchange->body));
    libcurl.easy_setopt(easy, CURLOPT_READFUNCTION, on_read);
    libcurl.easy_setopt(easy, CURLOPT_READDATA, transfer);
    libcurl.easy_setopt(easy, CURLOPT_SEEKFUNCTION, on_seek);
    libcurl.easy_setopt(easy, CURLOPT_SEEKDATA, transfer);
    libcurl.easy_setopt(easy, CURLOPT_EXPECT_100_TIMEOUT_MS,
                        (long)min_i64(1000, transfer->http->timeout_ms / 2));
}

/* By default libcurl follows no redirect, and verifies the server's certificate and name. */
static void set_common_options(CURL *easy, struct transfer *transfer)
{
    libcurl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    libcurl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    libcurl.easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    libcurl.easy_setopt(easy, CURLOPT_BUFFERSIZE, (long)STORE_PIECE_BYTES);
    libcurl.easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, (long)STORE_PIECE_BYTES);
    libcurl.easy_setopt(easy, CURLOPT_ERRORBUFFER, transfer->problem);
    libcurl.easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    libcurl.easy_setopt(easy, CURLOPT_HEADERDATA, transfer);
    libcurl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_write);
    libcurl.easy_setopt(easy, CURLOPT_WRITEDATA, transfer);
#if LIBCURL_VERSION_NUM >= 0x075700
    libcurl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* a cancellation does not wait for a name lookup */
#endif
}

/* Only the options that libcurl copies can fail. */
static bool set_curl_options(struct transfer *transfer, struct curl_slist *headers)
{
    const struct s3_exchange *exchange = transfer->exchange;
    CURL *easy = transfer->easy;

    set_common_options(easy, transfer);
    if (exchange->body != NULL)
        set_body_options(easy, transfer);
    libcurl.easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    if (transfer->http->ca_file[0] != '\0') {
        libcurl.easy_setopt(easy, CURLOPT_CAPATH, NULL);
        if (libcurl.easy_setopt(easy, CURLOPT_CAINFO, transfer->http->ca_file) != CURLE_OK)
            return false;
    }
    if (exchange->avoids_proxy && libcurl.easy_setopt(easy, CURLOPT_PROXY, "") != CURLE_OK)
        return false;
    return libcurl.easy_setopt(easy, CURLOPT_CUSTOMREQUEST, exchange->method) == CURLE_OK &&
           libcurl.easy_setopt(easy, CURLOPT_URL, exchange->url.at) == CURLE_OK;
}

static CURLcode run_transfer(CURLM *multi, struct transfer *transfer)
{
    const struct store *store = transfer->http->store;
    struct curl_waitfd cancel = {.fd = store->cancel_fd, .events = CURL_WAIT_POLLIN};
    int count;

    transfer->deadline_ms = store_now_ms() + transfer->http->timeout_ms;
    while (libcurl.multi_perform(multi, &count) == CURLM_OK) {
        const CURLMsg *end = libcurl.multi_info_read(multi, &count);
        int64_t left_ms = transfer->deadline_ms - store_now_ms();

        if (end != NULL)
            return end->data.result;
        if (left_ms <= 0 || store->is_cancelled)
            return CURLE_OPERATION_TIMEDOUT;
        if (libcurl.multi_wait(multi, &cancel, 1, (int)left_ms, NULL) != CURLM_OK)
            break;
    }
    return CURLE_OUT_OF_MEMORY;
}

static enum pst_status explain_result(struct transfer *transfer, CURLcode result)
{
    const char *problem = transfer->problem[0] != '\0' ? transfer->problem : libcurl.easy_strerror(result);
    struct store_error *error = transfer->error;

    if (result == CURLE_OK || transfer->status != PST_OK)
        return transfer->status;
    if (result == CURLE_COULDNT_RESOLVE_PROXY || strstr(problem, "Unsupported proxy") != NULL ||
        strchr(problem, '@') != NULL) /* libcurl quotes such a URL with its password */
        problem = "the proxy's URL is not valid, or its host is unknown";
    if (transfer->http->store->is_cancelled)
        return store_fail_with(error, PST_CLOSED);
    if (result == CURLE_OUT_OF_MEMORY)
        return store_fail_with(error, PST_NOMEM);
    if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE)
        return store_fail(error, PST_IO,
                          "check the endpoint's host name, and install ca-certificates or name the server's "
                          "CA in penstock.tier.ca.file or AWS_CA_BUNDLE",
                          "%s", problem);
    transfer->exchange->may_retry = true;
    if (result == CURLE_OPERATION_TIMEDOUT)
        return store_fail(error, PST_TIMEOUT, network_advice, "the server was silent or too slow for %lld ms",
                          (long long)transfer->http->timeout_ms);
    return store_fail(error, PST_IO, network_advice, "%s", problem);
}

enum pst_status s3_http_send(struct s3_http *http, struct s3_exchange *exchange, struct store_error *error)
{
    struct transfer transfer = {.http = http, .exchange = exchange, .error = error};
    struct kept_connection *connection = take_connection(http);
    CURLcode result = CURLE_OUT_OF_MEMORY;
    struct curl_slist *headers;

    if (connection == NULL)
        return store_fail_with(error, PST_NOMEM);
    /* Only a large body is worth a round trip that asks whether the server wants it. */
    if (exchange->body != NULL && store_body_bytes(exchange->body) < STORE_PIECE_BYTES)
        buf_append_text(&exchange->headers, "Expect:\n");
    headers = list_headers(&exchange->headers);
    buf_put_u8(&exchange->url, 0);
    transfer.easy = connection->easy;
    if (exchange->download != NULL)
        transfer.wanted_start = exchange->download->position + exchange->download->received_bytes;
    buf_init(&transfer.piece, STORE_PIECE_BYTES);
    if (headers != NULL && exchange->url.status == PST_OK && set_curl_options(&transfer, headers) &&
        libcurl.multi_add_handle(connection->multi, connection->easy) == CURLM_OK)
        result = run_transfer(connection->multi, &transfer);
    keep_connection(http, connection);
    libcurl.slist_free_all(headers);
    if (result == CURLE_OK && transfer.piece.length > 0)
        transfer.status = write_gathered_piece(&transfer);
    buf_free(&transfer.piece);
    return explain_result(&transfer, result);
}
