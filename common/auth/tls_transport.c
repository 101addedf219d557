/* The transport of one TLS connection. */
#include "common/auth/tls.h"

#include "common/auth/tls_internal.h"
#include "common/auth/tls_name.h"
#include "common/minmax.h"
#include "common/os/peer_address.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define OVERHEAD_BYTES    512u /* of the records of one batch, usually */
#define ERROR_TEXT_MAX    1000u
#define LATE_MESSAGES_MAX 32u /* without application data between them */
#define PEER_NAME_MAX     65536u
#define LEFT_OVER_MAX     (256u * 1024) /* the most bytes to discard before closing a socket */
#define HOST_NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

struct tls_stream {
    struct tls_context *context;
    struct tls_context *rechecked; /* the last successor that has accepted the peer, or NULL */
    SSL *ssl;
    struct tls_side side;
    char *host;              /* clients only */
    char *name;              /* the peer's subject; NULL if it presented no certificate */
    char *error_text;        /* why the connection failed, if errno does not explain it */
    unsigned late_messages;  /* key updates and session tickets since the peer's last application data */
    int error;               /* the errno of a failure, which is permanent */
    bool established;        /* the handshake is done */
    bool ended;              /* the peer has closed its side, or see owes_impossible_key_update */
    bool drained;            /* all bytes read from the socket are consumed, except a partial record */
    bool is_between_records; /* drained, and without a partial record */
    struct tls_socket socket;
};

/* ---- failures ---- */

/* Keeps only the first error, which is the cause of the later ones. Frees `text`. */
static void keep_error_text(struct tls_stream *stream, struct buf *text)
{
    if (stream->error_text == NULL)
        stream->error_text = str_dup(buf_view(text));
    buf_free(text);
}

static void keep_openssl_error(struct tls_stream *stream)
{
    struct buf text;

    buf_init(&text, ERROR_TEXT_MAX);
    tls_explain_error(&stream->side, &text);
    keep_error_text(stream, &text);
}

int tls_on_verify(int ok, X509_STORE_CTX *store)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_stream *stream = SSL_get_app_data(ssl);
    struct buf text;

    ok = tls_allow_missing_ca_crl(ok, store);
    if (ok || stream == NULL)
        return ok;
    buf_init(&text, ERROR_TEXT_MAX);
    tls_explain_refusal(&stream->side, store, &text);
    keep_error_text(stream, &text);
    return 0;
}

int tls_on_certificate_wanted(SSL *ssl, X509 **certificate, EVP_PKEY **key)
{
    struct tls_stream *stream = SSL_get_app_data(ssl);

    (void)certificate;
    (void)key;
    if (stream != NULL)
        stream->side.certificate_wanted = true;
    return 0;
}

void tls_on_message(int sent, int version, int type, const void *bytes, size_t length, SSL *ssl, void *arg)
{
    struct tls_stream *stream = SSL_get_app_data(ssl);

    (void)version;
    (void)arg;
    if (sent || stream == NULL || type != SSL3_RT_HANDSHAKE)
        return;
    if (stream->established)
        stream->late_messages++;
    else if (!stream->side.server && length > 0 && *(const uint8_t *)bytes == SSL3_MT_CERTIFICATE_REQUEST)
        stream->context->was_asked_for_certificate = true;
}

static void stream_fail(struct tls_stream *stream, int error)
{
    stream->error = error;
    errno = error;
}

/* Sends an alert to a plaintext client, as Java servers do and OpenSSL does not. Clients recognise these
 * bytes and report that the port uses TLS. */
static void send_alert_to_plaintext_peer(const struct tls_stream *stream)
{
    static const uint8_t unexpected_message[] = {0x15, 3, 3, 0, 2, 2, 10};

    send(stream->socket.fd, unexpected_message, sizeof unexpected_message, MSG_NOSIGNAL);
}

/* Handles a failed OpenSSL call. Returns 0 if the peer has closed its side, or -1 with errno set as by a
 * system call. */
