/* Finds what a planned promotion still waits for. Pure functions of a view. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_PROMOTE_WAITS_H
#define PENSTOCK_CLIENT_CLI_MIRROR_PROMOTE_WAITS_H

#include "client/cli/mirror/mirror_view.h"

enum wait_cause {
    WAIT_BROKER,
    WAIT_SOURCE,
    WAIT_PARTITION,
    WAIT_PRODUCER,
    WAIT_RECORDS,
    WAIT_TRANSACTION,
    WAIT_MEMBERS,
    WAIT_OFFSETS,
    WAIT_IDLE,
    WAIT_LEADERS,
    WAIT_CAUSES
};

/* Zeroed, it has nothing to wait for. */
struct promote_waits {
    size_t total;
    struct {
        size_t count;
        char text[VIEW_PROBLEM_BYTES]; /* of the first case */
    } by_cause[WAIT_CAUSES];
};

void promote_wait_add(struct promote_waits *waits, enum wait_cause cause, const char *format, ...)
    PRINTF_LIKE(3, 4);
const char *wait_cause_name(enum wait_cause cause);

/* Adds what the chosen topics lack now: records, the end of a transaction, or a group that has left the
 * source. `before` is the previous view, which shows where producers write. Returns true if the copies are
 * complete and have not changed since then. */
bool find_copy_waits(const struct mirror_view *view, const struct mirror_view *before,
                     struct promote_waits *waits);
/* Adds a wait unless all that the view says of the source's topics, ends and groups was true at `since_us` or
 * later. */
void find_stale_facts(const struct mirror_view *view, int64_t since_us, struct promote_waits *waits);
/* Whether a fact that had this age in the response to a request of `asked_us` is from `since_us` or later. */
bool is_fact_as_new(int64_t asked_us, int64_t age_ms, int64_t since_us);
/* Returns true if the cluster has compared its topics with a list that the source gave at `since_us` or
 * later. */
bool are_topics_compared(const struct mirror_view *view, int64_t since_us);
/* Returns true if a broker that reaches the source has not yet looked at its groups and topics since
 * `since_us`. */
bool is_source_look_pending(const struct mirror_view *view, int64_t since_us);

#endif
