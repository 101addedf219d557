/* What coordinator.c and slot.c share; everybody else includes coordinator.h. */
#ifndef PENSTOCK_BROKER_COORDINATOR_COORDINATOR_INTERNAL_H
#define PENSTOCK_BROKER_COORDINATOR_COORDINATOR_INTERNAL_H

#include "broker/coordinator/coordinator.h"
#include "broker/partition/partition.h"

#include <pthread.h>
#include <stdatomic.h>

struct metadata_partition;

/* The wait for what a shard has written.  Owner: the slot's thread; while it is open, `promise`, `partition`
 * and `error` are others'. */
struct slot_commit {
    struct partition_promise promise;
    struct partition *partition; /* referenced */
    int16_t error;
    struct mail ended;
    uint64_t turn;    /* the shard's last before the wait */
    int64_t asked_us; /* when the first of these writes began */
    bool is_open;
    bool is_stale;    /* the shard is gone that wants to know */
    bool is_synced;   /* of writes after that: the disk must have them */
    int64_t begun_us; /* when the first of them began; 0: there were none */
};

/* A partition of the topic, whoever leads it.  Owner: its thread; `loading` lends `fresh` to a worker. */
struct slot {
    struct coordinator *coordinator;
    struct shard_thread *thread;
    int32_t partition;
    int32_t leader_epoch; /* the newest we have heard of; -1: none */
    bool is_led;          /* by this node, under leader_epoch: a shard is there, or will be */
    struct shard *shard;  /* NULL: not loaded */
    bool touched;         /* in this turn: something may wait in its outbox */
    bool loading;
    int64_t retry_ms; /* monotonic; not loaded before */
    struct shard *fresh;
    enum pst_status load_status;
    _Atomic bool stop_loading;
    struct worker_job job;
    struct mail loaded;
    struct slot_commit commit;
};

/* A thread and its shards: partitions index, index + thread_count, ... */
struct shard_thread {
    struct coordinator *coordinator;
    unsigned index;
    pthread_t id;
    struct mailbox *box;
    struct mail stop;
    struct slot **slots;
    uint32_t slot_count;
    struct uuid topic_id;
    const struct metadata_image *image; /* held */
    struct durations writes;
    bool started;
};

struct coordinator {
    struct coordinator_settings settings;
    struct shard_env env;
    _Atomic int32_t partition_count;
    _Atomic unsigned loading; /* slots */
    _Atomic bool stopping;
    struct shard_thread *threads;
};

static inline struct str internal_topic(const struct coordinator *coordinator)
{
    return str_of(coordinator->settings.kind->topic);
}

static inline int64_t coordinator_time_ms(const struct coordinator *coordinator)
{
    return clock_monotonic_us(coordinator->settings.clock) / 1000;
}

/* ---- slots ---- */

/* NULL: the topic has no such partition.  Thread: the partition's. */
static inline struct slot *coordinator_slot(const struct coordinator *coordinator, int32_t partition)
{
    unsigned threads = coordinator->settings.thread_count;
    const struct shard_thread *thread = &coordinator->threads[(unsigned)partition % threads];
    uint32_t index = (uint32_t)partition / threads;

    return index < thread->slot_count ? thread->slots[index] : NULL;
}

/* NULL: out of memory. */
struct slot *slot_new(struct shard_thread *thread, int32_t partition);
/* What the metadata says.  A new leader epoch ends what was there; an older one is ignored. */
void slot_assign(struct slot *slot, const struct metadata_partition *assigned);
/* Ends the shard if its leader epoch is over.  Due before slot_assign, which begins the next. */
void slot_resign(struct slot *slot, const struct metadata_partition *assigned);
/* The partition is gone; another may come in its place. */
void slot_forget(struct slot *slot);
/* KAFKA_NONE: slot->shard takes requests. */
int16_t slot_status(const struct slot *slot);
/* The shard is no good any more: it is thrown away, and loaded again a second later. */
void slot_fail(struct slot *slot, int16_t error);
/* Writes what waits in the shard's outbox, which may end the shard. */
void slot_flush(struct slot *slot);
/* Runs the timers that are due, flushes, loads.  Returns when it must be served again. */
int64_t slot_serve(struct slot *slot, int64_t now_ms);
/* Ends the shard and whoever waits in it. */
void slot_unload(struct slot *slot);

/* After a flush: sees to it that the shard hears when what it has written is committed. */
void slot_await_commit(struct slot *slot);
/* At the end: nobody will tell. */
void slot_cancel_commit(struct slot *slot);

/* For struct shard_env; arg: the coordinator. */
bool slot_is_writable(void *arg, const struct shard *shard);
int16_t slot_write(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes, uint32_t txn_guard);
int16_t slot_write_marker(void *arg, struct shard *shard, const struct txn_marker *marker);

#endif
