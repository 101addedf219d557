/* SCRAM proves that the client knows the password without sending it, and verifies the broker in the same
 * way. */
#include "protocol/link/sasl_internal.h"

#include <openssl/crypto.h>

/* Returns false if no hash is cached for this salt. */
static bool find_cached_hash(struct sasl_client *sasl)
{
    struct sasl_credentials *credentials = sasl->credentials;

    pthread_mutex_lock(&credentials->lock);
    if (credentials->iterations == sasl->scram.iterations &&
        str_equal(buf_view(&credentials->salt), sasl->scram.salt)) {
        memcpy(sasl->salted, credentials->salted, sizeof sasl->salted);
        sasl->hashed = true;
    }
    pthread_mutex_unlock(&credentials->lock);
    return sasl->hashed;
}

static void cache_hash(const struct sasl_client *sasl)
{
    struct sasl_credentials *credentials = sasl->credentials;

    pthread_mutex_lock(&credentials->lock);
    buf_reset(&credentials->salt);
    buf_append_str(&credentials->salt, sasl->scram.salt);
    credentials->iterations = credentials->salt.status == PST_OK ? sasl->scram.iterations : 0;
    memcpy(credentials->salted, sasl->salted, sizeof credentials->salted);
    pthread_mutex_unlock(&credentials->lock);
}

/* Connections that start at the same time hash the password only once. */
static enum pst_status hash_password(struct sasl_client *sasl)
{
    struct sasl_credentials *credentials = sasl->credentials;

    pthread_mutex_lock(&credentials->slow);
    if (!find_cached_hash(sasl)) {
        sasl->hashed = scram_salt_password(sasl->scram.mechanism, str_of(sasl->password), sasl->scram.salt,
                                           sasl->scram.iterations, sasl->salted);
        if (sasl->hashed && credentials->tokens == NULL) /* otherwise the password can change */
            cache_hash(sasl);
    }
    pthread_mutex_unlock(&credentials->slow);
    return sasl->hashed ? PST_OK : PST_NOMEM;
}

static enum pst_status begin_scram(struct sasl_client *sasl, struct buf *out)
{
    enum scram_mechanism mechanism = SCRAM_SHA_256;
    enum pst_status status;

    (void)scram_mechanism_find(str_of(sasl->credentials->mechanism->name), &mechanism);
    status = scram_client_begin(&sasl->scram, mechanism, str_of(sasl->user), str_null(), out);
    if (status == PST_FULL)
        buf_append_text(&sasl->reason, "the user name is too long");
    return status;
}

static enum pst_status prove_password(struct sasl_client *sasl, struct str challenge, struct buf *out)
{
    enum pst_status status = PST_OK;

    if (sasl->scram.iterations == 0)
        status = scram_client_receive(&sasl->scram, challenge);
    if (status == PST_UNSUPPORTED)
        buf_printf(&sasl->reason, "the broker requests an iteration count outside %d to %d",
                   SCRAM_ITERATIONS_MIN, SCRAM_CLIENT_ITERATIONS_MAX);
    if (status != PST_OK)
        return status;
    return sasl->hashed || find_cached_hash(sasl) ? scram_client_prove(&sasl->scram, sasl->salted, out)
                                                  : PST_AGAIN;
}

static enum pst_status scram_client_step(struct sasl_client *sasl, struct str challenge, struct buf *out)
{
    enum pst_status status;

    switch (sasl->step) {
    case 0:
        status = begin_scram(sasl, out);
        break;
    case 1:
        status = prove_password(sasl, challenge, out);
        break;
    case 2:
        status = scram_client_verify(&sasl->scram, challenge);
        if (status == PST_DENIED)
            buf_append_text(
                &sasl->reason,
                "the broker's signature is wrong: it does not know the password, so it may be an impostor");
        break;
    default:
        status = PST_INVALID;
    }
    if (status == PST_OK)
        sasl->step++;
    return status;
}

static void end_scram_client(struct sasl_client *sasl)
{
    scram_client_end(&sasl->scram);
    OPENSSL_cleanse(sasl->salted, sizeof sasl->salted);
}

const struct sasl_client_mechanism sasl_client_scram_256 = {.name = "SCRAM-SHA-256",
                                                            .respond = scram_client_step,
                                                            .prepare = hash_password,
                                                            .end = end_scram_client,
                                                            .advice = "check user name and password"};
const struct sasl_client_mechanism sasl_client_scram_512 = {.name = "SCRAM-SHA-512",
                                                            .respond = scram_client_step,
                                                            .prepare = hash_password,
                                                            .end = end_scram_client,
                                                            .advice = "check user name and password"};
