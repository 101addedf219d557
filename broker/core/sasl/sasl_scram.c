#include "broker/core/sasl/sasl_scram.h"

#include "common/list.h"

#include <openssl/crypto.h>
#include <stdlib.h>

struct sasl_scram {
    struct sasl_mechanism base;
    enum scram_mechanism kind;
    struct scram_accounts *accounts;
};

struct scram_exchange {
    struct sasl_exchange base;
    const struct sasl_scram *scram;
    struct scram_server server;
    bool challenged;        /* the next message must be the client's proof */
    uint64_t password_hash; /* of the credential in the challenge */
};

static uint64_t hash_of_credential(const struct scram_stored_credential *credential,
                                   enum scram_mechanism kind)
{
    return str_hash(str_of_bytes(credential->keys.stored, scram_key_bytes(kind))) | 1;
}

static enum sasl_outcome outcome_of(enum pst_status status, enum sasl_outcome good)
{
    return status == PST_OK ? good : status == PST_NOMEM ? SASL_NOMEM : SASL_REFUSED;
}

/* Refuses an unknown user at this step, as Kafka does. Delegation tokens are not supported. */
static enum sasl_outcome challenge(struct scram_exchange *exchange, struct str token, struct sasl_step *step)
{
    const struct sasl_scram *scram = exchange->scram;
    struct scram_server *server = &exchange->server;
    struct scram_stored_credential credential;
    enum pst_status status = scram_server_begin(server, scram->kind, token);

    exchange->challenged = true;
    if (status != PST_OK) {
        step->reason = "the client's first message is malformed";
        return outcome_of(status, SASL_REFUSED);
    }
    step->user = server->user;
    if (server->with_token || !scram_accounts_find(scram->accounts, scram->kind, server->user, &credential)) {
        step->reason = server->with_token ? "delegation tokens are not supported"
                                          : "the user has no password for this mechanism";
        return SASL_REFUSED;
    }
    if (server->as_other_user) {
        buf_append_text(step->response, SASL_OTHER_USER);
        return SASL_REFUSED;
    }
    exchange->password_hash = hash_of_credential(&credential, scram->kind);
    status =
        scram_server_challenge(server, &credential.keys, str_of_bytes(credential.salt, credential.salt_bytes),
                               credential.iterations, str_null(), step->response);
    OPENSSL_cleanse(&credential, sizeof credential);
    return outcome_of(status, SASL_CONTINUE);
}

static enum sasl_outcome scram_step(struct sasl_exchange *base, struct str token, struct sasl_step *step)
{
    struct scram_exchange *exchange = CONTAINER_OF(base, struct scram_exchange, base);
    enum pst_status status;

    if (!exchange->challenged)
        return challenge(exchange, token, step);
    step->user = exchange->server.user;
    step->stamp = (struct password_stamp){.hash = exchange->password_hash};
    status = scram_server_verify(&exchange->server, token, step->response);
    if (status != PST_OK)
        step->reason = status == PST_DENIED ? "wrong password" : "the client's last message is malformed";
    return outcome_of(status, SASL_DONE);
}

static void scram_end(struct sasl_exchange *base)
{
    struct scram_exchange *exchange = CONTAINER_OF(base, struct scram_exchange, base);

    scram_server_end(&exchange->server);
    free(exchange);
}

static struct sasl_exchange *scram_begin(struct sasl_mechanism *mechanism)
{
    struct scram_exchange *exchange = calloc(1, sizeof *exchange);

    if (exchange == NULL)
        return NULL;
    exchange->base = (struct sasl_exchange){scram_step, scram_end};
    exchange->scram = CONTAINER_OF(mechanism, struct sasl_scram, base);
    return &exchange->base;
}

static bool is_scram_password_current(struct sasl_mechanism *mechanism, struct str user,
                                      struct password_stamp *stamp)
{
    const struct sasl_scram *scram = CONTAINER_OF(mechanism, struct sasl_scram, base);
    uint64_t version = scram_accounts_version(scram->accounts);
    struct scram_stored_credential credential;
    bool is_current;

    if (stamp->checked_at == version)
        return true;
    is_current = scram_accounts_find(scram->accounts, scram->kind, user, &credential) &&
                 hash_of_credential(&credential, scram->kind) == stamp->hash;
    OPENSSL_cleanse(&credential, sizeof credential);
    if (is_current)
        stamp->checked_at = version;
    return is_current;
}

static void scram_free(struct sasl_mechanism *mechanism)
{
    free(CONTAINER_OF(mechanism, struct sasl_scram, base));
}

enum pst_status sasl_scram_new(enum scram_mechanism kind, struct scram_accounts *accounts,
                               struct sasl_mechanism **ret)
{
    struct sasl_scram *scram = malloc(sizeof *scram);

    if (scram == NULL)
        return PST_NOMEM;
    *scram = (struct sasl_scram){{scram_mechanism_name(kind), scram_begin, scram_free, .has_passwords = true,
                                  .is_current = is_scram_password_current},
                                 kind,
                                 accounts};
    *ret = &scram->base;
    return PST_OK;
}
