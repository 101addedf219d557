#include "protocol/link/sasl_internal.h"

#include "common/arena.h"
#include "common/bug.h"
#include "msg/sasl_authenticate.h"
#include "msg/sasl_handshake.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

#define MESSAGE_BYTES_MAX (512u * 1024u) /* the most that a broker accepts before authentication */
#define REASON_BYTES_MAX  1000u
#define TEXT_BYTES        256

static void signin_release(struct aside *aside);
static void message_prepared(struct aside *aside);
static void prepare_message(struct aside *aside);

struct signin *signin_new(struct account *account, struct signin_line *line)
{
    struct signin *signin = calloc(1, sizeof *signin);

    if (signin == NULL)
        return NULL;
    signin->account = account_ref(account);
    signin->line = line;
    signin->holders = 1;
    signin->aside = (struct aside){.thread_name = "pst-signin",
                                   .brief = account->mechanism->brief,
                                   .work = prepare_message,
                                   .done = message_prepared,
                                   .release = signin_release};
    buf_init(&signin->heard, MESSAGE_BYTES_MAX);
    buf_init(&signin->message, MESSAGE_BYTES_MAX);
    buf_init(&signin->token, MESSAGE_BYTES_MAX);
    buf_init(&signin->reason, REASON_BYTES_MAX);
    return signin;
}

static void forget_secret(struct buf *buf)
{
    if (buf->at != NULL)
        OPENSSL_cleanse(buf->at, buf->capacity);
    buf_free(buf);
}

static void drop_signin(struct signin *signin)
{
    if (atomic_fetch_sub(&signin->holders, 1) > 1)
        return;
    scram_client_end(&signin->scram);
    OPENSSL_cleanse(signin->salted, sizeof signin->salted);
    forget_secret(&signin->message);
    forget_secret(&signin->token);
    buf_free(&signin->heard);
    buf_free(&signin->reason);
    account_unref(signin->account);
    free(signin);
}

void signin_forget(struct signin *signin)
{
    if (signin == NULL)
        return;
    signin->line = NULL;
    if (signin->preparing)
        aside_forget(&signin->aside);
    drop_signin(signin);
}

static void signin_end(struct signin *signin, link_err_t code, const char *why)
{
    struct signin_line *line = signin->line;

    signin->line = NULL;
    if (line != NULL)
        line->ended(line, code, why, signin->lifetime_ms);
}

/* ---- requests ---- */

struct signin_message {
    struct exchange exchange;
    struct signin *signin;
};

static enum pst_status encode_handshake(struct exchange *exchange, int16_t version, struct buf *out)
{
    const struct signin *signin = CONTAINER_OF(exchange, struct signin_message, exchange)->signin;
    struct sasl_handshake_request request;

    message_init(&sasl_handshake_request_schema, &request);
    request.mechanism = str_of(signin->account->mechanism->name);
    return message_encode(&sasl_handshake_request_schema, version, &request, out);
}

static enum pst_status encode_authenticate(struct exchange *exchange, int16_t version, struct buf *out)
{
    const struct signin *signin = CONTAINER_OF(exchange, struct signin_message, exchange)->signin;
    struct sasl_authenticate_request request;

    message_init(&sasl_authenticate_request_schema, &request);
    request.auth_bytes = buf_view(&signin->message);
    return message_encode(&sasl_authenticate_request_schema, version, &request, out);
}

static void signin_message_free(struct exchange *exchange)
{
    struct signin_message *message = CONTAINER_OF(exchange, struct signin_message, exchange);

    drop_signin(message->signin);
    free(message);
}

static void on_handshake_response(struct exchange *exchange, const struct answer *answer);
static void answered(struct exchange *exchange, const struct answer *answer);

static void send_message(struct signin *signin)
{
    struct signin_message *message = calloc(1, sizeof *message);

    if (message == NULL) {
        signin_end(signin, LINK_ERR_TRANSPORT, "out of memory");
        return;
    }
    atomic_fetch_add(&signin->holders, 1);
    message->signin = signin;
    if (signin->introduced)
        message->exchange = (struct exchange){.api_key = API_SASL_AUTHENTICATE,
                                              .version_max = 2,
                                              .encode = encode_authenticate,
                                              .done = answered};
    else
        message->exchange =
            (struct exchange){.api_key = API_SASL_HANDSHAKE,
                              .version_min = 1, /* version 0 has the framing of Kafka before 1.0 */
                              .version_max = 1,
                              .encode = encode_handshake,
                              .done = on_handshake_response};
    message->exchange.release = signin_message_free;
    signin->line->send(signin->line, &message->exchange);
}

/* ---- running the mechanism ---- */

/* Ends the authentication after a failure on the client's side. */
static void give_up(struct signin *signin, enum pst_status status)
{
    struct str reason = buf_view(&signin->reason);
    bool final = status == PST_DENIED || status == PST_UNSUPPORTED || status == PST_FULL;
    char text[TEXT_BYTES];

    snprintf(text, sizeof text, "%s: %.*s", signin->account->mechanism->name,
             STR_FORMAT(reason.length > 0 ? reason : str_of(pst_status_text(status))));
    signin_end(signin,
               final                   ? LINK_ERR_AUTHENTICATION
               : status == PST_INVALID ? LINK_ERR_BAD_RESPONSE
                                       : LINK_ERR_TRANSPORT,
               text);
}

