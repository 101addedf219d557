#include "broker/core/replication/fan_out.h"

static bool may_begin_item(const struct fan_out *fan)
{
    return fan->begun < fan->count && fan->running < FAN_OUT_WIDTH;
}

/* The caller holds `lock`. Each item asks for one more thread, so short items involve few threads. */
static void run_fan_items(struct fan_out *fan)
{
    while (may_begin_item(fan)) {
        unsigned index = fan->begun++;
        bool needs_help;

        fan->running++;
        needs_help = may_begin_item(fan);
        pthread_mutex_unlock(&fan->lock);
        if (needs_help)
            workers_submit_unless_queued(fan->pool, &fan->job);
        fan->run(fan->arg, index);
        pthread_mutex_lock(&fan->lock);
        fan->running--;
    }
}

static void help_fan_out(struct worker_job *job)
{
    struct fan_out *fan = CONTAINER_OF(job, struct fan_out, job);

    pthread_mutex_lock(&fan->lock);
    run_fan_items(fan);
    if (fan->running == 0)
        pthread_cond_signal(&fan->idle);
    pthread_mutex_unlock(&fan->lock);
}

void fan_out_init(struct fan_out *fan, struct workers *pool, fan_out_fn *run, void *arg)
{
    *fan = (struct fan_out){
        .pool = pool, .job = {.run = help_fan_out, .may_use_spare = true}, .run = run, .arg = arg};
    pthread_mutex_init(&fan->lock, NULL);
    pthread_cond_init(&fan->idle, NULL);
}

void fan_out_destroy(struct fan_out *fan)
{
    pthread_cond_destroy(&fan->idle);
    pthread_mutex_destroy(&fan->lock);
}

void fan_out_run(struct fan_out *fan, unsigned count)
{
    if (count == 0)
        return;
    pthread_mutex_lock(&fan->lock);
    fan->count = count;
    fan->begun = 0;
    run_fan_items(fan);
    while (fan->running > 0)
        pthread_cond_wait(&fan->idle, &fan->lock);
    pthread_mutex_unlock(&fan->lock);
}
