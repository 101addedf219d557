/* What the API layer keeps per connection, and per loop.  Owner: the connection's loop. */
#ifndef PENSTOCK_BROKER_REQUEST_SESSION_H
#define PENSTOCK_BROKER_REQUEST_SESSION_H

#include "broker/request/call.h"
#include "broker/request/request_errors.h"
#include "common/meter/durations.h"

#define CALLS_POOLED_MAX 64 /* finished calls kept per loop: their arenas hold 16 KB each */

struct session {
    struct api_env *env;
    struct conn *conn;
    struct list calls;                 /* in progress, oldest first */
    struct principal *principal;       /* referenced */
    struct quota_client *quota_client; /* as last looked up; NULL: not yet */
    unsigned calls_open;
    unsigned calls_exclusive; /* of rows without API_OVERLAP, or made so: at most 1 */
    uint16_t listener;
    bool open;           /* requests are served: the client has logged in, or need not */
    struct login *login; /* sasl.h; NULL: its listener asks for none */
    /* what the client says of itself, for operators; null: nothing yet */
    struct str client_id;
    struct str software;
    struct str software_version;
};

/* Keeps a copy of the text, and of a long one its beginning. */
void session_note_text(struct str *kept, struct str text);

/* For a connection of our own, on which this principal is served at once; its conn_data.  NULL: out of
 * memory. */
struct session *session_new_inside(struct api_env *env, struct principal *principal);
void session_free(struct session *session); /* one without calls; NULL is fine */

/* Whether the client has logged in, where its listener asks for it. */
bool session_is_open(const struct session *session);

struct api_loop {
    struct loop *loop;
    struct list calls_free; /* pooled struct call */
    unsigned calls_free_count;
    size_t answer_bytes_max;        /* of one answer, and of what it is made from */
    struct list fetches_ready;      /* parked fetches woken in this turn (fetch.c) */
    struct produce_round *produces; /* produce_round.c; NULL: none yet */
    struct durations times[REQUEST_KEYS];
};

struct api_loop *call_api_loop(const struct call *call);
MUST_CHECK enum pst_status api_loop_new(struct loop *loop, struct api_loop **ret);
/* After the loop has stopped. */
void api_loop_free(struct api_loop *api_loop);
/* How long the requests of an API took since the start.  Any thread, until the loops are freed. */
struct duration_sums api_loops_times(struct api_loop *const *loops, unsigned count, int16_t key);

/* NULL: out of memory.  The call is in the session's list, without slot. */
struct call *call_new(struct session *session, const struct api_row *row);
/* Says how long the call's frame is: the arena gets room for a copy, and a large copy counts as frame memory
 * until the call ends. */
void call_set_frame(struct call *call, size_t length);
/* The request has been read: from now on the arena is for the answer, which grows with the cluster. */
void call_begin_answer(struct call *call);

/* ---- quotas (call_quota.c) ---- */

/* Finds what limits the caller; the request has been read.  Loop thread. */
void call_find_quotas(struct call *call);
/* Runs handler(call); the time counts for the caller. */
void call_work_counted(struct call *call, api_handler handler);

static inline void call_work(struct call *call, api_handler handler)
{
    if (call->throttle.client == NULL)
        handler(call);
    else
        call_work_counted(call, handler);
}

/* Answers have been sent: that time counts, too.  Of struct conn_owner. */
void session_on_sent(struct conn *conn, int64_t taken_us);
/* The response, or a copy that also says how long the client is throttled. */
const void *call_throttle(struct call *call, const void *response);

/* The connection is gone: parked calls are cancelled, calls on other threads end without an answer once they
 * are back on their loop. */
void session_closed(struct session *session);

/* The callbacks every listener of the broker is opened with; conn_listener_data is a struct listener_context.
 */
extern const struct conn_owner api_conn_owner;

struct listener_context {
    struct api_env *env;
    uint16_t index; /* among the broker's listeners */
};

#endif
