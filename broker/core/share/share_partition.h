/* A share partition: what one group has done with one partition that this broker leads, in one leader epoch.
 *
 * Its state changes at once and is stored afterwards. If that fails, the share partition is discarded, and
 * the next request loads a new one; so nothing is ever undone. Owner: the share thread.
 *
 * It begins as LOADING, and is READY once persister.c has read the stored state. If that state reaches
 * beyond the log, RESETTING comes in between. share_partition_discard leads from any phase to DISCARDED,
 * which is final. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_PARTITION_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_PARTITION_H

#include "broker/core/partition/partition_log.h"
#include "broker/core/security/audit.h"
#include "broker/core/share/queue_troubles.h"
#include "broker/core/share/record_notes.h"
#include "broker/core/share/state_call.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

enum share_phase {
    SHARE_LOADING,
    SHARE_RESETTING, /* still loading, and cutting the stored state back to the end of the log */
    SHARE_READY,
    SHARE_DISCARDED,
};

/* A request's wait for records or for a write. The owner embeds it. */
struct share_wait {
    struct list link;
    uint64_t write; /* the number of the awaited write */
    /* Called at the end of a turn. For a write, or if the share partition is discarded, the wait is over. */
    void (*wake)(struct share_wait *wait);
};

/* The offsets [from, end) that a worker has verified, so that they may be sent from the disk. */
struct verified_range {
    int64_t from;
    int64_t end;
    int64_t until_ms;   /* the result is not used after this time */
    bool awaits_repair; /* the batch is damaged, and another replica may have it */
};

enum share_loss_cause {
    LOSS_RETENTION,
    LOSS_TOPIC_TTL,
    LOSS_RECORD_TTL,
    LOSS_OVERDUE,
    LOSS_REJECTED,
    LOSS_EXHAUSTED,
    LOSS_NO_LETTER,
    LOSS_CAUSES
};

struct share_partition {
    struct served_group *group; /* a reference */
    struct partition_key key;
    int32_t leader_epoch;
    unsigned references; /* of the group's table, of requests, and of work on other threads */
    enum share_phase phase;
    enum kafka_error error; /* why it was discarded */
    int32_t priority;
    struct in_flight flight;
    struct record_notes notes;
    uint32_t rules_version; /* that of the group when the notes were taken */
    struct list changed;    /* in shares->changed */
    struct share_timer timer;
    int64_t charged_bytes; /* to the group and to `account` */

    /* the stored state; one call at a time */
    struct share_state_call call;
    struct share_state_item item;
    struct share_state_item summary;
    int64_t stored_start; /* the start offset as last read or written */
    struct worker_job start_job;
    struct mail start_found;
    int64_t reset_ms;  /* the time at which a new group starts, for start_job */
    int64_t log_end;   /* the result of start_job, besides item.start_offset */
    int64_t search_us; /* the CPU time of start_job's search by time */
    bool is_writing;
    bool needs_write;     /* even if nothing has changed */
    bool needs_check;     /* the next write first makes sure that the stored state has not been replaced */
    bool has_written;     /* a write has succeeded */
    int64_t locks_due_ms; /* when new locks get a write of their own; 0: there are none */
    struct share_wait stop_wait;
    uint64_t writes_begun;
    struct list write_waits; /* struct share_wait, by write */

    /* waiting for records */
    struct list record_waits; /* struct share_wait, oldest first */
    bool may_have_records;    /* something has happened since the last acquisition that found nothing */
    bool has_more_work;       /* the waiting requests should try again in the next turn, without any mail */
    int64_t seen_end;         /* how far the group could read at the last acquisition */
    struct partition *watched;
    struct partition_waiter waiter;
    _Atomic bool is_woken;
    struct mail woken;
    bool is_warming; /* a worker is reading cold data */
    bool is_warmed;
    bool is_search_paused; /* the search for unexpired records waits until notes_retry_ms */
    struct verified_range verified;

    /* taking notes, in steps */
    struct batch_reader *note_reader; /* NULL until the first notes are taken */
    struct work_account *account;     /* a reference; of the user who has fetched last */
    bool has_used_step;               /* in this turn, so the user's other share partitions go first next */
    int64_t notes_retry_ms;           /* when the quota or the memory allows more notes; 0: not waiting */
    int64_t reader_expiry_ms;         /* when a suspended note_reader is freed; 0: there is none */

    /* dead letters */
    bool is_sending_dead_letters;
    bool sends_single_dead_letters;       /* a batch of them was too large */
    int64_t oversized_offset;             /* the last record whose dead letter alone was too large */
    uint8_t oversized_form;               /* what to try next for it; see dead_letters.c */
    unsigned dead_letter_topic_creations; /* attempts since the dead letter topic was last found */
    enum kafka_error dead_letter_error;   /* of the last attempt */
    int64_t dead_letter_retry_ms;

    /* retention and TTLs */
    int64_t
        expired_end; /* in an acquisition: the offsets below are past the topic's TTL; 0: none that matter */
    int64_t overdue_end; /* the jobs below are older than the retention of their queue (queue_keeper.h) */
    int64_t unreported_losses[LOSS_CAUSES];
    int64_t next_loss_report_ms;

    /* records that no member can get leave no room for new ones */
    bool is_blocked;
    int64_t blocked_since_ms;
    bool has_reported_block;
    struct queue_trouble trouble;

    char topic[]; /* its name; any thread, while it has a reference, and so are `key` and `leader_epoch` */
};

static inline struct shares *shares_of(const struct share_partition *share)
{
    return share->group->shares;
}

static inline enum partition_view share_partition_view(const struct share_partition *share)
{
    return share->group->config.read_committed ? VIEW_LAST_STABLE : VIEW_HIGH_WATERMARK;
}

void share_partition_unref(struct share_partition *share);
/* Frees what note_reader holds. */
void share_partition_drop_reader(struct share_partition *share);
/* Sets the account that pays for later work. `quota` may be NULL. Returns false if out of memory. */
MUST_CHECK bool share_partition_set_user(struct share_partition *share, struct str user,
                                         struct quota_client *quota);
/* Counts its memory, after a change. */
void share_partition_charge(struct share_partition *share);
/* Limits the in-flight records to what the memory allows now. A few always fit, so that the group goes on. */
void share_partition_limit(struct share_partition *share);
/* Has the share partition looked at by the end of the turn: its changes are stored and its timer is set. */
void share_partition_touch(struct share_partition *share);
/* Like share_partition_touch, after a change of the in-flight records that may let a waiting request
 * go on. */
void share_partition_wake(struct share_partition *share);
/* Removes it from its group. Its waits end at the end of the turn. `error` is for acknowledgements. */
void share_partition_discard(struct share_partition *share, enum kafka_error error);

/* Returns a reference to the partition, or NULL if this broker does not lead it in that epoch any more. Any
 * thread. */
struct partition *share_partition_source(const struct share_partition *share);

/* Logs an event about the share partition. */
#define LOG_SHARE(level, event, share, format, ...)                                                          \
    do {                                                                                                     \
        struct audit_text escaped_id;                                                                        \
                                                                                                             \
        LOG_EVENT(level, event, "group=\"%s\" topic=%s partition=%d " format,                                \
                  audit_escape((share)->group->id, &escaped_id), (share)->topic, (share)->key.index,         \
                  __VA_ARGS__);                                                                              \
    } while (0)

#endif