static int after_failure(struct tls_stream *stream, int result, enum transport_wait *ret_wait)
{
    int error = errno;
    int kind = SSL_get_error(stream->ssl, result);

    *ret_wait = kind == SSL_ERROR_WANT_WRITE ? TRANSPORT_WAITS_TO_SEND : TRANSPORT_WAITS_TO_RECEIVE;
    if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE) {
        errno = EAGAIN;
        return -1;
    }
    if (kind == SSL_ERROR_ZERO_RETURN) {
        stream->ended = true;
        return 0;
    }
    if (kind == SSL_ERROR_SSL) {
        if (!stream->established && stream->side.server && tls_error_is_not_tls())
            send_alert_to_plaintext_peer(stream);
        keep_openssl_error(stream);
        error = EPROTO;
    }
    stream_fail(stream, error == 0 ? ECONNRESET : error);
    return -1;
}

static const char *tls_error_text(const struct transport *transport)
{
    const struct tls_stream *stream = transport->state;

    return stream == NULL ? NULL : stream->error_text;
}

/* ---- handshake ---- */

static bool note_peer_name(struct tls_stream *stream)
{
    const X509 *certificate = SSL_get0_peer_certificate(stream->ssl);
    struct buf name;

    if (certificate == NULL)
        return true;
    buf_init(&name, PEER_NAME_MAX);
    tls_name_append(X509_get_subject_name(certificate), &name);
    if (name.status == PST_OK)
        stream->name = str_dup(buf_view(&name));
    buf_free(&name);
    return stream->name != NULL;
}

static void note_silent_peer(struct tls_stream *stream)
{
    struct buf text;

    buf_init(&text, ERROR_TEXT_MAX);
    buf_append_text(&text, stream->side.server ? "the client has closed the connection during the handshake"
                                               : "the broker has closed the connection during the handshake: "
                                                 "is this port encrypted (security.protocol)?");
    keep_error_text(stream, &text);
}

static int tls_handshake(struct transport *transport, enum transport_wait *ret_wait, struct buf *reason)
{
    struct tls_stream *stream = transport->state;
    int result;

    if (stream == NULL) {
        errno = ENOMEM;
        buf_append_text(reason, "out of memory");
        return -1;
    }
    ERR_clear_error();
    errno = 0;
    result = stream->error == 0 ? SSL_do_handshake(stream->ssl) : -1;
    if (result == 1) {
        stream->established = note_peer_name(stream);
        if (stream->established)
            return 0;
        stream_fail(stream, ENOMEM);
    } else if (stream->error == 0) {
        bool ended = after_failure(stream, result, ret_wait) == 0;

        if (ended || errno == ECONNRESET || errno == EPIPE) {
            note_silent_peer(stream);
            stream_fail(stream, ECONNRESET);
        }
    }
    if (errno != EAGAIN) {
        int error = errno;

        buf_append_text(reason, transport_error_text(transport));
        errno = error;
    }
    return -1;
}

static const char *tls_peer_name(const struct transport *transport)
{
    const struct tls_stream *stream = transport->state;

    return stream == NULL ? NULL : stream->name;
}

bool tls_peer_is_withdrawn(const struct transport *transport, struct tls_context *current)
{
    struct tls_stream *stream = transport->state;

    if (current == stream->context || current == stream->rechecked)
        return false;
    if (!tls_chain_still_holds(current, SSL_get0_verified_chain(stream->ssl)))
        return true;
    tls_context_unref(stream->rechecked);
    stream->rechecked = tls_context_ref(current);
    return false;
}

/* ---- kernel TLS ---- */

static bool kernel_encrypts(const struct tls_stream *stream)
{
    (void)stream; /* an OpenSSL without kTLS ignores the argument */
    return BIO_get_ktls_send(SSL_get_wbio(stream->ssl));
}

/* The peer has asked this side to change its key, but the kernel would go on encrypting with the old one. So
 * the input ends at that request: the earlier requests get their responses, and the peer sends the later ones
 * again on a new connection. */
