/* Receipts: the texts with which HTTP workers acknowledge their jobs.
 *
 * A receipt names a record, and has the random secret of the fetch that acquired it. The partition's leader
 * knows only the lock owner, which is a hash of that secret and the user. So any node can use a receipt, and
 * it fits no other delivery and no other user. Any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_RECEIPT_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_RECEIPT_H

#include "common/uuid.h"

#define RECEIPT_TEXT_LENGTH  56
#define JOBS_PER_REQUEST_MAX 100

struct receipt {
    struct uuid topic_id;
    int32_t partition;
    int64_t offset;
    uint64_t secret;
};

/* Writes no NUL. */
void receipt_format(const struct receipt *receipt, char text[RECEIPT_TEXT_LENGTH]);
/* Returns false if the text is no receipt, or if its checksum is wrong. */
bool receipt_parse(struct str text, struct receipt *ret);

uint64_t receipt_new_secret(void);
/* Returns false if out of memory. */
bool receipt_lock_owner(uint64_t secret, struct str user, uint64_t *ret);

#endif
