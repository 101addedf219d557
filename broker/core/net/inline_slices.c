/* Copies small cached slices into their response, so that one send carries all of it.
 *
 * An append wakes all consumers at the end of a log, and their responses follow each other with the same
 * slices. They share one read. That read comes after the last of them has got its slices, so it cannot
 * return bytes from before a truncation, and nothing is kept for later responses. */
#include "broker/core/net/conn_internal.h"

#include <errno.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define INLINE_BYTES_MAX 4096u /* up to this size, copying is cheaper than sendfile */

struct slice_copy {
    struct response_slot *slot; /* whose slices `bytes` holds; NULL: none */
    size_t length;
    uint8_t bytes[INLINE_BYTES_MAX];
};

static bool read_cached_slice(const struct response_slice *slice, void *to)
{
    struct iovec part = {to, slice->length_bytes};
    ssize_t got = preadv2(slice->fd, &part, 1, slice->file_position, RWF_NOWAIT);

    if (got < 0 && errno == EOPNOTSUPP && slice->hot) /* overlayfs and tmpfs refuse the flag */
        got = pread(slice->fd, to, slice->length_bytes, slice->file_position);
    return got == (ssize_t)slice->length_bytes;
}

static bool read_small_slices(const struct response_slot *slot, struct slice_copy *copy)
{
    copy->length = 0;
    for (unsigned i = 0; i < slot->slice_count; i++) {
        const struct response_slice *slice = &slot->slices[i];

        if (slice->length_bytes > INLINE_BYTES_MAX - copy->length ||
            !read_cached_slice(slice, copy->bytes + copy->length))
            return false;
        copy->length += slice->length_bytes;
    }
    return true;
}

/* Both slots keep their files open, so equal descriptors mean the same file. */
static bool have_same_slices(const struct response_slot *a, const struct response_slot *b)
{
    if (a->slice_count != b->slice_count)
        return false;
    for (unsigned i = 0; i < a->slice_count; i++)
        if (a->slices[i].fd != b->slices[i].fd || a->slices[i].file_position != b->slices[i].file_position ||
            a->slices[i].length_bytes != b->slices[i].length_bytes)
            return false;
    return true;
}

/* If memory is short, the slot keeps its slices. */
static void insert_slice_copy(const struct slice_copy *copy)
{
    struct response_slot *slot = copy->slot;
    size_t left, end;

    if (slot == NULL || buf_reserve(&slot->bytes, copy->length) == NULL)
        return;
    left = copy->length;
    end = slot->bytes.length;                        /* of the bytes not yet moved */
    for (unsigned i = slot->slice_count; i-- > 0;) { /* from the end, so that every byte moves once */
        const struct response_slice *slice = &slot->slices[i];
        uint8_t *at = slot->bytes.at + slice->position;

        memmove(at + left, at, end - slice->position);
        left -= slice->length_bytes;
        memcpy(at + left, copy->bytes + left, slice->length_bytes);
        end = slice->position;
    }
    slot->bytes.length += copy->length;
    slot->conn->unsent_bytes += copy->length;
    slot_release_slices(slot);
}

static void inline_new_slices(struct conn *conn, struct slice_copy *copy)
{
    LIST_FOR_EACH (link, &conn->slots) {
        struct response_slot *slot = CONTAINER_OF(link, struct response_slot, link);
        bool is_new = slot->has_new_slices;
        bool is_copied;

        slot->has_new_slices = false;
        if (!is_new || slot->memory_sent > 0) /* the socket may have become writable earlier in this turn */
            continue;
        is_copied = copy->slot != NULL && have_same_slices(copy->slot, slot);
        insert_slice_copy(copy);
        copy->slot = is_copied || read_small_slices(slot, copy) ? slot : NULL;
    }
}

void loop_inline_slices(struct loop *loop)
{
    struct slice_copy copy;

    copy.slot = NULL;
    copy.length = 0;
    LIST_FOR_EACH (link, &loop->to_flush) {
        struct conn *conn = CONTAINER_OF(link, struct conn, flush_link);

        if (conn->has_new_slices)
            inline_new_slices(conn, &copy);
        conn->has_new_slices = false;
    }
    insert_slice_copy(&copy);
}