static bool owes_impossible_key_update(const struct tls_stream *stream)
{
    return SSL_get_key_update_type(stream->ssl) != SSL_KEY_UPDATE_NONE && kernel_encrypts(stream);
}

/* Returns the socket itself, for sending. SSL_write would first announce a key that the kernel lacks. */
static struct transport kernel_transport(const struct tls_stream *stream)
{
    return transport_plain(stream->socket.fd);
}

/* ---- receiving ---- */

static bool is_stream_usable(const struct tls_stream *stream)
{
    if (stream != NULL && stream->error == 0)
        return true;
    errno = stream == NULL ? ENOMEM : stream->error;
    return false;
}

static bool has_unread_bytes(const struct tls_stream *stream)
{
    return stream->socket.ahead_bytes > 0 || SSL_pending(stream->ssl) > 0;
}

/* Reads records while there is room, because one system call usually fetches several. */
static ssize_t decrypt_records(struct tls_stream *stream, uint8_t *to, size_t room)
{
    enum transport_wait wait;
    size_t done = 0;

    stream->drained = stream->is_between_records = false;
    ERR_clear_error();
    while (done < room && !stream->ended) {
        size_t got;
        int result;

        errno = 0;
        tls_socket_lend(&stream->socket, to + done, room - done);
        result = SSL_read_ex(stream->ssl, to + done, room - done, &got);
        if (result == 1) {
            stream->late_messages = 0;
            done += got;
            stream->drained = stream->is_between_records = !has_unread_bytes(stream);
            if (stream->drained)
                break;
        } else if (owes_impossible_key_update(stream)) {
            stream->ended = true;
        } else if (after_failure(stream, result, &wait) < 0) {
            if (stream->late_messages > LATE_MESSAGES_MAX)
                stream_fail(stream, EPROTO);
            if (errno == EAGAIN && wait == TRANSPORT_WAITS_TO_RECEIVE && stream->socket.ahead_bytes > 0)
                continue; /* OpenSSL returns after each key update or session ticket */
            stream->drained = errno == EAGAIN;
            return done > 0 ? (ssize_t)done : -1;
        }
    }
    return (ssize_t)done;
}

static ssize_t tls_receive(struct transport *transport, void *to, size_t room)
{
    struct tls_stream *stream = transport->state;
    ssize_t done;

    if (!is_stream_usable(stream))
        return -1;
    done = decrypt_records(stream, to, room);
    if (!tls_socket_end_loan(&stream->socket) && stream->error == 0 && !stream->ended)
        stream_fail(stream, EPROTO);
    return done;
}

static size_t tls_buffered(const struct transport *transport)
{
    const struct tls_stream *stream = transport->state;
    int ready;

    if (stream == NULL || stream->error != 0 || stream->ended)
        return 1; /* the next receive reports the error or the end */
    if (stream->drained || !has_unread_bytes(stream))
        return 0;
    ready = SSL_pending(stream->ssl);
    return ready > 0 ? (size_t)ready : 1;
}

static bool tls_holds_input(const struct transport *transport)
{
    const struct tls_stream *stream = transport->state;

    return stream == NULL || !stream->is_between_records;
}

/* ---- sending ---- */

struct send_cursor {
    const struct iovec *at;
    int count;
    size_t used; /* bytes consumed of the first part */
};

static void parts_skip(struct send_cursor *parts, size_t length)
{
    parts->used += length;
    while (parts->count > 0 && parts->used == parts->at->iov_len) {
        parts->at++;
        parts->count--;
        parts->used = 0;
    }
}

/* Returns the content of the next records, at most `room` bytes. Long parts are used without copying; short
 * ones are gathered first, because each record costs both sides as much as about a kilobyte of data. */
static size_t next_records(struct send_cursor *parts, size_t room, uint8_t gathered[TLS_RECORD_BYTES],
                           const uint8_t **ret)
{
    size_t length = min_size(parts->at->iov_len - parts->used, room);
    size_t have = 0;

    if (length < room)
        length -= length % TLS_RECORD_BYTES;
    if (length > 0) {
        *ret = (const uint8_t *)parts->at->iov_base + parts->used;
        parts_skip(parts, length);
        return length;
    }
    for (room = min_size(room, TLS_RECORD_BYTES); have < room; have += length) {
        length = min_size(parts->at->iov_len - parts->used, room - have);
        memcpy(gathered + have, (const uint8_t *)parts->at->iov_base + parts->used, length);
        parts_skip(parts, length);
    }
    *ret = gathered;
    return have;
}

