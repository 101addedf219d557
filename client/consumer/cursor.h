/* An assigned partition and where the consumer stands in it; and the way requests refer to partitions that
 * may have moved, or gone, when the answer comes.
 *
 * Threads: everything here under the consumer's lock. */
#ifndef PENSTOCK_CLIENT_CONSUMER_CURSOR_H
#define PENSTOCK_CLIENT_CONSUMER_CURSOR_H

#include "client/core/cluster.h"

#define NO_OFFSET INT64_MIN

struct pst_consumer;

enum cursor_state {
    CURSOR_RECALL,    /* the group's committed offset must be asked for */
    CURSOR_RECALLING, /* it is being asked for */
    CURSOR_RESOLVE,   /* an offset must be asked for: `target` says which */
    CURSOR_RESOLVING, /* it is being asked for */
    CURSOR_CHECK,     /* the leader has changed: is fetch_offset still in the same log? */
    CURSOR_CHECKING,  /* it is being asked for */
    CURSOR_FETCH,     /* fetch_offset may be fetched */
    CURSOR_FETCHING,
    CURSOR_STOPPED, /* an error was told; a seek starts it again */
};

struct cursor {
    struct list link;
    unsigned references; /* the assignment, requests and chunks */
    unsigned generation; /* of seeks: what older requests bring is dropped */
    struct topic *topic;
    struct uuid topic_id; /* as it was when the consumer last looked; zero: not known yet */
    int32_t partition;
    enum cursor_state state;
    bool assigned;
    bool paused;
    bool unknown_told;      /* that the topic or the partition does not exist */
    unsigned missing_since; /* the topic's answers when it first lacked the partition; 0: never */
    int64_t target;         /* CURSOR_RESOLVE: a timestamp, or PST_TIME_LATEST or _EARLIEST */
    int64_t fetch_offset;
    int32_t fetch_epoch;       /* of the batch before it; -1: not known */
    int32_t checked_epoch;     /* the leader's, when it was seen to have that log; -1: never */
    int64_t position;          /* next to give out; NO_OFFSET: not resolved */
    int32_t position_epoch;    /* of the batch before it; -1: not known */
    int64_t low, high, stable; /* NO_OFFSET: not told */
    int64_t end_told;          /* the offset PST_ERR_PARTITION_EOF was told at */
    size_t queued_bytes;
    int64_t retry_at_us;
    unsigned failures;
    int32_t replica; /* the leader sent us there to fetch (client.rack); -1: to the leader itself */
    int64_t replica_until_us;
};

/* With one reference, assigned, not yet placed.  NULL: out of memory. */
struct cursor *cursor_new(struct pst_consumer *consumer, const char *topic, int32_t partition);
void cursor_drop(struct cursor *cursor);
/* To an offset, or PST_OFFSET_*. */
void cursor_move(struct pst_consumer *consumer, struct cursor *cursor, int64_t offset);
/* To a known offset, and the epoch of what is before it (-1: not known). */
void cursor_place(struct cursor *cursor, int64_t offset, int32_t epoch);
/* The leader's log has something else from `end` on (-1: it cannot say) than what was fetched. */
void cursor_truncate(struct pst_consumer *consumer, struct cursor *cursor, int64_t end, int32_t epoch);
/* What auto.offset.reset says, or stopped with an event.  code: why. */
void cursor_reset(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code);
/* Again later. */
void cursor_back_off(struct pst_consumer *consumer, struct cursor *cursor);
/* The same, and perhaps of another leader.  An error that lasts, and is not one that Kafka calls retriable,
 * is told once.  So is a damaged batch, which only a repair can remove. */
void cursor_ask_again(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code);
/* Until the application moves it; it is told why.  offset, text: as for consumer_tell. */
void cursor_stop(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code, int64_t offset,
                 const char *text);
/* NULL: not assigned. */
struct cursor *cursor_find(struct pst_consumer *consumer, const char *topic, int32_t partition);

/* Trouble that passes without the application's help. */
bool cursor_trouble_passes(pst_err_t code);

/* A partition in a request, as it was when asked. */
struct part {
    struct cursor *cursor; /* NULL: answered */
    unsigned generation;
    int64_t offset; /* of a fetch; of an inquiry: the timestamp */
    int32_t epoch;
};

struct parts {
    struct part *items;
    size_t count;
    size_t capacity;
};

/* Those of a topic next to each other. */
void parts_sort(struct parts *parts);
/* Whether the topic of number i is another one than that before it. */
bool parts_is_new_topic(const struct parts *parts, size_t i);
/* False: out of memory. */
bool parts_add(struct parts *parts, struct cursor *cursor, int64_t offset, int32_t epoch);
/* Takes the lock. */
void parts_free(struct pst_consumer *consumer, struct parts *parts);
/* By name, or by id when id is not NULL; *hint makes answers in the order of the request cheap. */
struct part *parts_find(struct parts *parts, size_t *hint, struct str name, const struct uuid *id,
                        int32_t partition);
/* Nobody has moved the cursor since. */
bool part_is_current(const struct part *part);
void part_done(struct part *part);

#endif
