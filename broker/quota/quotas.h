/* What clients may use up: bytes, time of threads, changes of the cluster, connections (Kafka's client
 * quotas).
 *
 * A request asks once what limits its client, and counts what it uses up.  Where nobody has a limit that
 * costs one look; else a session remembers the answer until quotas change, so they hold from the next request
 * on.
 *
 * Threads: quotas_follow: control; quotas_client: the session's loop; all others: any. */
#ifndef PENSTOCK_BROKER_QUOTA_QUOTAS_H
#define PENSTOCK_BROKER_QUOTA_QUOTAS_H

#include "broker/metadata/image/image.h"
#include "broker/options/options.h"
#include "broker/quota/limits.h"
#include "broker/security/principal.h"
#include "common/os/clock.h"

#include <sys/socket.h>

struct quotas;

/* The clock is borrowed for life. */
MUST_CHECK enum pst_status quotas_new(const struct broker_options *options, const struct clock *clock,
                                      struct quotas **ret);
/* Nobody may refer to a client of it any more. */
void quotas_free(struct quotas *quotas); /* NULL is fine */
/* A metadata_subscriber; `delta` NULL: the first image. */
void quotas_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

/* How often clients had to wait for this quota since the start, and for how long all together. */
struct quota_waits {
    uint64_t count;
    uint64_t ms;
};
struct quota_waits quotas_waits(const struct quotas *quotas, enum quota_kind kind);

/* ---- clients: a user with a client id ---- */

struct quota_client;

/* Whether any client has a limit.  `quotas` may be NULL. */
bool quotas_limit_clients(const struct quotas *quotas);
/* What limits the client, referenced; NULL: nothing does (or there is no memory to say so).  `*remembered` is
 * the session's: NULL at first, in the end given to quota_client_unref. */
struct quota_client *quotas_client(struct quotas *quotas, struct quota_client **remembered,
                                   struct principal *principal, struct str client_id);
struct quota_client *quota_client_ref(struct quota_client *client);
void quota_client_unref(struct quota_client *client); /* NULL is fine */

int64_t quota_client_clock_us(const struct quota_client *client);
bool quota_client_is_limited(const struct quota_client *client, enum quota_kind kind);
/* Counts `amount`: bytes of QUOTA_PRODUCE and QUOTA_FETCH, microseconds of QUOTA_REQUEST.  For how many ms
 * the client is to be kept from going on; 0: it is within its limit, or has none. */
int32_t quota_client_use(struct quota_client *client, enum quota_kind kind, int64_t amount);
/* The same without asking; negative: takes back what was not used after all. */
void quota_client_add(struct quota_client *client, enum quota_kind kind, int64_t amount);
/* The most that one who was quiet before can use at once without having to wait; INT64_MAX: no limit. */
int64_t quota_client_burst(const struct quota_client *client, enum quota_kind kind);
/* Counts partitions that are created or deleted.  False: refused, which only happens to a strict one. */
bool quota_client_mutate(struct quota_client *client, uint32_t partitions, bool strict, int32_t *ret_wait_ms);
/* The client has been told to wait, for this quota. */
void quota_client_note_wait(struct quota_client *client, enum quota_kind kind, int32_t wait_ms);

/* ---- addresses ---- */

/* A connection has come from there.  0: it is welcome; else it is to be held for so many ms, and closed
 * unserved.  `arg`: the quotas. */
int32_t quotas_admit(void *arg, const struct sockaddr_storage *peer);

#endif
