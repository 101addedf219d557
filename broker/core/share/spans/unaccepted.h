/* Where a share partition may have finished records that no member has accepted. Its start offset passes
 * them like accepted ones, so only this tells them apart afterwards. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SPANS_UNACCEPTED_H
#define PENSTOCK_BROKER_CORE_SHARE_SPANS_UNACCEPTED_H

#include <stdbool.h>
#include <stdint.h>

enum unaccepted_kind {
    UNACCEPTED_DROPPED,  /* without a dead letter: by a purge, a reset or a filter */
    UNACCEPTED_GIVEN_UP, /* with a dead letter */
    UNACCEPTED_KINDS
};

/* Each kind has one range [first, end) around all its offsets, so accepted records may be in it too. A zeroed
 * struct knows nothing. `bounds` and `count` are stored as a tagged array. */
struct unaccepted {
    int64_t bounds[2 * UNACCEPTED_KINDS];
    int32_t count; /* of bounds: all, or 0 if they are unknown */
};

/* Any other number of bounds, or a bound that is no offset, gives unknown ranges. */
struct unaccepted unaccepted_of(const int64_t *bounds, int32_t count);
/* Returns known ranges, in which every offset below `end` may have been dropped. */
struct unaccepted unaccepted_below(int64_t end);

void unaccepted_add(struct unaccepted *ranges, enum unaccepted_kind kind, int64_t first, int64_t end);
/* Forgets the offsets from `end` on, and the ranges that lie wholly below `start`. */
void unaccepted_limit(struct unaccepted *ranges, int64_t start, int64_t end);
/* Applies a leader's write, which may arrive after its successor. */
void unaccepted_merge(struct unaccepted *stored, const struct unaccepted *written);
bool unaccepted_may_have(const struct unaccepted *ranges, enum unaccepted_kind kind, int64_t offset);

#endif
