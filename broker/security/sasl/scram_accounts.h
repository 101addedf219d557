/* Who may log in by SCRAM: the credentials of the newest metadata, each found without looking at the others.
 *
 * Threads: _follow: control; _find: any, it waits for nothing but a short leaf lock; _check: any but event
 * loops. */
#ifndef PENSTOCK_BROKER_SECURITY_SASL_SCRAM_ACCOUNTS_H
#define PENSTOCK_BROKER_SECURITY_SASL_SCRAM_ACCOUNTS_H

#include "broker/metadata/image/image.h"
#include "common/auth/scram.h"

struct scram_accounts;

struct scram_account {
    struct scram_keys keys;
    int32_t iterations;
    size_t salt_bytes;
    uint8_t salt[SCRAM_SALT_BYTES_MAX];
};

struct scram_accounts *scram_accounts_new(void); /* NULL: out of memory */
void scram_accounts_free(struct scram_accounts *accounts);
void scram_accounts_follow(struct scram_accounts *accounts, const struct metadata_image *image);
/* False: there is none, or none that could be used. */
bool scram_accounts_find(struct scram_accounts *accounts, enum scram_mechanism mechanism, struct str user,
                         struct scram_account *ret);

/* Whether this is the user's password, by one of `mechanisms` (bits 1 << enum scram_mechanism).  Hashes it
 * for milliseconds, also for a user who does not exist, unless it was right before and is still the same. */
bool scram_accounts_check(struct scram_accounts *accounts, unsigned mechanisms, struct str user,
                          struct str password);

#endif
