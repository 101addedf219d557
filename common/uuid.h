/* Kafka's 128-bit UUIDs: 16 bytes on the wire, and 22 characters of unpadded URL-safe base64 as a string. */
#ifndef PENSTOCK_COMMON_UUID_H
#define PENSTOCK_COMMON_UUID_H

#include "common/str.h"

#define UUID_TEXT_LENGTH 22

struct uuid {
    uint8_t bytes[16];
};

static inline bool uuid_equal(const struct uuid *a, const struct uuid *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

/* The all-zero UUID means "no id". */
bool uuid_is_zero(const struct uuid *uuid);

/* Returns a version 4 UUID from the kernel's generator. As in org.apache.kafka.common.Uuid, it is never a
 * reserved id (upper half 0, lower half < 100) and its string form never starts with '-'. */
struct uuid uuid_random(void);

/* Writes 22 characters and a NUL. */
void uuid_format(const struct uuid *uuid, char text[UUID_TEXT_LENGTH + 1]);

/* Returns false unless `text` is exactly 22 characters of the alphabet, optionally followed by "==". */
bool uuid_parse(struct str text, struct uuid *ret);

#endif
