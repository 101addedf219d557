#include "broker/core/request/env.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/http/metrics_tls.h"
#include "common/codec/compress.h"
#include "common/json/json_escape.h"
#include "common/os/clock.h"
#include "common/os/monotonic_cond.h"
#include "common/text/prometheus.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_struct.h>
#include <event2/event.h>
#include <event2/http_struct.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <zlib.h>

#define GZIP_FROM_BYTES  1024u
#define UNSENT_BYTES_MAX (256u << 10) /* a stream's handler blocks above this */
#define DETAIL_BYTES_MAX 4096u
#define SMALL_BYTES      (64u << 10) /* a larger response needs a slot */

static struct http_exchange *exchange_of(struct http_call *call)
{
    return CONTAINER_OF(call, struct http_exchange, call);
}

static int64_t response_delay_left_us(const struct http_exchange *exchange)
{
    return exchange->respond_us == 0 ? 0 : exchange->respond_us - clock_monotonic_us(&real_clock);
}

/* ---- on the server's thread ---- */

void http_response_slot_free(struct http_slot *slot)
{
    if (slot == NULL)
        return;
    http_slot_release(slot);
    free(slot);
}

static void free_sent(const void *data, size_t length, void *slot)
{
    (void)length;
    free((void *)(uintptr_t)data);
    http_response_slot_free(slot);
}

/* Hands the bytes and their slot, which may be NULL, to libevent. It frees them once they are sent or the
 * client has disconnected. */
static void give_away(struct buf *bytes, struct http_slot *slot, struct evbuffer *to)
{
    if (bytes->length == 0 || evbuffer_add_reference(to, bytes->at, bytes->length, free_sent, slot) != 0) {
        buf_free(bytes);
        http_response_slot_free(slot);
        return;
    }
    buf_init(bytes, bytes->length_max);
}

static const struct {
    int code;
    const char *reason;
} reasons[] = {
    {200, "OK"},
    {201, "Created"},
    {202, "Accepted"},
    {204, "No Content"},
    {304, "Not Modified"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {409, "Conflict"},
    {410, "Gone"},
    {413, "Content Too Large"},
    {415, "Unsupported Media Type"},
    {421, "Misdirected Request"},
    {422, "Unprocessable Content"},
    {429, "Too Many Requests"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
};

const char *http_status_title(int status)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (reasons[i].code == status)
            return reasons[i].reason;
    }
    return "Error";
}

static const struct common_header {
    const char *name;
    const char *value;
    bool is_for_pages; /* it matters only if a browser shows or embeds the response */
} common_headers[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri "
     "'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types "
     "'none'",
     true},
    {"X-Content-Type-Options", "nosniff", false},
    {"Referrer-Policy", "no-referrer", true},
    {"Cross-Origin-Resource-Policy", "same-origin", true},
    {"X-Frame-Options", "DENY", true},
    {"Cache-Control", "no-store", false},
};

/* The headers for pages would be most of a response about jobs. A browser never shows or embeds such a
 * response: http_guard refuses a POST from another origin, and the console's own pages may submit no form. */
static bool may_be_shown_as_page(const struct http_exchange *exchange)
{
    const struct http_route *route = exchange->call.route;

    return exchange->status != 200 || route->executor != HTTP_ON_QUEUE || route->method != HTTP_POST;
}

/* libevent would format the date for each response. */
static const char *current_date(struct http_server *server)
{
    time_t seconds = time(NULL);
    struct tm parts;

    if (seconds != server->date_seconds) {
        evutil_date_rfc1123(server->date, sizeof server->date, gmtime_r(&seconds, &parts));
        server->date_seconds = seconds;
    }
    return server->date;
}

static void put_response_headers(const struct http_exchange *exchange)
{
    struct evkeyvalq *headers = evhttp_request_get_output_headers(exchange->request);
    bool is_page = may_be_shown_as_page(exchange);

    for (size_t i = 0; i < sizeof common_headers / sizeof common_headers[0]; i++) {
        if (is_page || !common_headers[i].is_for_pages)
            evhttp_add_header(headers, common_headers[i].name, common_headers[i].value);
    }
    for (unsigned i = 0; i < exchange->header_count; i++) {
        evhttp_remove_header(headers, exchange->headers[i].name); /* overrides the default header */
        evhttp_add_header(headers, exchange->headers[i].name, exchange->headers[i].value);
    }
    evhttp_add_header(headers, "Date", current_date(exchange->server));
}

static const char *method_name(enum http_method method)
{
    switch (method) {
    case HTTP_GET:
        return "GET";
    case HTTP_POST:
        return "POST";
    case HTTP_PATCH:
        return "PATCH";
    case HTTP_DELETE:
        return "DELETE";
    case HTTP_PUT:
        return "PUT";
    }
    return "";
}

