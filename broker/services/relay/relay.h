/* The relay delivers scheduled records and fills filtered topics (README.md). It has one thread, which starts
 * when the metadata first has such a topic. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_RELAY_H
#define PENSTOCK_BROKER_SERVICES_RELAY_RELAY_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/service/service.h"
#include "common/meter/durations.h"

struct authorizer;
struct quotas;
struct relay;
struct relay_query;

/* Returns NULL if out of memory. */
struct relay *relay_new(const struct internal_producer *env, const struct log_env *logs,
                        struct workers *control, struct quotas *quotas, const struct authorizer *authorizer);
/* A metadata subscriber, which must come after the one that gives the partitions their roles. `arg` is the
 * relay. */
void relay_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);
/* Ends the thread, which releases its partitions. Accepts NULL. */
void relay_stop(struct relay *relay);
/* Frees the tasks that had mail or an operation. Call it after relay_stop, once the peers have stopped and no
 * ack is pending. */
void relay_drain(struct relay *relay);
/* Includes relay_drain. Accepts NULL. */
void relay_free(struct relay *relay);

/* The state of a topic, summed over the partitions that this broker leads. */
struct relay_status {
    char topic[250];
    bool is_copy;       /* it describes penstock.copy.of instead of penstock.deliver.to */
    int32_t partitions; /* for a copy: partitions of the source */
    int64_t waiting; /* records that are not delivered yet, or offsets that are not copied yet; -1: unknown */
    int64_t next_due_ms; /* of the first waiting record; INT64_MAX: none, or unknown */
    int64_t moved;       /* records delivered or copied since this broker began to lead */
    int64_t lateness_ms; /* the largest lateness in the last batch of any partition; -1: there was none */
    const char *problem; /* static; why records do not move; NULL: nothing is wrong */
    /* Since when a partition has had a problem or long overdue records, by the monotonic clock; INT64_MAX:
     * none has. */
    int64_t held_up_since_us;
};

/* Returns a malloc'ed array, sorted by topic, or NULL with a count of 0 if there is none or memory runs out.
 * `topic_id` selects one topic; NULL selects all. Any thread. */
struct relay_status *relay_statuses(struct relay *relay, const struct uuid *topic_id, unsigned *ret_count);
/* Gets the state of one waiting partition. Returns false if this broker does not deliver its records. Any
 * thread that may block. */
bool relay_delivery_status(struct relay *relay, const struct uuid *topic_id, int32_t partition,
                           struct relay_status *ret);
/* Returns true if there are links, but the thread could not be started. Any thread. */
bool relay_has_failed(const struct relay *relay);
/* Has the relay do the first step of a query (query.h) and then call query->asked, which must not block.
 * Returns false, and does neither, if the thread does not run. Any thread that may block. */
MUST_CHECK bool relay_ask(struct relay *relay, struct relay_query *query);
/* Adds the state of one partition to a sum. */
void relay_status_add(struct relay_status *sum, const struct relay_status *part);
/* Returns the time from when records were due until their target had them. Any thread. */
const struct durations *relay_lateness(const struct relay *relay);

/* Returns the relay of a broker that has started. */
static inline struct relay *relay_of(const struct api_env *api)
{
    return service_state(api, "relay");
}

#endif
