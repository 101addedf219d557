/* What the queue's four logs say about each job at the end of a life (stored_logs.h). */
#ifndef PENSTOCK_TESTS_SIM_BROKER_STORED_JOBS_H
#define PENSTOCK_TESTS_SIM_BROKER_STORED_JOBS_H

#include <stdbool.h>
#include <stdint.h>

struct stored_job {
    /* in the delay topic */
    bool is_original_taken; /* as the client sent it; a moved record is none */
    bool is_announced;      /* by a progress record that the disk has kept */
    bool is_announcement_taken;
    bool is_arrival_in_doubt; /* the last kept progress record announces it, and later batches are taken */
    /* in the queue's own topic, which can have several copies of a delayed job */
    bool has_kept_copy, has_taken_copy;
    /* in the share coordinator's log, for any kept copy */
    bool is_state_taken; /* the kept records give another state than all records */
    bool is_finished;    /* by the kept records */
    int64_t lock_owner;  /* by the kept records, or 0 */
    /* in the dead letter topic */
    bool has_kept_dead_letter, has_taken_dead_letter;
};

/* Fills `ret`, which is indexed by the jobs' ids. */
void stored_jobs_read(struct stored_job *ret, unsigned count);

#endif
