/* The model of the queue. Its clients report each request before they send it, and then its result. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_JOBS_H
#define PENSTOCK_TESTS_SIM_BROKER_JOBS_H

#include "tests/sim/broker/batches.h"

#define JOB_ATTEMPTS_MAX 3
#define JOB_BACKOFF_MS   300
#define JOB_LOCK_MS      1500

enum verdict {
    VERDICT_NONE,
    VERDICT_ACCEPT,
    VERDICT_RELEASE,
    VERDICT_REJECT
}; /* Kafka's acknowledge types */

struct content jobs_add(int delay_ms, struct dice *dice);
void jobs_stored(unsigned id);

void jobs_begin_fetch(void);
/* A fetch that has failed may still have locked jobs. */
void jobs_end_fetch(bool has_succeeded);
void jobs_delivered(const struct fetched_record *got, int attempt, int64_t fetch_began_us);
void jobs_begin_verdict(unsigned id, enum verdict verdict);
void jobs_confirm_verdict(unsigned id, enum verdict verdict, int64_t began_us);
void jobs_found_dead(const struct fetched_record *got);

void jobs_begin_purge(void);
void jobs_end_purge(bool has_succeeded);

void jobs_end_life(enum ending ending);
/* Returns the id of a job that the queue has yet to deliver or to make a dead letter, or -1. */
int jobs_find_owed(void);

#endif
