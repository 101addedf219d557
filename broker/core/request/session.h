/* The API layer's state per connection and per loop. Owner: the connection's loop. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_SESSION_H
#define PENSTOCK_BROKER_CORE_REQUEST_SESSION_H

#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/request/call.h"
#include "broker/core/request/request_errors.h"
#include "common/meter/durations.h"

#define CALLS_POOLED_MAX 64 /* finished calls kept per loop: their arenas hold 16 KB each */

struct session {
    struct api_env *env;
    struct conn *conn;
    struct list calls;                 /* in progress, oldest first */
    struct principal *principal;       /* the session holds a reference */
    struct quota_client *quota_client; /* cached from the last lookup; NULL before the first */
    unsigned calls_open;
    unsigned calls_exclusive; /* calls without API_OVERLAP, or after call_set_exclusive; at most 1 */
    uint16_t listener;
    bool open;                 /* requests are served: the client has authenticated, or does not need to */
    struct sasl_session *auth; /* see sasl.h; NULL if the listener does not use SASL */
    /* closes the connection's share sessions (broker/core/api/share); NULL until it has sent a ShareFetch */
    struct share_connection *share;
    struct disk_pause disk_pause;
    /* what the client reports about itself, for operators; null until it has done so */
    struct str client_id;
    struct str software;
    struct str software_version;
};

/* Stores a copy of the string, truncated if it is long. */
void session_note_text(struct str *stored, struct str text);

/* Creates the session (the conn_data) of an internal connection, on which `principal` is served without
 * authentication. Returns NULL if memory runs out. */
struct session *session_new_internal(struct api_env *env, struct principal *principal);
void session_free(struct session *session); /* the session must have no calls; accepts NULL */

/* Returns true if the client has authenticated, or if its listener does not require that. */
bool session_is_open(const struct session *session);

struct api_loop {
    struct loop *loop;
    struct list calls_free; /* pooled struct call */
    unsigned calls_free_count;
    size_t response_bytes_max;      /* limit for one response, and for the structs it is encoded from */
    struct list fetches_ready;      /* parked fetches woken in this loop iteration (fetch.c) */
    struct produce_burst *produces; /* see produce_burst.c; NULL until first used */
    struct durations times[REQUEST_KEYS];
};

struct api_loop *call_api_loop(const struct call *call);
MUST_CHECK enum pst_status api_loop_new(struct loop *loop, struct api_loop **ret);
/* Call it after the loop has stopped. */
void api_loop_free(struct api_loop *api_loop);
/* Returns the durations of an API's requests since the broker started. Any thread, until the loops are
 * freed. */
struct duration_sums api_loops_times(struct api_loop *const *loops, unsigned count, int16_t key);
/* Counts, as a Produce request, the appends that a service has made for a user without one. Any thread. */
void note_direct_produce_time(int64_t duration_us);

/* Creates a call in the session's list, without a response slot. Returns NULL if memory runs out. */
struct call *call_new(struct session *session, const struct api_row *row);
/* Creates a call with the user, client id and quotas of `origin`, which must still have its session. The
 * connection does not wait for the new call, and only its on_response sees the response. The caller sets
 * `request` and `version`. Returns NULL if memory runs out. */
struct call *call_new_detached(const struct call *origin, const struct api_row *row);
/* Records the length of the call's frame. The arena's budget grows by enough for a copy, and a large
 * API_IN_PLACE frame counts as frame memory until the call ends. */
void call_set_frame(struct call *call, size_t length);
/* Called once the request is decoded. From then on the arena's budget is that of a response, whose size
 * grows with the cluster. */
void call_begin_response(struct call *call);

/* Counts the errors of a response, and notes which client got them. call_respond does this itself. */
void call_note_errors(const struct call *call, const void *response);

/* ---- quotas (call_quota.c) ---- */

/* Looks up the client's quotas once the request is decoded. Loop thread. */
void call_find_quotas(struct call *call);
/* Counts an idempotency key, or returns false if the user sends too many; see quota/key_rate.h. */
bool call_may_send_key(const struct call *call);
/* Runs handler(call) and charges the time to the client's request quota. */
void call_work_counted(struct call *call, api_handler handler);

static inline void call_work(struct call *call, api_handler handler)
{
    if (call->throttle.client == NULL)
        handler(call);
    else
        call_work_counted(call, handler);
}

/* The on_sent callback of struct conn_owner: charges the time spent sending responses to the request
 * quota. */
void session_on_sent(struct conn *conn, int64_t taken_us);
/* Returns `response`, or a copy with the throttle time set if the client is throttled. */
const void *call_throttle(struct call *call, const void *response);

/* Called when the connection has closed. Parked calls are cancelled; calls on other threads end without a
 * response once they are back on their loop. */
void session_closed(struct session *session);

/* The callbacks of every Kafka listener. conn_listener_data is a struct listener_context. */
extern const struct conn_owner api_conn_owner;

struct listener_context {
    struct api_env *env;
    uint16_t index; /* among the broker's listeners */
    bool is_inter_broker;
};

#endif
