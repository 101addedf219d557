#include "broker/core/replication/sync_wait.h"

#include "common/os/turn.h"

#include <stdlib.h>

struct awaited_sync {
    struct pending_ack ack;
    struct partition *partition; /* referenced */
    struct sync_wait *wait;
    uint64_t number;
};

void sync_wait_init(struct sync_wait *wait, void (*done)(struct sync_wait *wait))
{
    *wait = (struct sync_wait){.done = done};
    pthread_mutex_init(&wait->lock, NULL);
}

void sync_wait_destroy(struct sync_wait *wait)
{
    pthread_mutex_destroy(&wait->lock);
}

void sync_wait_begin(struct sync_wait *wait)
{
    pthread_mutex_lock(&wait->lock);
    wait->number++;
    wait->left = 0;
    pthread_mutex_unlock(&wait->lock);
    turn_begin();
}

static void awaited_sync_ended(struct pending_ack *ack, enum kafka_error error)
{
    struct awaited_sync *sync = CONTAINER_OF(ack, struct awaited_sync, ack);
    struct sync_wait *wait = sync->wait;
    bool is_last;

    (void)error; /* after a failure the records stay hidden */
    pthread_mutex_lock(&wait->lock);
    is_last = sync->number == wait->number && --wait->left == 0 && wait->is_started;
    if (is_last)
        wait->is_started = false;
    pthread_mutex_unlock(&wait->lock);
    partition_unref(sync->partition);
    free(sync);
    if (is_last)
        wait->done(wait);
}

void sync_wait_add(struct sync_wait *wait, struct partition *partition)
{
    struct awaited_sync *sync;
    int64_t end_offset;

    if (!partition_sync_followed(partition, &end_offset) || (sync = malloc(sizeof *sync)) == NULL)
        return;
    *sync = (struct awaited_sync){
        .ack = {.end_offset = end_offset, .synced = true, .until_readable = true, .done = awaited_sync_ended},
        .partition = partition_ref(partition),
        .wait = wait};
    pthread_mutex_lock(&wait->lock);
    sync->number = wait->number;
    wait->left++;
    pthread_mutex_unlock(&wait->lock);
    partition_await_ack(partition, &sync->ack);
}

bool sync_wait_start(struct sync_wait *wait)
{
    bool is_started;

    turn_finish();
    pthread_mutex_lock(&wait->lock);
    is_started = wait->is_started = wait->left > 0;
    pthread_mutex_unlock(&wait->lock);
    return is_started;
}

bool sync_wait_give_up(struct sync_wait *wait)
{
    bool was_started;

    pthread_mutex_lock(&wait->lock);
    was_started = wait->is_started;
    wait->is_started = false;
    pthread_mutex_unlock(&wait->lock);
    return was_started;
}