/* After the peer has closed the connection, the socket may still hold an alert with the reason. */
static void look_for_alert(struct tls_stream *stream)
{
    uint8_t discarded[4096];
    size_t got;

    ERR_clear_error();
    for (size_t seen = 0; seen < LEFT_OVER_MAX; seen += got) {
        bool has_read = SSL_read_ex(stream->ssl, discarded, sizeof discarded, &got) == 1;

        if (!has_read && (ERR_peek_last_error() != 0 || stream->socket.ahead_bytes == 0))
            break;
        if (!has_read) /* a session ticket may precede the alert */
            got = sizeof discarded;
    }
    if (ERR_peek_last_error() != 0)
        keep_openssl_error(stream);
}

/* Passes the next `length` bytes of the parts to OpenSSL. This and the next function fail with errno. */
static bool encrypt_records(struct tls_stream *stream, struct send_cursor *parts, size_t length)
{
    uint8_t gathered[TLS_RECORD_BYTES];
    enum transport_wait ignored;
    int result = 1;

    if (buf_reserve(&stream->socket.unsent, length + OVERHEAD_BYTES) == NULL) {
        stream_fail(stream, ENOMEM);
        return false;
    }
    ERR_clear_error();
    errno = 0;
    stream->socket.collects = true;
    while (length > 0 && result == 1) {
        const uint8_t *from;
        size_t step = next_records(parts, length, gathered, &from);
        size_t written;

        result = SSL_write_ex(stream->ssl, from, step, &written);
        length -= step;
    }
    stream->socket.collects = false;
    if (result != 1 && after_failure(stream, result, &ignored) == 0)
        stream_fail(stream, EPIPE);
    return result == 1;
}

static bool flush_records(struct tls_stream *stream, bool more)
{
    if (tls_socket_flush(&stream->socket, more))
        return true;
    if (errno != EAGAIN && errno != EINTR)
        stream_fail(stream, errno);
    return false;
}

/* While encrypted bytes wait for room in the socket, their last byte does not count as sent. So the caller
 * waits for the socket, and passes that byte again. */
static ssize_t tls_send(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    struct tls_stream *stream = transport->state;
    struct send_cursor left = {.at = parts, .count = count};
    size_t total = 0;
    size_t done = 0;

    if (!is_stream_usable(stream))
        return -1;
    if (kernel_encrypts(stream)) {
        struct transport kernel = kernel_transport(stream);

        return transport_send(&kernel, parts, count, false); /* `more` would leave a TLS record open */
    }
    for (int i = 0; i < count; i++)
        total += parts[i].iov_len;
    parts_skip(&left, 0);
    while (done < total) {
        bool is_retry = stream->socket.unsent.length > 0;
        size_t length = is_retry ? 1 : min_size(total - done, TLS_BATCH_BYTES);

        if (is_retry)
            parts_skip(&left, length);
        else if (!encrypt_records(stream, &left, length))
            break;
        if (!flush_records(stream, more || done + length < total)) {
            done += stream->error == 0 ? length - 1 : 0;
            break;
        }
        done += length;
    }
    if (stream->error == EPIPE || stream->error == ECONNRESET) {
        look_for_alert(stream);
        errno = stream->error;
    }
    return done > 0 || total == 0 ? (ssize_t)done : -1;
}

static ssize_t tls_send_file(struct transport *transport, int file, off_t position, size_t length)
{
    struct tls_stream *stream = transport->state;
    struct transport kernel;

    if (!is_stream_usable(stream))
        return -1;
    if (!kernel_encrypts(stream)) {
        errno = ENOSYS;
        return -1;
    }
    kernel = kernel_transport(stream);
    return kernel.kind->send_file(&kernel, file, position, length);
}

