/* Keeps track of the records that a filtered partition has examined after its last copy, so that a changed
 * filter does not see them again, and their deletion is not taken for a loss (README.md). In all functions,
 * `at` is the place of the last record that the task has passed. Thread: relay. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_EXAMINED_H
#define PENSTOCK_BROKER_SERVICES_RELAY_EXAMINED_H

#include "broker/core/replication/copy_notes.h"
#include "broker/services/relay/task.h"

/* It starts zeroed. */
struct examined {
    bool is_exact;            /* no earlier task has got further than this one */
    bool has_passed_withheld; /* since the last change, it has met a record that the old filter does not
                                 withhold */
    bool has_wrong_note; /* the source or the filtered partition has lost records that the note relies on */

    /* private */
    int64_t change_number;  /* of the last change that the task has seen */
    int64_t change_end;     /* the old filter applies at most up to this offset */
    int64_t waits_since_us; /* for the note of that change; 0: it does not */
    int64_t next_write_us;  /* when to repeat a note that has not arrived */
    int64_t checked_start;  /* the log start of the filtered partition that is known to need no note */
    int64_t needed_from;    /* a replica that starts above this offset may not know the position */
    int64_t next_check_us;  /* until then, the last note may still be on its way */
};

/* Moves *last from the last copy to the noted position, if that is later. Fails as
 * copy_position_read does. */
MUST_CHECK enum pst_status examined_load(struct examined *examined, struct relay_task *task,
                                         struct copy_position *last);
/* Call it before each batch, with the source's last stable offset. Returns the milliseconds for which the
 * task must wait, or TASK_NOW. If ret->end_offset is then above 0, the task may only pass the records below
 * it that the old filter withholds. */
int64_t examined_follow_filter(struct examined *examined, struct relay_task *task,
                               const struct metadata_image *image, struct copy_position at,
                               int64_t last_stable, struct filter_change *ret);
/* Notes that the copying stays here until a user acts. May wait for the disk. */
void examined_note_stop(struct examined *examined, struct relay_task *task, struct copy_position at);
/* A new replica learns the position from the copies. So once the last copy is deleted, this notes its
 * position, and keeps such replicas out of the ISR until the note is stored. Call it in each step, and at
 * least every DELETED_COPY_CHECK_MS. May wait for the disk. */
#define DELETED_COPY_CHECK_MS 5000
void examined_note_deleted_copy(struct examined *examined, struct relay_task *task);
/* Reports a loss if the source's records up to `end_offset` are deleted and were not examined. Call it in a
 * step. */
void examined_skip_deleted(const struct examined *examined, struct relay_task *task, struct copy_position at,
                           int64_t end_offset);
/* Logs a warning if the source's TTL hides the records up to `end_offset`, and they were not examined. */
void examined_skip_expired(const struct examined *examined, const struct relay_task *task,
                           struct copy_position at, int64_t end_offset);

#endif
