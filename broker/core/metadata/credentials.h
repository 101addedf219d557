/* SCRAM credentials: lists, creates, replaces and deletes them.
 *
 * Passwords are never stored. The stored keys can only verify a password. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CREDENTIALS_H
#define PENSTOCK_BROKER_CORE_METADATA_CREDENTIALS_H

#include "broker/core/metadata/altered_credential.h"
#include "broker/core/metadata/metadata.h"

struct metadata_credential {
    struct str user;
    int8_t mechanism; /* 1: SCRAM-SHA-256, 2: SCRAM-SHA-512 */
    int32_t iterations;
};

/* Lists every credential in the arena, sorted by user and mechanism. Returns false if out of memory. Any
 * thread. */
bool metadata_credentials(const struct metadata_image *image, struct arena *arena,
                          struct metadata_credential **ret, size_t *ret_count);

/* metadata_credential_find decodes one credential with its keys into the arena. Its strings point into the
 * image. Returns NULL if there is no such credential or memory runs out. Any thread. */
struct user_scram_credential_record;
const struct user_scram_credential_record *metadata_credential_find(const struct metadata_image *image,
                                                                    struct str user, int8_t mechanism,
                                                                    struct arena *arena);
/* Returns whether this is the credential's password. Takes milliseconds. Any thread. */
bool metadata_credential_matches(const struct user_scram_credential_record *record, struct str password);

/* Completes a credential that has its mechanism. Its salt is `salt_prefix` and random bytes. Returns false if
 * out of memory. Takes milliseconds. Any thread. */
MUST_CHECK bool metadata_credential_hash(struct metadata_altered_credential *credential, struct str password,
                                         struct str salt_prefix, struct arena *arena);

/* A metadata operation (metadata.h). The list must not name a credential twice. With controllers it must not
 * name a user twice, this broker's own principal makes the change, and the image may not have it yet. */
void metadata_alter_credentials(struct metadata *md, struct metadata_altered_credential *credentials,
                                unsigned count, struct metadata_op *op);

#endif
