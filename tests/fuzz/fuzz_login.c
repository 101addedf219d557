/* Input from unauthenticated clients: the tokens of every SASL mechanism. Also the settings that hold
 * credentials and keys.
 *
 * Input: one byte that selects the kind. The tokens of one exchange are parts. */
#include "broker/core/sasl/sasl_oauth.h"
#include "broker/core/sasl/sasl_plain.h"
#include "common/auth/scram.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define BYTES_MAX (8u << 20)
#define NOW_MS    INT64_C(1800000000000)

/* An exchange that ends must yield a user name or an error message. */
static void exchange_tokens(struct sasl_mechanism *mechanism, struct wire_reader *reader)
{
    struct sasl_exchange *exchange = mechanism->begin(mechanism);
    enum sasl_outcome outcome = SASL_CONTINUE;
    struct buf reply;
    struct str token;

    buf_init(&reply, BYTES_MAX);
    while (outcome == SASL_CONTINUE && fuzz_next_part(reader, &token)) {
        struct sasl_step step = {.response = &reply, .now_ms = NOW_MS};

        buf_reset(&reply);
        outcome = exchange->step(exchange, token, &step);
        BUG_ON(outcome == SASL_DONE && step.user.length == 0);
    }
    exchange->end(exchange);
    mechanism->free(mechanism);
    buf_free(&reply);
}

static void log_in_by_plain(struct wire_reader *reader)
{
    struct jaas_option option = {STR_LITERAL("user_a"), STR_LITERAL("b")};
    struct jaas_module accounts = {.options = &option, .option_count = 1};
    struct sasl_mechanism *mechanism;

    if (sasl_plain_new(&accounts, &mechanism) == PST_OK)
        exchange_tokens(mechanism, reader);
}

static void log_in_by_token(struct wire_reader *reader)
{
    struct jaas_option option = {STR_LITERAL("unsecuredValidatorRequiredScope"), STR_LITERAL("a b")};
    struct jaas_module options = {.options = &option, .option_count = 1};
    struct sasl_mechanism *mechanism;
    struct oauth_tokens *tokens;
    struct buf reason;

    buf_init(&reason, BYTES_MAX);
    if (oauth_unsecured_new(&options, &tokens, &reason) == PST_OK &&
        sasl_oauth_new(tokens, &mechanism) == PST_OK)
        exchange_tokens(mechanism, reader);
    buf_free(&reason);
}

/* Uses a server that knows every user, and a client that trusts every server. */
static void log_in_by_scram(struct wire_reader *reader)
{
    static const struct scram_keys keys;
    const struct str nonce = STR_LITERAL("n");
    uint8_t salted[SCRAM_KEY_BYTES_MAX] = {0};
    struct scram_server server = {.user = {NULL, 0}};
    struct scram_client client;
    struct buf reply;
    struct str token;

    buf_init(&reply, BYTES_MAX);
    if (fuzz_next_part(reader, &token) && scram_server_begin(&server, SCRAM_SHA_256, token) == PST_OK) {
        BUG_ON(server.user.length == 0);
        BUG_ON(scram_server_challenge(&server, &keys, nonce, 4096, nonce, &reply) != PST_OK);
        if (fuzz_next_part(reader, &token))
            BUG_ON(scram_server_verify(&server, token, &reply) == PST_OK); /* no password has these keys */
    }
    scram_server_end(&server);
    buf_reset(&reply);
    if (scram_client_begin(&client, SCRAM_SHA_256, nonce, nonce, &reply) == PST_OK &&
        fuzz_next_part(reader, &token) && scram_client_receive(&client, token) == PST_OK) {
        BUG_ON(client.iterations < SCRAM_ITERATIONS_MIN);
        BUG_ON(scram_client_prove(&client, salted, &reply) != PST_OK);
    }
    scram_client_end(&client);
    buf_free(&reply);
}

static void read_settings(struct wire_reader *reader)
{
    struct arena *arena = arena_new(BYTES_MAX);
    struct jaas_module module;
    struct jwks *keys;
    struct buf reason;
    struct str text;

    buf_init(&reason, BYTES_MAX);
    if (fuzz_next_part(reader, &text))
        BUG_ON(jaas_parse(text, arena, &module, &reason) == PST_INVALID && reason.length == 0);
    buf_reset(&reason);
    if (fuzz_next_part(reader, &text)) {
        enum pst_status status = jwks_parse(text, &keys, &reason);

        BUG_ON(status == PST_INVALID && reason.length == 0);
        if (status == PST_OK)
            jwks_unref(keys);
    }
    buf_free(&reason);
    arena_free(arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const readers[])(struct wire_reader *) = {log_in_by_plain, log_in_by_token, log_in_by_scram,
                                                            read_settings};
    struct wire_reader reader;

    if (size == 0)
        return 0;
    reader = wire_reader_of(data + 1, size - 1);
    readers[data[0] % 4](&reader);
    return 0;
}
