#include "broker/core/sasl/sasl_plain.h"

#include "common/bug.h"
#include "common/hashmap.h"
#include "common/list.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <sys/random.h>

#define DIGEST_BYTES 32
#define USER_PREFIX  "user_"
#define PART_COUNT   3 /* authorization id, user and password, separated by NULs */

struct sasl_plain {
    struct sasl_mechanism base;
    struct sasl_exchange exchange; /* stateless, so all connections share it */
    uint8_t key[DIGEST_BYTES];
    struct hashmap *digests; /* password digests by user; their fixed length hides the password's */
};

static bool digest_password(const struct sasl_plain *plain, struct str password, uint8_t digest[DIGEST_BYTES])
{
    return HMAC(EVP_sha256(), plain->key, sizeof plain->key, (const uint8_t *)password.at, password.length,
                digest, NULL) != NULL;
}

bool sasl_plain_check(const struct sasl_mechanism *mechanism, struct str user, struct str password)
{
    static const uint8_t dummy_digest[DIGEST_BYTES];
    const struct sasl_plain *plain = CONTAINER_OF(mechanism, const struct sasl_plain, base);
    const uint8_t *expected = hashmap_get(plain->digests, user);
    uint8_t digest[DIGEST_BYTES];

    return digest_password(plain, password, digest) &&
           CRYPTO_memcmp(digest, expected == NULL ? dummy_digest : expected, sizeof digest) == 0;
}

/* Returns the number of parts, or PART_COUNT + 1 if there are too many. */
static unsigned split_token(struct str token, struct str parts[PART_COUNT + 1])
{
    unsigned count = 0;

    while (count < PART_COUNT && str_take_until(&token, '\0', &parts[count]))
        count++;
    parts[count] = token;
    return count + 1;
}

/* The error messages are Kafka's. */
static enum sasl_outcome plain_step(struct sasl_exchange *exchange, struct str token, struct sasl_step *step)
{
    const struct sasl_plain *plain = CONTAINER_OF(exchange, const struct sasl_plain, exchange);
    struct str parts[PART_COUNT + 1];
    unsigned count = split_token(token, parts);

    /* In a malformed token the second part may be the password. */
    step->user = count == PART_COUNT ? parts[1] : str_null();
    if (count != PART_COUNT)
        buf_printf(step->response, "Invalid SASL/PLAIN response: expected %d tokens, got %u", PART_COUNT,
                   count);
    else if (parts[1].length == 0)
        buf_append_text(step->response, "Authentication failed: username not specified");
    else if (parts[2].length == 0)
        buf_append_text(step->response, "Authentication failed: password not specified");
    else if (!sasl_plain_check(&plain->base, parts[1], parts[2]))
        buf_append_text(step->response, "Authentication failed: Invalid username or password");
    else if (parts[0].length > 0 && !str_equal(parts[0], parts[1]))
        buf_append_text(step->response, SASL_OTHER_USER);
    else
        return SASL_DONE;
    return SASL_REFUSED;
}

static void plain_end(struct sasl_exchange *exchange)
{
    (void)exchange;
}

static struct sasl_exchange *plain_begin(struct sasl_mechanism *mechanism)
{
    return &CONTAINER_OF(mechanism, struct sasl_plain, base)->exchange;
}

static void plain_free(struct sasl_mechanism *mechanism)
{
    struct sasl_plain *plain = CONTAINER_OF(mechanism, struct sasl_plain, base);

    hashmap_free_with_values(plain->digests);
    free(plain);
}

static enum pst_status add_plain_user(struct sasl_plain *plain, struct str user, struct str password)
{
    uint8_t *digest = malloc(DIGEST_BYTES);
    enum pst_status status = PST_NOMEM;

    if (digest != NULL && digest_password(plain, password, digest))
        status = hashmap_put(plain->digests, user, digest);
    if (status != PST_OK)
        free(digest);
    return status;
}

enum pst_status sasl_plain_new(const struct jaas_module *accounts, struct sasl_mechanism **ret)
{
    const size_t prefix = sizeof USER_PREFIX - 1;
    struct sasl_plain *plain = calloc(1, sizeof *plain);
    enum pst_status status = PST_OK;

    if (plain == NULL)
        return PST_NOMEM;
    plain->base = (struct sasl_mechanism){"PLAIN", plain_begin, plain_free, .has_passwords = true};
    plain->exchange = (struct sasl_exchange){plain_step, plain_end};
    BUG_ON(getrandom(plain->key, sizeof plain->key, 0) != sizeof plain->key); /* never short (getrandom(2)) */
    plain->digests = hashmap_new();
    if (plain->digests == NULL)
        status = PST_NOMEM;
    for (size_t i = 0; i < accounts->option_count && status == PST_OK; i++) {
        struct str name = accounts->options[i].name;

        if (name.length > prefix && memcmp(name.at, USER_PREFIX, prefix) == 0)
            status = add_plain_user(plain, str_of_bytes(name.at + prefix, name.length - prefix),
                                    accounts->options[i].value);
    }
    if (status == PST_OK)
        *ret = &plain->base;
    else
        plain_free(&plain->base);
    return status;
}
