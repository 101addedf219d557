/* The partitions that one fetcher follows, and what its leader knows of each.
 *
 * Thread: whoever works for the fetcher. */
#ifndef PENSTOCK_BROKER_REPLICATION_FOLLOWED_H
#define PENSTOCK_BROKER_REPLICATION_FOLLOWED_H

#include "broker/partition/partition.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct followed {
    struct list link; /* in one list of its set */
    struct uuid topic_id;
    int32_t index;
    struct follow_position asked; /* as the leader was told last */
    int64_t leader_end;           /* while it is lost */
    int64_t resume_us;            /* while it is paused */
    unsigned failures;            /* one after the other */
    int16_t logged_error;         /* the error that was logged last; 0 after a good response */
    bool in_session;
    bool is_offered; /* the other fetcher knows that it is to take it over */
};

struct followed_name {
    struct uuid topic_id;
    int32_t index;
};

struct followed_set {
    struct hashmap *all; /* struct followed by name */
    struct list due;     /* the next fetch has to say where they are */
    struct list known;   /* the session has them as they are */
    struct list paused;
    struct list lost; /* asked for an offset that the leader does not have */
    bool has_ends;    /* leader_end of the lost ones is set */
    /* what the session has, but the next fetch takes out of it */
    struct followed_name *forgotten;
    unsigned forgotten_count;
    unsigned forgotten_capacity;
};

MUST_CHECK enum pst_status followed_set_init(struct followed_set *set);
void followed_set_free(struct followed_set *set);

struct followed *followed_find(const struct followed_set *set, const struct uuid *topic_id, int32_t index);
/* Due from now on, whether it is new or not.  PST_NOMEM. */
MUST_CHECK enum pst_status followed_add(struct followed_set *set, const struct uuid *topic_id, int32_t index);
void followed_drop(struct followed_set *set, struct followed *followed);
bool followed_is_empty(const struct followed_set *set); /* nobody expects anything of the leader */

void followed_say(struct followed_set *set, struct followed *followed);  /* due */
void followed_said(struct followed_set *set, struct followed *followed); /* known */
/* Ends the session: every known partition becomes due, ahead of those that just received records, so that
 * partitions take turns at filling the leader's response. */
void followed_say_all(struct followed_set *set);
void followed_lose(struct followed_set *set, struct followed *followed);
/* For a while, which doubles with each failure up to pause_us: partitions are new for a moment. */
void followed_pause(struct followed_set *set, struct followed *followed, int64_t now_us, int64_t pause_us);
/* Until then it is not asked for. */
void followed_hold(struct followed_set *set, struct followed *followed, int64_t resume_us);
/* Those whose pause has ended are due.  Lowers *resume_us to the end of the next; INT64_MAX: none. */
void followed_resume(struct followed_set *set, int64_t now_us, int64_t *resume_us);

unsigned followed_count_due(const struct followed_set *set);
unsigned followed_count_lost(const struct followed_set *set);

#endif
