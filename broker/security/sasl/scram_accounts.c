#include "broker/security/sasl/scram_accounts.h"

#include "broker/metadata/credentials.h"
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
    pthread_mutex_t lock; /* guards `image` until its reference is counted */
    const struct metadata_image *image;
    uint8_t proof_key[PROOF_BYTES];
    pthread_mutex_t proofs_lock; /* a leaf */
    /* Of passwords that were right, each at the place that its first byte says.  It says nothing of the
     * password without the key, and nothing of a user whose password is another one meanwhile. */
    uint8_t proofs[PROOFS_MAX][PROOF_BYTES];
};

struct scram_accounts *scram_accounts_new(void)
{
    struct scram_accounts *accounts = calloc(1, sizeof *accounts);

    if (accounts == NULL)
        return NULL;
    pthread_mutex_init(&accounts->lock, NULL);
    pthread_mutex_init(&accounts->proofs_lock, NULL);
    /* up to 256 bytes never come short (getrandom(2)) */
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
    metadata_release(old);
}

/* NULL before the first. */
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

/* Other brokers' records are in the log as well: their lengths are not taken for granted. */
static bool read_account(const struct user_scram_credential_record *record, enum scram_mechanism mechanism,
                         struct scram_account *ret)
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
                         struct scram_account *ret)
{
    const struct metadata_image *image = newest_image(accounts);
    struct arena *arena = arena_new(RECORD_MEMORY_BYTES);
    const struct user_scram_credential_record *record = NULL;
    bool found;

    if (image != NULL && arena != NULL)
        record = metadata_credential_find(image, user, (int8_t)mechanism, arena);
    found = record != NULL && read_account(record, mechanism, ret);
    arena_free(arena);
    metadata_release(image);
    return found;
}

/* ---- passwords themselves ---- */

/* Binds a password to the key that it was right for. */
static bool make_proof(const struct scram_accounts *accounts, const struct scram_account *account,
                       struct str password, uint8_t proof[PROOF_BYTES])
{
    uint8_t inner[PROOF_BYTES];

    return HMAC(EVP_sha256(), accounts->proof_key, PROOF_BYTES, (const uint8_t *)password.at, password.length,
                inner, NULL) != NULL &&
           HMAC(EVP_sha256(), inner, PROOF_BYTES, account->keys.stored, sizeof account->keys.stored, proof,
                NULL) != NULL;
}

static bool was_right(struct scram_accounts *accounts, const uint8_t proof[PROOF_BYTES])
{
    bool was;

    pthread_mutex_lock(&accounts->proofs_lock);
    was = CRYPTO_memcmp(accounts->proofs[proof[0]], proof, PROOF_BYTES) == 0;
    pthread_mutex_unlock(&accounts->proofs_lock);
    return was;
}

static void note_right(struct scram_accounts *accounts, const uint8_t proof[PROOF_BYTES])
{
    pthread_mutex_lock(&accounts->proofs_lock);
    memcpy(accounts->proofs[proof[0]], proof, PROOF_BYTES);
    pthread_mutex_unlock(&accounts->proofs_lock);
}

static bool is_password(const struct scram_account *account, enum scram_mechanism mechanism,
                        struct str password)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys;
    bool is = scram_salt_password(mechanism, password, str_of_bytes(account->salt, account->salt_bytes),
                                  account->iterations, salted) &&
              scram_make_keys(mechanism, salted, &keys) &&
              CRYPTO_memcmp(keys.stored, account->keys.stored, scram_key_bytes(mechanism)) == 0;

    OPENSSL_cleanse(salted, sizeof salted);
    return is;
}

bool scram_accounts_check(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                          struct str password)
{
    /* whoever does not exist has no password, but that takes as long */
    static const struct scram_account nobody = {.iterations = SCRAM_ITERATIONS_MIN};
    uint8_t proof[PROOF_BYTES];
    bool exists = false;

    for (int i = SCRAM_SHA_512; i >= SCRAM_SHA_256; i--) {
        struct scram_account account = {.iterations = 0};

        if ((mechanisms & 1u << i) == 0 ||
            !scram_accounts_find(accounts, (enum scram_mechanism)i, user, &account))
            continue;
        exists = true;
        if (!make_proof(accounts, &account, password, proof))
            return false;
        if (was_right(accounts, proof))
            return true;
        if (is_password(&account, (enum scram_mechanism)i, password)) {
            note_right(accounts, proof);
            return true;
        }
    }
    return !exists && is_password(&nobody, SCRAM_SHA_512, password);
}
