/* SCRAM proves that the client knows the password without sending it, and verifies the broker in the same
 * way. */
#include "protocol/link/sasl_internal.h"

/* Returns false if no hash is cached for this salt. */
static bool recall_hash(struct signin *signin)
{
    struct account *account = signin->account;

    pthread_mutex_lock(&account->lock);
    if (account->iterations == signin->scram.iterations &&
        str_equal(buf_view(&account->salt), signin->scram.salt)) {
        memcpy(signin->salted, account->salted, sizeof signin->salted);
        signin->hashed = true;
    }
    pthread_mutex_unlock(&account->lock);
    return signin->hashed;
}

static void remember_hash(const struct signin *signin)
{
    struct account *account = signin->account;

    pthread_mutex_lock(&account->lock);
    buf_reset(&account->salt);
    buf_append_str(&account->salt, signin->scram.salt);
    account->iterations = account->salt.status == PST_OK ? signin->scram.iterations : 0;
    memcpy(account->salted, signin->salted, sizeof account->salted);
    pthread_mutex_unlock(&account->lock);
}

/* Connections that start at the same time hash the password only once. */
static enum pst_status hash_password(struct signin *signin)
{
    struct account *account = signin->account;

    pthread_mutex_lock(&account->slow);
    if (!recall_hash(signin)) {
        signin->hashed = scram_salt_password(signin->scram.mechanism, str_of(account->password),
                                             signin->scram.salt, signin->scram.iterations, signin->salted);
        if (signin->hashed)
            remember_hash(signin);
    }
    pthread_mutex_unlock(&account->slow);
    return signin->hashed ? PST_OK : PST_NOMEM;
}

static enum pst_status begin_scram(struct signin *signin, struct buf *out)
{
    enum scram_mechanism mechanism = SCRAM_SHA_256;
    enum pst_status status;

    (void)scram_mechanism_find(str_of(signin->account->mechanism->name), &mechanism);
    status = scram_client_begin(&signin->scram, mechanism, str_of(signin->account->user), str_null(), out);
    if (status == PST_FULL)
        buf_append_text(&signin->reason, "the user name is too long");
    return status;
}

static enum pst_status prove_password(struct signin *signin, struct str challenge, struct buf *out)
{
    enum pst_status status = PST_OK;

    if (signin->scram.iterations == 0)
        status = scram_client_receive(&signin->scram, challenge);
    if (status == PST_UNSUPPORTED)
        buf_printf(&signin->reason, "the broker requests an iteration count outside %d to %d",
                   SCRAM_ITERATIONS_MIN, SCRAM_CLIENT_ITERATIONS_MAX);
    if (status != PST_OK)
        return status;
    return signin->hashed || recall_hash(signin) ? scram_client_prove(&signin->scram, signin->salted, out)
                                                 : PST_AGAIN;
}

static enum pst_status answer_by_scram(struct signin *signin, struct str heard, struct buf *out)
{
    enum pst_status status;

    switch (signin->step) {
    case 0:
        status = begin_scram(signin, out);
        break;
    case 1:
        status = prove_password(signin, heard, out);
        break;
    case 2:
        status = scram_client_verify(&signin->scram, heard);
        if (status == PST_DENIED)
            buf_append_text(
                &signin->reason,
                "the broker's signature is wrong: it does not know the password, so it may be an impostor");
        break;
    default:
        status = PST_INVALID;
    }
    if (status == PST_OK)
        signin->step++;
    return status;
}

const struct signin_mechanism signin_scram_256 = {.name = "SCRAM-SHA-256",
                                                  .respond = answer_by_scram,
                                                  .prepare = hash_password,
                                                  .brief = true,
                                                  .advice = "check user name and password"};
const struct signin_mechanism signin_scram_512 = {.name = "SCRAM-SHA-512",
                                                  .respond = answer_by_scram,
                                                  .prepare = hash_password,
                                                  .brief = true,
                                                  .advice = "check user name and password"};
