/* Looks up SCRAM credentials in the newest metadata image, without scanning other users.
 *
 * Threads: _follow runs on the control thread. _find runs on any thread and waits only for a short leaf
 * lock. _check runs on any thread except an event loop. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SCRAM_ACCOUNTS_H
#define PENSTOCK_BROKER_CORE_SASL_SCRAM_ACCOUNTS_H

#include "broker/core/metadata/image/image.h"
#include "common/auth/scram.h"

struct scram_accounts;

struct scram_stored_credential {
    struct scram_keys keys;
    int32_t iterations;
    size_t salt_bytes;
    uint8_t salt[SCRAM_SALT_BYTES_MAX];
};

struct scram_accounts *scram_accounts_new(void); /* NULL if out of memory */
void scram_accounts_free(struct scram_accounts *accounts);
void scram_accounts_follow(struct scram_accounts *accounts, const struct metadata_image *image);
/* Returns a number that rises when a credential may have changed, and is 0 only before the first image. Any
 * thread. */
uint64_t scram_accounts_version(const struct scram_accounts *accounts);
/* Returns false if the user has no usable credential for the mechanism. */
bool scram_accounts_find(struct scram_accounts *accounts, enum scram_mechanism mechanism, struct str user,
                         struct scram_stored_credential *ret);

/* Whether this is the user's password for one of `mechanisms` (bits 1 << enum scram_mechanism). Hashing
 * takes milliseconds, even for an unknown user, unless an earlier success with the same credential is
 * cached. */
bool scram_accounts_check(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                          struct str password);
/* Whether such a success is cached. Hashes no password. */
bool scram_accounts_is_cached(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                              struct str password);

#endif