/* libevent would send the body of a response to HEAD, and no Content-Length. */
static void put_body(struct http_exchange *exchange)
{
    char length[24];

    if (!exchange->head_only) {
        give_away(&exchange->call.response_body, exchange->response_slot,
                  evhttp_request_get_output_buffer(exchange->request));
        exchange->response_slot = NULL;
    } else if (exchange->status != 304) {
        snprintf(length, sizeof length, "%zu", exchange->call.response_body.length);
        evhttp_add_header(evhttp_request_get_output_headers(exchange->request), "Content-Length", length);
    }
}

/* libevent would first ask the kernel whether the socket has room, which it nearly always has. If it has
 * none, the write waits as usual. */
static void write_in_this_turn(struct bufferevent *socket)
{
    if (event_pending(&socket->ev_write, EV_WRITE, NULL))
        event_active(&socket->ev_write, EV_WRITE, 0);
}

static void respond(struct http_exchange *exchange)
{
    const struct http_route *route = exchange->call.route;

    http_times_note(&exchange->server->times, route == NULL ? "" : route->path,
                    route == NULL ? "" : method_name(route->method), exchange->status,
                    clock_monotonic_us(&real_clock) - exchange->begun_us);
    if (exchange->request != NULL) {
        struct evhttp_connection *connection = evhttp_request_get_connection(exchange->request);

        evhttp_connection_set_closecb(connection, NULL, NULL);
        if (exchange->streaming) {
            evhttp_send_reply_end(exchange->request);
        } else {
            put_response_headers(exchange);
            put_body(exchange);
            evhttp_send_reply(exchange->request, exchange->status, http_status_title(exchange->status), NULL);
            if (exchange->server->certificates == NULL)
                write_in_this_turn(evhttp_connection_get_bufferevent(connection));
        }
    }
    http_exchange_free(exchange);
}

static void on_response_delay(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    respond(arg);
}

static void respond_now(struct mail *mail)
{
    struct http_exchange *exchange = CONTAINER_OF(mail, struct http_exchange, end_mail);
    int64_t left_us = response_delay_left_us(exchange);
    const struct timeval delay = {.tv_sec = left_us / 1000000, .tv_usec = left_us % 1000000};

    http_exchange_handled(exchange);
    if (left_us > 0)
        exchange->delay_event = evtimer_new(exchange->server->base, on_response_delay, exchange);
    if (exchange->delay_event == NULL || evtimer_add(exchange->delay_event, &delay) != 0) {
        respond(exchange);
        return;
    }
    list_push_back(&exchange->server->delayed, &exchange->delayed_link);
}

static void begin_now(struct mail *mail)
{
    struct http_exchange *exchange = CONTAINER_OF(mail, struct http_exchange, begin_mail);

    if (exchange->request == NULL)
        return;
    put_response_headers(exchange);
    /* HTTP/1.0 has no chunks: only the end of the connection can end the stream */
    if (exchange->request->major == 1 && exchange->request->minor == 0) {
        while (evhttp_remove_header(evhttp_request_get_input_headers(exchange->request), "Connection") == 0)
            ;
    }
    evhttp_send_reply_start(exchange->request, exchange->status, http_status_title(exchange->status));
}

struct http_part {
    struct mail mail;
    struct http_exchange *exchange;
    struct buf bytes;
};

/* Called when all parts written so far have been sent. */
static void on_part_sent(struct evhttp_connection *connection, void *arg)
{
    struct http_exchange *exchange = arg;

    (void)connection;
    pthread_mutex_lock(&exchange->server->lock);
    exchange->unsent_bytes = 0;
    pthread_cond_broadcast(&exchange->server->moved);
    pthread_mutex_unlock(&exchange->server->lock);
}

static void send_part_now(struct mail *mail)
{
    struct http_part *part = CONTAINER_OF(mail, struct http_part, mail);
    struct http_exchange *exchange = part->exchange;
    struct evbuffer *bytes = exchange->request == NULL ? NULL : evbuffer_new();

    if (bytes != NULL) {
        give_away(&part->bytes, NULL, bytes);
        evhttp_send_reply_chunk_with_cb(exchange->request, bytes, on_part_sent, exchange);
        evbuffer_free(bytes);
    }
    buf_free(&part->bytes);
    free(part);
}

/* ---- on the handler's thread ---- */

