#include "broker/core/sasl/sasl_worker.h"

#include "common/os/clock.h"

#include <pthread.h>
#include <stdlib.h>

#define HOST_BUCKETS       256u
#define JOB_OVERHEAD_BYTES 2048u
#define STOP_WAIT_US       1000000

struct sasl_worker {
    struct workers *thread;
    pthread_mutex_t lock; /* guards the counts, and orders sasl_job_abandon with the callbacks */
    size_t bytes;
    size_t host_bytes[HOST_BUCKETS];
};

enum pst_status sasl_worker_new(struct sasl_worker **ret)
{
    struct sasl_worker *worker = calloc(1, sizeof *worker);
    enum pst_status status = worker == NULL ? PST_NOMEM : workers_new("sasl", 1, &worker->thread);

    if (status != PST_OK) {
        free(worker);
        return status;
    }
    pthread_mutex_init(&worker->lock, NULL);
    *ret = worker;
    return PST_OK;
}

bool sasl_worker_free(struct sasl_worker *worker)
{
    if (worker == NULL)
        return true;
    if (!workers_drain_until(worker->thread, clock_monotonic_us(&real_clock) + STOP_WAIT_US))
        return false;
    workers_free(worker->thread);
    pthread_mutex_destroy(&worker->lock);
    free(worker);
    return true;
}

static size_t sasl_job_bytes(const struct sasl_job *job)
{
    return job->token.length + JOB_OVERHEAD_BYTES;
}

static void run_sasl_job(struct worker_job *work)
{
    struct sasl_job *job = CONTAINER_OF(work, struct sasl_job, work);
    struct sasl_worker *worker = job->worker;

    if (!job->is_abandoned)
        job->outcome = job->exchange->step(job->exchange, job->token, &job->step);
    pthread_mutex_lock(&worker->lock);
    worker->bytes -= sasl_job_bytes(job);
    *job->host_bytes -= sasl_job_bytes(job);
    if (job->is_abandoned)
        job->on_abandoned(job);
    else
        job->on_done(job);
    pthread_mutex_unlock(&worker->lock);
}

bool sasl_worker_submit(struct sasl_worker *worker, struct str host, struct sasl_job *job)
{
    size_t bytes = sasl_job_bytes(job);
    bool has_room;

    job->worker = worker;
    job->work = (struct worker_job){.run = run_sasl_job};
    job->host_bytes = &worker->host_bytes[str_hash(host) % HOST_BUCKETS];
    job->is_abandoned = false;
    pthread_mutex_lock(&worker->lock);
    has_room = worker->bytes + bytes <= SASL_WORKER_BYTES_MAX &&
               *job->host_bytes + bytes <= SASL_WORKER_BYTES_MAX / 4;
    if (has_room) {
        worker->bytes += bytes;
        *job->host_bytes += bytes;
    }
    pthread_mutex_unlock(&worker->lock);
    if (has_room)
        workers_submit(worker->thread, &job->work);
    return has_room;
}

void sasl_job_abandon(struct sasl_job *job)
{
    struct sasl_worker *worker = job->worker;

    pthread_mutex_lock(&worker->lock);
    job->is_abandoned = true;
    pthread_mutex_unlock(&worker->lock);
}
