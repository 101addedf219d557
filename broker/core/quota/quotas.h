/* Kafka's client quotas: bytes, thread time, partition mutations and new connections.
 *
 * Each request looks up its client's limits once, and then records its usage. If no client has a limit,
 * the lookup is one atomic load. Otherwise the session caches the result until the quotas change, so a
 * change applies from the next request.
 *
 * Threads: quotas_follow runs on the control thread, quotas_client on the session's loop, and the rest on
 * any. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_QUOTAS_H
#define PENSTOCK_BROKER_CORE_QUOTA_QUOTAS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/core/quota/limits.h"
#include "common/os/clock.h"
#include "protocol/access/principal.h"

#include <sys/socket.h>

struct quotas;

/* The clock must outlive the result. */
MUST_CHECK enum pst_status quotas_new(const struct broker_options *options, const struct clock *clock,
                                      struct quotas **ret);
/* The caller must have dropped all references to clients. */
void quotas_free(struct quotas *quotas); /* accepts NULL */
/* A metadata_subscriber. `delta` is NULL for the first image. */
void quotas_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

/* How often this quota has throttled clients since startup, and for how long in total. */
struct quota_waits {
    uint64_t count;
    uint64_t ms;
};
struct quota_waits quotas_waits(const struct quotas *quotas, enum quota_kind kind);

/* ---- clients: a user with a client id ---- */

struct quota_client;

/* Returns true if any client has a limit. `quotas` may be NULL. */
bool quotas_limit_clients(const struct quotas *quotas);
/* Returns a reference to the client's limits, or NULL if it has none or memory ran out. `*cached` is
 * the session's cache: it starts as NULL, and the session finally passes it to quota_client_unref. */
struct quota_client *quotas_client(struct quotas *quotas, struct quota_client **cached,
                                   struct principal *principal, struct str client_id);
struct quota_client *quota_client_ref(struct quota_client *client);
void quota_client_unref(struct quota_client *client); /* accepts NULL */

int64_t quota_client_clock_us(const struct quota_client *client);
bool quota_client_is_limited(const struct quota_client *client, enum quota_kind kind);
/* Records `amount`: bytes for QUOTA_PRODUCE and QUOTA_FETCH, microseconds for QUOTA_REQUEST. Returns the
 * throttle time in ms, or 0 if the client is within its limit or has none. */
int32_t quota_client_use(struct quota_client *client, enum quota_kind kind, int64_t amount);
/* Records usage without checking the limit. A negative amount refunds usage. */
void quota_client_add(struct quota_client *client, enum quota_kind kind, int64_t amount);
/* Returns how much an idle client can use at once without being throttled, or INT64_MAX without a limit. */
int64_t quota_client_burst(const struct quota_client *client, enum quota_kind kind);
/* Records created or deleted partitions. Returns false if they are rejected, which happens only with
 * `strict`. */
bool quota_client_mutate(struct quota_client *client, uint32_t partitions, bool strict, int32_t *ret_wait_ms);
/* Records for the metrics that this quota has throttled the client. */
void quota_client_note_wait(struct quota_client *client, enum quota_kind kind, int32_t wait_ms);

/* ---- addresses ---- */

/* Checks a new connection against its address's quota. Returns 0 to admit it, or the ms for which to hold
 * it before closing it unserved. `arg` is the struct quotas. */
int32_t quotas_admit(void *arg, const struct sockaddr_storage *peer);

#endif