void http_write_metrics(struct http_call *call)
{
    const struct http_server *server = exchange_of(call)->server;

    http_times_write(&server->times, &call->response_body);
    metric_single(&call->response_body, "penstock_http_searches", "gauge",
                  "Record searches that are running or queued.",
                  server->pools[HTTP_ON_SEARCHER].requests + server->pools[HTTP_ON_FOLLOWER].requests);
    metric_single(&call->response_body, "penstock_http_waiting_receives", "gauge",
                  "Receives of HTTP workers that wait for a job.", server->watched_clients);
    metrics_write_tls(call->admin->api->certificates, server->certificates, &call->response_body);
}

void http_header(struct http_call *call, const char *name, const char *value)
{
    struct http_exchange *exchange = exchange_of(call);
    char *name_copy = arena_str_dup(call->arena, str_of(name));
    char *value_copy = arena_str_dup(call->arena, str_of(value));

    if (name_copy == NULL || value_copy == NULL || exchange->header_count == HTTP_HEADERS_MAX)
        return;
    exchange->headers[exchange->header_count].name = name_copy;
    exchange->headers[exchange->header_count++].value = value_copy;
}

static void end_call(struct http_exchange *exchange)
{
    http_quota_end(&exchange->call);
    exchange->end_mail.deliver = respond_now;
    http_server_post(exchange->server, &exchange->end_mail);
}

/* For a few jobs, gzip would cost more than the rest of the request. */
static bool is_worth_gzip(const struct http_exchange *exchange, size_t length)
{
    size_t length_min = http_runs_in_steps(exchange->call.route->executor) ? SMALL_BYTES : GZIP_FROM_BYTES;

    return exchange->takes_gzip && length >= length_min && length <= UINT32_MAX;
}

