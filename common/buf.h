/* A growable byte buffer with a maximum length.
 *
 * Errors are sticky: after PST_FULL or PST_NOMEM every append is ignored until buf_reset, so the caller
 * may append many fields and check buf->status once.
 * Thread: only the owner. */
#ifndef PENSTOCK_COMMON_BUF_H
#define PENSTOCK_COMMON_BUF_H

#include "common/status.h"
#include "common/str.h"

#include <stdint.h>

/* Counts the memory of some buffers. `resize` is called before a buffer's capacity changes. It may refuse to
 * let the buffer grow, which then gets PST_FULL. */
struct buf_account {
    bool (*resize)(struct buf_account *account, size_t from_bytes, size_t to_bytes);
};

struct buf {
    uint8_t *at;
    size_t length;   /* bytes written */
    size_t capacity; /* bytes allocated */
    size_t length_max;
    enum pst_status status;      /* PST_OK, PST_FULL or PST_NOMEM */
    struct buf_account *account; /* borrowed; may be NULL */
};

/* Allocates nothing until the first append. */
void buf_init(struct buf *buf, size_t length_max);
void buf_free(struct buf *buf);
/* Frees the buffer, and lets `account`, which may be NULL, count its memory from now on. */
void buf_set_account(struct buf *buf, struct buf_account *account);
/* Empties the buffer and clears its error. Keeps the memory. */
void buf_reset(struct buf *buf);
/* Like buf_reset, but frees the memory if it exceeds `capacity_max` bytes. For long-lived buffers that are
 * only occasionally large. */
void buf_reset_to(struct buf *buf, size_t capacity_max);
/* Returns space for `size_bytes` more bytes at the end, without changing the length. Returns NULL on
 * failure and sets buf->status. */
uint8_t *buf_reserve(struct buf *buf, size_t size_bytes);
void buf_append(struct buf *buf, const void *bytes, size_t size_bytes);
void buf_append_str(struct buf *buf, struct str s);
void buf_append_text(struct buf *buf, const char *text);
void buf_append_double(struct buf *buf, double v); /* Java's format: 0.5, 12.0, 1.0E7 */
void buf_printf(struct buf *buf, const char *format, ...) PRINTF_LIKE(2, 3);
void buf_put_u8(struct buf *buf, uint8_t v);
void buf_put_be16(struct buf *buf, uint16_t v);
void buf_put_be32(struct buf *buf, uint32_t v);
void buf_put_be64(struct buf *buf, uint64_t v);
/* Append Kafka's varints: unsigned LEB128, and signed zig-zag. */
void buf_put_uvarint(struct buf *buf, uint64_t v);
void buf_put_varint(struct buf *buf, int64_t v);

static inline struct str buf_view(const struct buf *buf)
{
    return str_of_bytes(buf->at == NULL ? (const uint8_t *)"" : buf->at, buf->length);
}

#endif
