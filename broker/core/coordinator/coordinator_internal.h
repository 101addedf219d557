/* Shared by coordinator.c, slot.c and slot_log.c. All other files include coordinator.h. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_COORDINATOR_INTERNAL_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_COORDINATOR_INTERNAL_H

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/partition/partition.h"
#include "protocol/error_codes.h"

#include <pthread.h>
#include <stdatomic.h>

struct metadata_partition;

/* The wait until a shard's writes are committed. The slot's thread owns it, except that other threads use
 * the ack, `partition` and `error` while is_open is set. */
struct slot_commit {
    struct pending_ack ack;
    struct partition *partition; /* a reference */
    enum kafka_error error;
    struct mail ended;
    uint64_t turn;          /* the shard's last turn before the wait */
    int64_t first_write_us; /* when the first of the awaited writes began */
    bool is_open;
    bool is_stale;    /* the shard that started the wait is gone */
    int64_t begun_us; /* when the first write since the wait began started; 0 if none */
};

/* One partition of the topic, whichever broker leads it. Its thread owns it, but a worker owns `fresh`
 * while `loading` is set. */
struct slot {
    struct coordinator *coordinator;
    struct shard_thread *thread;
    int32_t partition;
    int32_t leader_epoch; /* the latest known epoch, or -1 */
    bool is_led;          /* this broker leads in leader_epoch, so a shard is or will be loaded */
    bool has_followed;    /* as in struct shard */
    struct shard *shard;  /* NULL if not loaded */
    bool touched;         /* used in this turn, so its outbox may need a flush */
    bool loading;
    int64_t retry_ms; /* monotonic time before which it is not loaded */
    struct shard *fresh;
    enum pst_status load_status;
    _Atomic bool stop_loading;
    struct worker_job job;
    struct mail loaded;
    struct slot_commit commit;
};

/* A thread and its shards, for the partitions index, index + thread_count, ... */
struct shard_thread {
    struct coordinator *coordinator;
    unsigned index;
    pthread_t id;
    struct mailbox *box;
    struct mail stop;
    struct slot **slots;
    uint32_t slot_count;
    struct uuid topic_id;
    const struct metadata_image *image; /* a reference */
    struct durations writes;
    bool started;
};

struct coordinator {
    struct coordinator_settings settings;
    struct shard_env env;
    _Atomic int32_t partition_count;
    _Atomic unsigned loading; /* number of slots being loaded */
    _Atomic bool stopping;
    _Atomic bool is_running;    /* the threads have been started */
    pthread_mutex_t start_lock; /* orders a late start before coordinator_stop */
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

/* Returns NULL if the topic has no such partition. Call it on the partition's thread. */
static inline struct slot *coordinator_slot(const struct coordinator *coordinator, int32_t partition)
{
    unsigned threads = coordinator->settings.thread_count;
    const struct shard_thread *thread = &coordinator->threads[(unsigned)partition % threads];
    uint32_t index = (uint32_t)partition / threads;

    return index < thread->slot_count ? thread->slots[index] : NULL;
}

/* Returns NULL if out of memory. */
struct slot *slot_new(struct shard_thread *thread, int32_t partition);
/* Applies the partition's state from the metadata. A new leader epoch starts a load if this broker leads;
 * any other is ignored. */
void slot_assign(struct slot *slot, const struct metadata_partition *assigned);
/* Unloads the shard if its leader epoch is over. Call it before slot_assign, which loads the next one. */
void slot_resign(struct slot *slot, const struct metadata_partition *assigned);
/* Resets the slot after its partition was deleted. A new partition may take its place. */
void slot_forget(struct slot *slot);
/* Returns KAFKA_NONE if slot->shard accepts requests, and otherwise the error for them. */
enum kafka_error slot_status(const struct slot *slot);
/* Discards the shard as invalid. It is reloaded a second later. */
void slot_fail(struct slot *slot, enum kafka_error error);
/* Flushes the shard's outbox. A failure discards the shard. */
void slot_flush(struct slot *slot);
/* Runs due timers, flushes, and starts a load if needed. Returns the time at which to call it again. */
int64_t slot_serve(struct slot *slot, int64_t now_ms);
/* Frees the shard and fails the requests that wait in it. */
void slot_unload(struct slot *slot);

/* Call it after a flush. Arranges for the shard to be notified when its writes are committed. */
void slot_await_commit(struct slot *slot);
/* Cancels the wait at shutdown, when no commit will come. */
void slot_cancel_commit(struct slot *slot);

/* Callbacks for struct shard_env; `arg` is the coordinator. */
bool slot_is_writable(void *arg, const struct shard *shard);
enum kafka_error slot_write(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes,
                            uint32_t txn_guard);
enum kafka_error slot_write_marker(void *arg, struct shard *shard, const struct txn_marker *marker);

#endif
