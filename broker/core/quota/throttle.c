#include "broker/core/quota/throttle.h"

/* The client that this thread's time is charged to. */
static _Thread_local struct {
    struct quota_client *client; /* a reference; NULL if the time is not charged */
    int64_t since_us;
} work;

static void wait_for(struct throttle *throttle, enum quota_kind kind, int32_t wait_ms)
{
    int64_t until_ms = wait_ms > 0 ? quota_client_clock_us(throttle->client) / 1000 + wait_ms : 0;

    if (until_ms <= throttle->until_ms)
        return;
    throttle->until_ms = until_ms;
    throttle->kind = kind;
}

void throttle_use(struct throttle *throttle, enum quota_kind kind, int64_t amount)
{
    wait_for(throttle, kind, quota_client_use(throttle->client, kind, amount));
}

bool throttle_mutate(struct throttle *throttle, uint32_t partitions, bool strict)
{
    int32_t wait_ms;
    bool done;

    if (throttle->client == NULL)
        return true;
    done = quota_client_mutate(throttle->client, partitions, strict, &wait_ms);
    wait_for(throttle, QUOTA_MUTATION, wait_ms);
    return done;
}

int32_t throttle_left_ms(const struct throttle *throttle)
{
    int64_t left_ms =
        throttle->until_ms == 0 ? 0 : throttle->until_ms - quota_client_clock_us(throttle->client) / 1000;

    return left_ms > 0 ? (int32_t)left_ms : 0;
}

int32_t throttle_begin_wait(const struct throttle *throttle)
{
    int32_t left_ms = throttle_left_ms(throttle);

    if (left_ms > 0)
        quota_client_note_wait(throttle->client, throttle->kind, left_ms);
    return left_ms;
}

/* ---- thread time ---- */

static int64_t worked_us(void)
{
    int64_t now_us = quota_client_clock_us(work.client);
    int64_t worked = now_us - work.since_us;

    work.since_us = now_us;
    return worked;
}

bool work_begin(struct quota_client *client)
{
    if (client == NULL || work.client != NULL || !quota_client_is_limited(client, QUOTA_REQUEST))
        return false;
    work.client = quota_client_ref(client);
    work.since_us = quota_client_clock_us(client);
    return true;
}

void work_end(void)
{
    if (work.client == NULL)
        return;
    quota_client_add(work.client, QUOTA_REQUEST, worked_us());
    quota_client_unref(work.client);
    work.client = NULL;
}

void throttle_use_work(struct throttle *throttle)
{
    if (quota_client_is_limited(throttle->client, QUOTA_REQUEST))
        throttle_use(throttle, QUOTA_REQUEST, work.client == throttle->client ? worked_us() : 0);
}