/* Gzips the response body. Returns false, and leaves it unchanged, if that fails. */
static bool gzip_response(struct http_call *call)
{
    z_stream stream = {0};
    struct buf packed;
    bool is_packed;
    uint8_t *to;

    if (deflateInit2(&stream, 1, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK)
        return false;
    buf_init(&packed, call->response_body.length);
    to = buf_reserve(&packed, call->response_body.length);
    stream.next_in = call->response_body.at;
    stream.avail_in = (uInt)call->response_body.length;
    stream.next_out = to;
    stream.avail_out = (uInt)call->response_body.length;
    is_packed = to != NULL && deflate(&stream, Z_FINISH) == Z_STREAM_END;
    if (is_packed) {
        packed.length = stream.total_out;
        buf_free(&call->response_body);
        call->response_body = packed;
    } else {
        buf_free(&packed);
    }
    deflateEnd(&stream);
    return is_packed;
}

bool http_hold_bytes(struct http_call *call, size_t bytes)
{
    struct http_exchange *exchange = exchange_of(call);
    size_t bytes_max = exchange->server->held_bytes_max;
    struct http_slot *slot = exchange->response_slot;

    if (bytes <= SMALL_BYTES) {
        http_response_slot_free(slot);
        exchange->response_slot = NULL;
        return true;
    }
    if (slot != NULL)
        return http_slot_resize(slot, bytes, bytes_max);
    slot = malloc(sizeof *slot);
    if (slot == NULL || !http_slot_take_bytes(call, "responses", bytes, bytes_max, slot)) {
        free(slot);
        return false;
    }
    exchange->response_slot = slot;
    return true;
}

void http_respond(struct http_call *call, int status, const char *content_type)
{
    struct http_exchange *exchange = exchange_of(call);
    size_t length = call->response_body.length;
    bool is_gzipped;

    if (call->response_body.status != PST_OK) {
        enum pst_status reason = call->response_body.status;

        buf_reset(&call->response_body);
        http_problem(call, 500, NULL, NULL, "cannot build the response: %s", pst_status_text(reason));
        return;
    }
    is_gzipped = is_worth_gzip(exchange, length) && gzip_response(call);
    if (!http_hold_bytes(call, call->response_body.length)) {
        http_header(call, "Retry-After", "10");
        http_problem(call, 503, NULL, NULL,
                     "too many large responses are waiting for slow clients; try again later");
        return;
    }
    exchange->status = status;
    exchange->body_bytes = length;
    http_header(call, "Content-Type", content_type);
    if (is_gzipped)
        http_header(call, "Content-Encoding", "gzip");
    end_call(exchange);
}

void http_respond_gzipped(struct http_call *call, int status, const char *content_type)
{
    struct http_exchange *exchange = exchange_of(call);
    struct buf packed = call->response_body;

    if (exchange->takes_gzip) {
        exchange->status = status;
        http_header(call, "Content-Type", content_type);
        http_header(call, "Content-Encoding", "gzip");
        end_call(exchange);
        return;
    }
    buf_init(&call->response_body, packed.length_max);
    if (decompress_append(COMPRESS_GZIP, buf_view(&packed), &call->response_body) != PST_OK)
        buf_reset(&call->response_body);
    buf_free(&packed);
    http_respond(call, status, content_type);
}

static void end_with_registry_error(struct http_call *call, int status, const char *message)
{
    buf_printf(&call->response_body, "{\"error_code\":%d,\"message\":", status);
    json_append_text(&call->response_body, str_of(message));
    buf_append_text(&call->response_body, "}");
    exchange_of(call)->status = status;
    http_header(call, "Content-Type", HTTP_REGISTRY_JSON);
    end_call(exchange_of(call));
}

void http_problem(struct http_call *call, int status, const char *code, const char *field, const char *format,
                  ...)
{
    char detail[DETAIL_BYTES_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    buf_reset_to(&call->response_body, SMALL_BYTES);
    if (exchange_of(call)->is_for_registry) {
        end_with_registry_error(call, status, detail);
        return;
    }
    buf_printf(&call->response_body, "{\"title\":\"%s\",\"status\":%d,\"detail\":", http_status_title(status),
               status);
    json_append_text(&call->response_body, str_of(detail));
    if (code != NULL)
        buf_printf(&call->response_body, ",\"code\":\"%s\"", code);
    if (field != NULL) {
        buf_append_text(&call->response_body, ",\"field\":");
        json_append_text(&call->response_body, str_of(field));
    }
    buf_append_text(&call->response_body, "}\n");
    exchange_of(call)->status = status;
    http_header(call, "Content-Type", "application/problem+json");
    end_call(exchange_of(call));
}

void http_delay_response(struct http_call *call, int64_t delay_ms)
{
    exchange_of(call)->respond_us = clock_monotonic_us(&real_clock) + delay_ms * 1000;
}

void http_stream_begin(struct http_call *call, const char *content_type)
{
    struct http_exchange *exchange = exchange_of(call);

    (void)http_stream_wait(call, response_delay_left_us(exchange));
    exchange->status = 200;
    exchange->streaming = true;
    http_header(call, "Content-Type", content_type);
    http_header(call, "X-Accel-Buffering", "no"); /* tells a proxy not to buffer the stream */
    exchange->begin_mail.deliver = begin_now;
    http_server_post(exchange->server, &exchange->begin_mail);
}

enum pst_status http_stream_send_within(struct http_call *call, int64_t wait_us)
{
    struct http_exchange *exchange = exchange_of(call);
    struct http_server *server = exchange->server;
    int64_t until_us = clock_monotonic_us(&real_clock) + wait_us;
    size_t length = call->response_body.length;
    enum pst_status status = PST_OK;
    struct http_part *part = NULL;

    if (exchange->head_only)
        return PST_CLOSED;
    if (length > 0) {
        part = malloc(sizeof *part);
        if (part == NULL)
            return PST_CLOSED;
        *part = (struct http_part){
            .mail.deliver = send_part_now, .exchange = exchange, .bytes = call->response_body};
        buf_init(&call->response_body, call->response_body.length_max);
    }
    pthread_mutex_lock(&server->lock);
    exchange->unsent_bytes += length;
    if (part != NULL)
        http_server_post(server, &part->mail);
    while (status == PST_OK && exchange->unsent_bytes > UNSENT_BYTES_MAX && !exchange->gone &&
           !server->shut) {
        if (clock_monotonic_us(&real_clock) < until_us)
            monotonic_cond_wait(&server->moved, &server->lock, until_us);
        else
            status = PST_TIMEOUT;
    }
    if (exchange->gone || server->shut)
        status = PST_CLOSED;
    pthread_mutex_unlock(&server->lock);
    return status;
}

bool http_stream_send(struct http_call *call)
{
    return http_stream_send_within(call, HTTP_RESPONSE_SECONDS * INT64_C(1000000)) == PST_OK;
}

bool http_stream_wait(struct http_call *call, int64_t wait_us)
{
    struct http_exchange *exchange = exchange_of(call);
    struct http_server *server = exchange->server;
    int64_t until_us = clock_monotonic_us(&real_clock) + wait_us;
    bool goes_on;

    pthread_mutex_lock(&server->lock);
    while (!exchange->gone && !server->shut && clock_monotonic_us(&real_clock) < until_us)
        monotonic_cond_wait(&server->moved, &server->lock, until_us);
    goes_on = !exchange->gone && !server->shut;
    pthread_mutex_unlock(&server->lock);
    return goes_on;
}

void http_stream_end(struct http_call *call)
{
    (void)http_stream_send(call);
    end_call(exchange_of(call));
}
