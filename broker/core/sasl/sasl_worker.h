/* A thread for the SASL steps that may block. Each listener with such a mechanism has its own, so that
 * neither a file that hangs nor a flood of tokens delays other work.
 *
 * Threads: sasl_worker_new and sasl_worker_free run on the thread that starts and stops the broker. */
#ifndef PENSTOCK_BROKER_CORE_SASL_SASL_WORKER_H
#define PENSTOCK_BROKER_CORE_SASL_SASL_WORKER_H

#include "broker/core/sasl/sasl.h"
#include "common/os/workers.h"

#define SASL_WORKER_BYTES_MAX (16u << 20) /* for waiting steps; one client address gets a quarter */

struct sasl_worker;

/* One step. The owner embeds it, and sets all public fields but `outcome`. */
struct sasl_job {
    struct sasl_exchange *exchange;
    struct str token;
    struct sasl_step step;
    enum sasl_outcome outcome;
    /* Exactly one of these runs, on the worker, and gives the job back to its owner. Neither may block. */
    void (*on_done)(struct sasl_job *job);
    void (*on_abandoned)(struct sasl_job *job);

    /* private */
    struct sasl_worker *worker;
    struct worker_job work;
    size_t *host_bytes;
    _Atomic bool is_abandoned;
};

/* Returns PST_NOMEM or PST_IO if the thread cannot be started. */
MUST_CHECK enum pst_status sasl_worker_new(struct sasl_worker **ret);
/* All jobs must be done or abandoned. Returns false if a step still blocks after a second. The worker and the
 * step's mechanism must then stay until the process ends. Accepts NULL. */
MUST_CHECK bool sasl_worker_free(struct sasl_worker *worker);

/* Returns false, and does nothing, if too many steps wait. `host` is the client's address. Any thread. */
MUST_CHECK bool sasl_worker_submit(struct sasl_worker *worker, struct str host, struct sasl_job *job);
/* Afterwards, on_done has either returned or will never run. Does not wait for the step. Any thread. */
void sasl_job_abandon(struct sasl_job *job);

#endif