/* Lets the mechanism respond to the broker's last message. */
static void speak(struct signin *signin)
{
    struct str heard = signin->introduced ? buf_view(&signin->heard) : str_null();
    enum pst_status status;

    buf_reset(&signin->message);
    status = signin->account->mechanism->respond(signin, heard, &signin->message);
    if (status == PST_AGAIN) {
        atomic_fetch_add(&signin->holders, 1);
        signin->preparing = true;
        status = aside_start(signin->line->asides, &signin->aside);
        if (status == PST_OK)
            return;
        signin->preparing = false;
    }
    if (status != PST_OK)
        give_up(signin, status);
    else if (signin->message.length == 0)
        signin_end(signin, LINK_ERR_NONE, "");
    else
        send_message(signin);
}

void signin_begin(struct signin *signin)
{
    speak(signin);
}

static void prepare_message(struct aside *aside)
{
    struct signin *signin = CONTAINER_OF(aside, struct signin, aside);

    signin->prepared = signin->account->mechanism->prepare(signin);
}

static void message_prepared(struct aside *aside)
{
    struct signin *signin = CONTAINER_OF(aside, struct signin, aside);

    signin->preparing = false;
    if (signin->prepared == PST_OK)
        speak(signin);
    else
        give_up(signin, signin->prepared);
}

static void signin_release(struct aside *aside)
{
    drop_signin(CONTAINER_OF(aside, struct signin, aside));
}

/* ---- responses ---- */

static void explain_mechanisms(const struct signin *signin, const struct sasl_handshake_response *response,
                               char text[TEXT_BYTES])
{
    size_t length = (size_t)snprintf(text, TEXT_BYTES, "the broker does not offer %s: it offers ",
                                     signin->account->mechanism->name);

    for (int32_t i = 0; i < response->mechanisms_count && length < TEXT_BYTES; i++)
        length += (size_t)snprintf(text + length, TEXT_BYTES - length, "%s%.*s", i == 0 ? "" : ", ",
                                   STR_FORMAT(response->mechanisms[i]));
}

static void on_handshake_response(struct exchange *exchange, const struct answer *answer)
{
    struct signin *signin = CONTAINER_OF(exchange, struct signin_message, exchange)->signin;
    struct wire_reader reader = answer->reader;
    struct sasl_handshake_response response;
    char text[TEXT_BYTES];
    struct arena *arena;

    if (answer->code != LINK_ERR_NONE || signin->line == NULL)
        return; /* the connection has closed, and its owner knows */
    arena = arena_new(MESSAGE_BYTES_MAX);
    if (arena == NULL || message_decode(&sasl_handshake_response_schema, answer->version, &reader, arena,
                                        &response) != PST_OK) {
        signin_end(signin, LINK_ERR_BAD_RESPONSE, "its SaslHandshake response cannot be decoded");
    } else if (response.error_code == KAFKA_UNSUPPORTED_SASL_MECHANISM) {
        explain_mechanisms(signin, &response, text);
        signin_end(signin, LINK_ERR_AUTHENTICATION, text);
    } else if (response.error_code == KAFKA_ILLEGAL_SASL_STATE) {
        signin_end(signin, LINK_ERR_AUTHENTICATION, SIGNIN_NOT_WANTED);
    } else if (response.error_code != 0) {
        signin_end(signin, LINK_ERR_AUTHENTICATION, kafka_error_text(response.error_code));
    } else {
        signin->introduced = true;
        send_message(signin);
    }
    arena_free(arena);
}

static void explain_refusal(const struct signin *signin, struct str words, char text[TEXT_BYTES])
{
    const struct account *account = signin->account;

    snprintf(text, TEXT_BYTES, "the broker refuses %s%.60s: %s: %.*s",
             account->user == NULL ? "the token" : "user ", account->user == NULL ? "" : account->user,
             account->mechanism->advice, STR_FORMAT(words));
}

static void answered(struct exchange *exchange, const struct answer *answer)
{
    struct signin *signin = CONTAINER_OF(exchange, struct signin_message, exchange)->signin;
    struct wire_reader reader = answer->reader;
    struct sasl_authenticate_response response;
    char text[TEXT_BYTES];
    struct arena *arena;

    if (answer->code != LINK_ERR_NONE || signin->line == NULL)
        return;
    arena = arena_new(MESSAGE_BYTES_MAX);
    if (arena == NULL || message_decode(&sasl_authenticate_response_schema, answer->version, &reader, arena,
                                        &response) != PST_OK) {
        signin_end(signin, LINK_ERR_BAD_RESPONSE, "its SaslAuthenticate response cannot be decoded");
    } else if (response.error_code != 0) {
        explain_refusal(signin,
                        response.error_message.length > 0 ? response.error_message
                                                          : str_of(kafka_error_text(response.error_code)),
                        text);
        signin_end(signin, LINK_ERR_AUTHENTICATION, text);
    } else {
        signin->lifetime_ms = response.session_lifetime_ms;
        buf_reset(&signin->heard);
        buf_append(&signin->heard, response.auth_bytes.at, response.auth_bytes.length);
        if (signin->heard.status == PST_OK)
            speak(signin);
        else
            give_up(signin, signin->heard.status);
    }
    arena_free(arena);
}