static bool tls_reads_files(const struct transport *transport)
{
    return transport->state != NULL && !kernel_encrypts(transport->state);
}

/* ---- lifecycle ---- */

/* Closing a socket with unread bytes resets the connection, and the peer may then lose the alert. */
static void drain_before_close(int fd)
{
    uint8_t bytes[4096];
    ssize_t got;

    shutdown(fd, SHUT_WR);
    for (size_t seen = 0; seen < LEFT_OVER_MAX; seen += (size_t)got) {
        got = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT);
        if (got <= 0)
            break;
    }
}

static void stream_free(struct tls_stream *stream)
{
    SSL_free(stream->ssl);
    buf_free(&stream->socket.unsent);
    tls_context_unref(stream->context);
    tls_context_unref(stream->rechecked);
    free(stream->name);
    free(stream->error_text);
    free(stream->host);
    free(stream);
}

static void tls_close(struct transport *transport)
{
    struct tls_stream *stream = transport->state;

    if (stream != NULL) {
        ERR_clear_error();
        if (stream->error == 0 && stream->established)
            SSL_shutdown(stream->ssl);
        if (stream->error != 0 || owes_impossible_key_update(stream))
            drain_before_close(transport->fd);
        ERR_clear_error();
        stream_free(stream);
    }
    close(transport->fd);
}

static const struct transport_kind encrypted = {
    .handshake = tls_handshake,
    .peer_name = tls_peer_name,
    .error_text = tls_error_text,
    .receive = tls_receive,
    .send = tls_send,
    .send_file = tls_send_file,
    .reads_files = tls_reads_files,
    .buffered = tls_buffered,
    .holds_input = tls_holds_input,
    .close = tls_close,
};

/* Requires the certificate to be valid for `host`. Sends SNI only for a name that consists of
 * HOST_NAME_LETTERS, because Java servers close the connection otherwise, and never for an IP address. */
static bool expect_host(struct tls_stream *stream, const char *host)
{
    X509_VERIFY_PARAM *wanted = SSL_get0_param(stream->ssl);
    size_t length = strcspn(host, "%"); /* fe80::1%eth0 */

    stream->host = str_dup(str_of_bytes(host, length));
    if (stream->host == NULL)
        return false;
    stream->side.host = stream->host;
    if (peer_host_is_address(str_of(stream->host)))
        return stream->context->any_host || X509_VERIFY_PARAM_set1_ip_asc(wanted, stream->host) == 1;
    if (length > 1 && stream->host[length - 1] == '.')
        stream->host[length - 1] = 0;
    if (strspn(stream->host, HOST_NAME_LETTERS) == strlen(stream->host))
        SSL_set_tlsext_host_name(stream->ssl, stream->host);
    X509_VERIFY_PARAM_set_hostflags(wanted, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return stream->context->any_host || X509_VERIFY_PARAM_set1_host(wanted, stream->host, 0) == 1;
}

static struct tls_stream *stream_new(struct tls_context *context, int fd, const char *host)
{
    struct tls_stream *stream = calloc(1, sizeof *stream);

    if (stream == NULL) {
        tls_context_unref(context);
        return NULL;
    }
    stream->context = context;
    stream->side.server = context->server;
    stream->ssl = SSL_new(context->ssl);
    stream->socket.fd = fd;
    if (stream->ssl == NULL || !tls_socket_attach(&stream->socket, context->socket, stream->ssl)) {
        stream_free(stream);
        return NULL;
    }
    SSL_set_app_data(stream->ssl, stream);
    if (context->server) {
        SSL_set_accept_state(stream->ssl);
    } else {
        SSL_set_connect_state(stream->ssl);
        if (host != NULL && !expect_host(stream, host)) {
            stream_free(stream);
            return NULL;
        }
    }
    return stream;
}

struct transport transport_tls(struct tls_context *context, int fd, const char *host)
{
    return (struct transport){.kind = &encrypted, .fd = fd, .state = stream_new(context, fd, host)};
}
