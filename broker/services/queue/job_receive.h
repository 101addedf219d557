/* A receive while it has no thread. It asks the topic's leaders in turn, and takes the jobs of the first that
 * has some. Otherwise it waits. For all its waiting receives, a member has one fetch that waits at each
 * leader: the poll. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_RECEIVE_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_RECEIVE_H

#include "broker/services/http/http_call.h"
#include "broker/services/queue/job_fetch.h"
#include "broker/services/queue/receipt_list.h"
#include "protocol/error_codes.h"

/* It lives in the call's arena, and is call->state. Owner: the HTTP server's thread until `done`. */
struct job_receive {
    struct http_call *call;
    struct str group;
    struct str topic;
    bool is_of_queue; /* the route is below /queues */
    int32_t jobs_max;
    int32_t wait_ms;
    /* The jobs to accept meanwhile, or NULL. Their results are there before `done`, and an error that is
     * worth another attempt ends the wait. */
    struct receipt_list *accepted;
    http_step done; /* it must check the permissions again */

    /* out */
    struct job_fetch *fetch; /* NULL without jobs; it may have more than jobs_max; `done` frees it */
    enum kafka_error error;  /* without jobs: why there may be some nevertheless */
    bool has_waited;
    bool is_brief; /* `done` runs on the HTTP server's thread, and must not block */

    /* `done` sets these */
    uint32_t sent_count;
    int32_t lock_ms;

    /* private */
    struct queue_member *member; /* a reference */
    struct quota_client *quota;  /* a reference, or NULL */
    int32_t bytes_max;
    struct mail mail;
    struct mail accepted_mail;
    struct list link; /* in one of the member's lists */
    struct event *timer;
    int64_t begun_ms;
    int32_t leader;        /* the one that was asked last */
    unsigned leaders_left; /* in this round */
    bool is_accepting;     /* `accepted` is under way */
    bool is_finished;      /* the receive waits only for that */
    bool must_not_wait;
    bool is_busy; /* counted in member->busy_count */
};

/* Suspends the call, and later resumes it with `done`. The caller has checked the user's permissions. Returns
 * false, and does neither, if out of memory. Thread: the handler's. */
MUST_CHECK bool job_receive_start(struct job_receive *receive);
/* For `done`, after it has freed a fetch that had only gaps: drops the response, and continues the receive as
 * above. Returns false, and changes nothing, if the receive's time is over. */
MUST_CHECK bool job_receive_repeat(struct job_receive *receive);

/* Tells the user's member about the jobs that were finished or extended. Thread: the HTTP server's. */
void job_receive_note_acks(struct principal *user, const struct job_acks *acks);

#endif
