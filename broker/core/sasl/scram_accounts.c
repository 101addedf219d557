#include "broker/core/sasl/scram_accounts.h"

#include "broker/core/metadata/credentials.h"
#include "common/bug.h"

#include "msg/user_scram_credential_record.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/random.h>

#define RECORD_MEMORY_BYTES 65536
#define PROOF_BYTES         32
#define PROOFS_MAX          256

struct scram_accounts {
    pthread_mutex_t lock; /* guards `image` until the reader holds a reference */
    const struct metadata_image *image;
    _Atomic uint64_t version; /* rises after `image` has changed */
    uint8_t proof_key[PROOF_BYTES];
    pthread_mutex_t proofs_lock; /* a leaf lock */
    /* Proofs of passwords that were correct, each in the slot that its first byte selects. A proof reveals
     * nothing without proof_key, and stops matching when the user's password changes. */
    uint8_t proofs[PROOFS_MAX][PROOF_BYTES];
};

struct scram_accounts *scram_accounts_new(void)
{
    struct scram_accounts *accounts = calloc(1, sizeof *accounts);

    if (accounts == NULL)
        return NULL;
    pthread_mutex_init(&accounts->lock, NULL);
    pthread_mutex_init(&accounts->proofs_lock, NULL);
    /* getrandom(2) never returns short for up to 256 bytes */
    BUG_ON(getrandom(accounts->proof_key, sizeof accounts->proof_key, 0) != sizeof accounts->proof_key);
    return accounts;
}

void scram_accounts_free(struct scram_accounts *accounts)
{
    if (accounts == NULL)
        return;
    metadata_release(accounts->image);
    pthread_mutex_destroy(&accounts->lock);
    pthread_mutex_destroy(&accounts->proofs_lock);
    free(accounts);
}

void scram_accounts_follow(struct scram_accounts *accounts, const struct metadata_image *image)
{
    const struct metadata_image *old;

    metadata_hold(image);
    pthread_mutex_lock(&accounts->lock);
    old = accounts->image;
    accounts->image = image;
    pthread_mutex_unlock(&accounts->lock);
    accounts->version++;
    metadata_release(old);
}

uint64_t scram_accounts_version(const struct scram_accounts *accounts)
{
    return accounts->version;
}

/* Returns a reference, or NULL before the first image. */
static const struct metadata_image *newest_image(struct scram_accounts *accounts)
{
    const struct metadata_image *image;

    pthread_mutex_lock(&accounts->lock);
    image = accounts->image;
    if (image != NULL)
        metadata_hold(image);
    pthread_mutex_unlock(&accounts->lock);
    return image;
}

/* Validates the lengths, because other brokers also write these records. */
static bool read_stored_credential(const struct user_scram_credential_record *record,
                                   enum scram_mechanism mechanism, struct scram_stored_credential *ret)
{
    unsigned key_bytes = scram_key_bytes(mechanism);

    if (record->stored_key.length != key_bytes || record->server_key.length != key_bytes ||
        record->salt.length > sizeof ret->salt)
        return false;
    memcpy(ret->keys.stored, record->stored_key.at, key_bytes);
    memcpy(ret->keys.server, record->server_key.at, key_bytes);
    if (record->salt.length > 0)
        memcpy(ret->salt, record->salt.at, record->salt.length);
    ret->salt_bytes = record->salt.length;
    ret->iterations = record->iterations;
    return ret->iterations >= SCRAM_ITERATIONS_MIN;
}

bool scram_accounts_find(struct scram_accounts *accounts, enum scram_mechanism mechanism, struct str user,
                         struct scram_stored_credential *ret)
{
    const struct metadata_image *image = newest_image(accounts);
    struct arena *arena = arena_new(RECORD_MEMORY_BYTES);
    const struct user_scram_credential_record *record = NULL;
    bool found;

    if (image != NULL && arena != NULL)
        record = metadata_credential_find(image, user, (int8_t)mechanism, arena);
    found = record != NULL && read_stored_credential(record, mechanism, ret);
    arena_free(arena);
    metadata_release(image);
    return found;
}

/* ---- checking a cleartext password ---- */

/* Binds a password to the stored key that it was checked against. */
static bool make_proof(const struct scram_accounts *accounts,
                       const struct scram_stored_credential *credential, struct str password,
                       uint8_t proof[PROOF_BYTES])
{
    uint8_t inner[PROOF_BYTES];

    return HMAC(EVP_sha256(), accounts->proof_key, PROOF_BYTES, (const uint8_t *)password.at, password.length,
                inner, NULL) != NULL &&
           HMAC(EVP_sha256(), inner, PROOF_BYTES, credential->keys.stored, sizeof credential->keys.stored,
                proof, NULL) != NULL;
}

static bool is_proof_cached(struct scram_accounts *accounts, const uint8_t proof[PROOF_BYTES])
{
    bool was;

    pthread_mutex_lock(&accounts->proofs_lock);
    was = CRYPTO_memcmp(accounts->proofs[proof[0]], proof, PROOF_BYTES) == 0;
    pthread_mutex_unlock(&accounts->proofs_lock);
    return was;
}

static void cache_proof(struct scram_accounts *accounts, const uint8_t proof[PROOF_BYTES])
{
    pthread_mutex_lock(&accounts->proofs_lock);
    memcpy(accounts->proofs[proof[0]], proof, PROOF_BYTES);
    pthread_mutex_unlock(&accounts->proofs_lock);
}

static bool is_password(const struct scram_stored_credential *credential, enum scram_mechanism mechanism,
                        struct str password)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys;
    bool is = scram_salt_password(mechanism, password, str_of_bytes(credential->salt, credential->salt_bytes),
                                  credential->iterations, salted) &&
              scram_make_keys(mechanism, salted, &keys) &&
              CRYPTO_memcmp(keys.stored, credential->keys.stored, scram_key_bytes(mechanism)) == 0;

    OPENSSL_cleanse(salted, sizeof salted);
    return is;
}

bool scram_accounts_is_cached(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                              struct str password)
{
    uint8_t proof[PROOF_BYTES];

    for (int i = SCRAM_SHA_512; i >= SCRAM_SHA_256; i--) {
        struct scram_stored_credential credential = {.iterations = 0};

        if ((mechanisms & 1u << i) == 0 ||
            !scram_accounts_find(accounts, (enum scram_mechanism)i, user, &credential))
            continue;
        if (make_proof(accounts, &credential, password, proof) && is_proof_cached(accounts, proof))
            return true;
    }
    return false;
}

bool scram_accounts_check(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                          struct str password)
{
    /* An unknown user is checked against a dummy, so that the refusal takes as long. */
    static const struct scram_stored_credential dummy = {.iterations = SCRAM_ITERATIONS_MIN};
    uint8_t proof[PROOF_BYTES];
    bool exists = false;

    if (scram_accounts_is_cached(accounts, mechanisms, user, password))
        return true;
    for (int i = SCRAM_SHA_512; i >= SCRAM_SHA_256; i--) {
        struct scram_stored_credential credential = {.iterations = 0};

        if ((mechanisms & 1u << i) == 0 ||
            !scram_accounts_find(accounts, (enum scram_mechanism)i, user, &credential))
            continue;
        exists = true;
        if (!make_proof(accounts, &credential, password, proof))
            return false;
        if (is_password(&credential, (enum scram_mechanism)i, password)) {
            cache_proof(accounts, proof);
            return true;
        }
    }
    return !exists && is_password(&dummy, SCRAM_SHA_512, password);
}
