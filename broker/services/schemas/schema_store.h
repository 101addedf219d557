/* This broker's copy of the registry. It has no thread: the request that needs a newer state reads it.
 *
 * Results are Kafka's error codes, and times are monotonic. Thread: as for schema_log.h. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_STORE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_STORE_H

#include "broker/core/service/service.h"
#include "broker/services/schemas/schema_last_id.h"
#include "broker/services/schemas/schema_log.h"
#include "protocol/error_codes.h"

#define SCHEMA_RECENT_US                                                                                     \
    1000000 /* an id keeps its schema, so a state of this age will do if it has the id                       \
             * \ */

struct schema_store {
    struct schema_log log;
    struct schema_last_id last_id;            /* checked and raised under refresh_lock */
    _Atomic int64_t timed_out_us;             /* when a request's attempt last timed out */
    _Atomic int64_t changes, failed_requests; /* since the start */
    _Atomic bool is_unreadable;               /* the last refresh has met damage or a failed disk */

    /* private */
    pthread_cond_t change_ended;
    bool is_changing;             /* guarded by `lock` */
    pthread_mutex_t refresh_lock; /* held while the leader is asked; guards the next two */
    int64_t failed_us;            /* when the last refresh with an error ended */
    enum kafka_error error;
    pthread_mutex_t lock;       /* a change of the next two needs refresh_lock as well */
    struct schema_state *state; /* NULL before the first use */
    int64_t current_us;         /* the state has all that was committed before this time */
};

/* Borrows `api`, whose parts need not exist yet. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status schema_store_new(const struct api_env *api, struct schema_store **ret);
void schema_store_free(struct schema_store *store); /* accepts NULL */

/* Gets a state with all changes that were committed before since_us. After an error it gets the last known
 * state, or NULL. The caller releases it. */
enum kafka_error schema_store_read(struct schema_store *store, int64_t since_us, struct schema_state **ret);
/* Returns a state for lookups by id, or NULL. It may be SCHEMA_RECENT_US old, and older while the leader does
 * not respond. It never waits for the refresh of another thread. */
struct schema_state *schema_store_recent(struct schema_store *store);

/* Returns the last known state, or NULL, and never reads the topic. The caller releases it. */
struct schema_state *schema_store_known(struct schema_store *store);

/* The changes of one broker take turns, so that they do not fail each other's conditions. Returns false if
 * the turn has not come within some seconds. */
MUST_CHECK bool schema_store_begin_change(struct schema_store *store);
/* Returns how long a change must pause at the start of its turn. The leader's own changes need no round
 * trips, so a series of them would otherwise always beat the other brokers. */
int64_t schema_store_yield_us(const struct schema_store *store);
void schema_store_end_change(struct schema_store *store);

/* Returns the broker's copy. */
static inline struct schema_store *schema_store_of(const struct api_env *api)
{
    return service_state(api, "schemas");
}

#endif
