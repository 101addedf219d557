/* Leadership changes of a partition, and the leader's view of its followers. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/retention.h"
#include "broker/core/partition/isr_counts.h"
#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_internal.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static int64_t partition_now_ms(const struct partition *partition)
{
    return clock_monotonic_us(partition->env->clock) / 1000;
}

/* ---- the high watermark ---- */

/* Updates the flags that other threads read without a lock. The caller holds `lock`. */
static void publish_replication(struct partition *partition)
{
    const struct replication *replication = &partition->replication;
    int32_t in_sync = isr_size(replication);

    isr_counts_note(partition->in_sync, in_sync);
    partition->in_sync = in_sync;
    atomic_store(&partition->is_sole_isr_member, isr_is_leader_only(replication));
    atomic_store(&partition->is_under_min_isr, isr_is_under_min(replication));
}

/* Returns true if the high watermark moved. The caller holds `lock`. */
static bool advance_high_watermark_locked(struct partition *partition, struct log *log, struct list *ended)
{
    struct replication *replication = &partition->replication;

    if (replication->follower_count == 0 ||
        !isr_advance_high_watermark(replication, &partition->env->replicas, log_offsets(log).readable_end,
                                    partition_now_ms(partition)))
        return false;
    log_set_high_watermark(log, replication->high_watermark);
    partition_complete_acks(partition, ended);
    return true;
}

void partition_advance_high_watermark(struct partition *partition)
{
    struct list ended;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool moved;

    if (log == NULL)
        return;
    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    moved = advance_high_watermark_locked(partition, log, &ended);
    if (ASSERTIONS_ENABLED)
        partition_assert_invariants(partition);
    pthread_mutex_unlock(&partition->lock);
    partition_unpin_log(partition, pin);
    partition_run_ack_callbacks(&ended);
    if (moved)
        partition_wake(partition, EVENT_FOR_CONSUMERS);
}

bool partition_certain_offsets(struct partition *partition, struct log *log, struct log_offsets *ret)
{
    const struct replication *replication = &partition->replication;
    bool is_certain;

    pthread_mutex_lock(&partition->lock);
    *ret = log_offsets(log);
    is_certain =
        partition->env == NULL ||
        (replication->role == REPLICA_LEADER &&
         (replication->follower_count == 0 || replication->high_watermark >= replication->epoch_start));
    pthread_mutex_unlock(&partition->lock);
    return is_certain;
}

enum kafka_error partition_low_watermark(struct partition *partition, int64_t *ret)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    enum kafka_error error = KAFKA_NONE;

    *ret = -1;
    if (log == NULL)
        return KAFKA_KAFKA_STORAGE_ERROR;
    pthread_mutex_lock(&partition->lock);
    if (partition->env == NULL)
        *ret = log_offsets(log).start;
    else if (partition->replication.role == REPLICA_LEADER)
        *ret = isr_low_watermark(&partition->replication, &partition->env->replicas, log_offsets(log).start);
    else
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    pthread_mutex_unlock(&partition->lock);
    partition_unpin_log(partition, pin);
    return error;
}

bool partition_has_in_sync(struct partition *partition, int32_t broker_id)
{
    bool in_sync = false;

    pthread_mutex_lock(&partition->lock);
    for (int32_t i = 0; i < partition->replication.follower_count; i++)
        in_sync |= partition->replication.followers[i].id == broker_id &&
                   partition->replication.followers[i].in_sync;
    pthread_mutex_unlock(&partition->lock);
    return in_sync;
}

int32_t partition_choose_replica(struct partition *partition, int64_t offset,
                                 bool (*fits)(void *arg, int32_t broker_id), void *arg)
{
    int64_t most = -1;
    int32_t best = -1;

    pthread_mutex_lock(&partition->lock);
    for (int32_t i = 0; i < partition->replication.follower_count; i++) {
        const struct follower *follower = &partition->replication.followers[i];

        if (follower->in_sync && follower->has_fetched && follower->start_offset <= offset &&
            offset <= follower->end_offset && follower->end_offset > most && fits(arg, follower->id)) {
            most = follower->end_offset;
            best = follower->id;
        }
    }
    pthread_mutex_unlock(&partition->lock);
    return best;
}

/* ---- leadership ---- */

/* A standalone broker leads every partition, even one that used to have other replicas. */
static void assign_standalone(struct partition *partition, const struct metadata_partition *assigned,
                              int32_t min_in_sync)
{
    int32_t wanted = min_in_sync < assigned->replica_count ? min_in_sync : assigned->replica_count;

    atomic_store(&partition->leader_epoch, assigned->leader_epoch);
    atomic_store(&partition->leader, assigned->leader);
    atomic_store(&partition->is_under_min_isr, assigned->isr_count < wanted);
}

/* Without other replicas, the log's high watermark tracks its end offset. */
static void set_assigned_high_watermark(struct replication *replication, struct log *log, bool was_sole)
{
    bool is_sole = replication->role == REPLICA_LEADER && replication->follower_count == 0;

    if (is_sole || was_sole)
        replication->high_watermark = log_offsets(log).end;
    log_set_high_watermark(log, is_sole ? -1 : replication->high_watermark);
}

/* The caller holds `lock`. */
static void apply_role_to_log(struct partition *partition, enum role_change role_change, struct log *log)
{
    struct replication *replication = &partition->replication;

    if (role_change == ROLE_CHANGE_FAILED)
        LOG_ERROR(
            "partition.failed",
            "topic=%s partition=%d reason=\"out of memory, or more than %d replicas\" effect=\"this broker "
            "neither leads nor follows the partition\"",
            partition->topic, partition->index, REPLICAS_MAX);
    if (role_change == ROLE_UNCHANGED || log == NULL)
        return;
    if (role_change == ROLE_BECOMES_LEADER)
        isr_begin_epoch(replication, log_become_leader(log, replication->leader_epoch));
    else
        log_become_follower(log);
}

/* An unclean election among all replicas chooses the best log. One that leaves out a replica may not. */
static bool was_elected_without_a_replica(const struct partition *partition,
                                          const struct metadata_partition *assigned)
{
    const struct isr_env *env = &partition->env->replicas;

    if (assigned->unclean_epoch == 0 || assigned->unclean_epoch != assigned->leader_epoch)
        return false;
    for (int32_t i = 0; i < assigned->replica_count; i++) {
        if (assigned->replicas[i] != env->node_id &&
            env->find_broker(env->arg, assigned->replicas[i]).epoch < 0)
            return true;
    }
    return false;
}

/* The caller holds `lock`, and has called isr_assign. */
static void note_assignment(struct partition *partition, const struct metadata_partition *assigned,
                            struct log *log)
{
    if (assigned->partition_epoch < partition->replication.partition_epoch)
        return;
    replica_history_assign(&partition->history, assigned, partition->env->replicas.node_id);
    if (log != NULL)
        log_set_all_in_sync(log, assigned->isr_count == assigned->replica_count);
}

/* Moves finished acks to `ended`, and returns which waiters to wake. Followers are not woken if the leader
 * stays the same, because thousands of partitions may change their ISR at once. The caller holds `lock`. */
static enum partition_event assign_role(struct partition *partition,
                                        const struct metadata_partition *assigned, int32_t min_in_sync,
                                        struct list *ended)
{
    struct replication *replication = &partition->replication;
    bool was_sole = replication->role == REPLICA_LEADER && replication->follower_count == 0;
    struct log *log = partition_log(partition);
    enum role_change role_change = isr_assign(replication, &partition->env->replicas, assigned, min_in_sync,
                                              partition_now_ms(partition));

    if (replication->role != REPLICA_LEADER) {
        partition_fail_acks(partition, ended);
        atomic_store(&partition->is_led, false);
        /* An append that misses this flag lies below the first high watermark. */
    } else if (replication->follower_count > 0) {
        atomic_store(&partition->has_followers, true);
    }
    if (role_change != ROLE_UNCHANGED)
        partition->owner = NULL;
    apply_role_to_log(partition, role_change, log);
    if (role_change == ROLE_BECOMES_LEADER && log != NULL &&
        was_elected_without_a_replica(partition, assigned))
        partition_repeat_reset(partition, log, replication->leader_epoch);
    note_assignment(partition, assigned, log);
    if (log != NULL) {
        set_assigned_high_watermark(replication, log, was_sole);
        if (!advance_high_watermark_locked(partition, log, ended))
            partition_complete_acks(partition, ended); /* the followers may have been removed */
    }
    atomic_store(&partition->leader, replication->leader);
    atomic_store(&partition->leader_epoch, replication->leader_epoch);
    atomic_store(&partition->has_followers,
                 replication->role == REPLICA_LEADER && replication->follower_count > 0);
    atomic_store(&partition->is_led, replication->role == REPLICA_LEADER);
    publish_replication(partition);
    if (ASSERTIONS_ENABLED)
        partition_assert_invariants(partition);
    return role_change == ROLE_UNCHANGED ? EVENT_FOR_CONSUMERS : EVENT_FOR_ALL;
}

/* An assignment that is deferred until a worker has applied the leader's response. */
struct deferred_assignment {
    struct metadata_partition assigned; /* only the fields that assign_role reads */
    int32_t min_in_sync;
    struct uuid directories[REPLICAS_MAX]; /* with the marks */
    int32_t ids[];                         /* the replicas, then the ISR */
};

/* Returns false if out of memory. The caller holds `lock`. */
static bool defer_assignment(struct partition *partition, const struct metadata_partition *assigned,
                             int32_t min_in_sync)
{
    size_t replicas = (size_t)assigned->replica_count;
    size_t in_sync = (size_t)assigned->isr_count;
    struct deferred_assignment *deferred =
        malloc(sizeof *deferred + (replicas + in_sync) * sizeof deferred->ids[0]);

    if (deferred == NULL)
        return false;
    for (size_t i = 0; i < replicas; i++)
        deferred->ids[i] = assigned->replicas[i];
    for (size_t i = 0; i < in_sync; i++)
        deferred->ids[replicas + i] = assigned->isr[i];
    deferred->min_in_sync = min_in_sync;
    deferred->assigned = (struct metadata_partition){.leader = assigned->leader,
                                                     .leader_epoch = assigned->leader_epoch,
                                                     .partition_epoch = assigned->partition_epoch,
                                                     .unclean_epoch = assigned->unclean_epoch,
                                                     .earlier_unclean_epoch = assigned->earlier_unclean_epoch,
                                                     .loaded_epoch = assigned->loaded_epoch,
                                                     .replica_count = assigned->replica_count,
                                                     .isr_count = assigned->isr_count,
                                                     .replicas = deferred->ids,
                                                     .isr = deferred->ids + replicas};
    if (assigned->directories != NULL && replicas <= REPLICAS_MAX)
        deferred->assigned.directories =
            memcpy(deferred->directories, assigned->directories, replicas * sizeof *assigned->directories);
    free(partition->deferred);
    partition->deferred = deferred;
    return true;
}

/* Stops serving at once, and leaves the change of the log's role to partition_resume. The caller holds
 * `lock`. */
static bool resign_if_stalled(struct partition *partition, const struct metadata_partition *assigned,
                              int32_t min_in_sync, struct list *ended)
{
    if (assigned->leader == partition->env->replicas.node_id || !partition_is_stalled(partition) ||
        !defer_assignment(partition, assigned, min_in_sync))
        return false;
    partition_fail_acks(partition, ended);
    atomic_store(&partition->is_led, false);
    atomic_store(&partition->has_followers, false);
    atomic_store(&partition->leader, assigned->leader);
    atomic_store(&partition->leader_epoch, assigned->leader_epoch);
    return true;
}

void partition_resume(struct partition *partition)
{
    bool is_deferred;

    pthread_mutex_lock(&partition->lock);
    is_deferred = partition->deferred != NULL;
    pthread_mutex_unlock(&partition->lock);
    if (!is_deferred)
        return;
    partition_begin_applying(partition);
    partition_end_applying(partition);
}

void partition_assign(struct partition *partition, const struct metadata_partition *assigned,
                      int32_t min_in_sync)
{
    enum partition_event event;
    struct list ended;
    bool waits;

    if (partition->env == NULL) {
        assign_standalone(partition, assigned, min_in_sync);
        return;
    }
    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    if (resign_if_stalled(partition, assigned, min_in_sync, &ended)) {
        pthread_mutex_unlock(&partition->lock);
        partition_run_ack_callbacks(&ended);
        partition_notify(partition);
        return;
    }
    waits = partition->is_applying;
    if (waits && !partition->internal && defer_assignment(partition, assigned, min_in_sync)) {
        pthread_mutex_unlock(&partition->lock);
        return;
    }
    if (waits) {
        pthread_mutex_unlock(&partition->lock);
        pthread_mutex_lock(&partition->following);
        pthread_mutex_lock(&partition->lock);
    }
    free(partition->deferred); /* from a stall; this assignment is newer */
    partition->deferred = NULL;
    event = assign_role(partition, assigned, min_in_sync, &ended);
    pthread_mutex_unlock(&partition->lock);
    if (waits)
        pthread_mutex_unlock(&partition->following);
    partition_run_ack_callbacks(&ended);
    partition_wake(partition, event);
}

void partition_begin_applying(struct partition *partition)
{
    pthread_mutex_lock(&partition->following);
    pthread_mutex_lock(&partition->lock);
    partition->is_applying = true;
    pthread_mutex_unlock(&partition->lock);
}

void partition_end_applying(struct partition *partition)
{
    struct deferred_assignment *deferred;
    struct list ended;
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin); /* keeps the log open while its role changes */

    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    partition->is_applying = false;
    deferred = partition->deferred;
    partition->deferred = NULL;
    if (deferred != NULL)
        (void)assign_role(partition, &deferred->assigned, deferred->min_in_sync, &ended);
    pthread_mutex_unlock(&partition->lock);
    if (log != NULL)
        partition_unpin_log(partition, pin);
    pthread_mutex_unlock(&partition->following);
    if (deferred == NULL)
        return;
    free(deferred);
    partition_run_ack_callbacks(&ended);
    partition_notify(partition);
}

/* The caller holds `lock`. */
static void copy_high_watermark_to_log(const struct replication *replication, struct log *log)
{
    if (log == NULL)
        return;
    if (replication->role != REPLICA_LEADER || replication->follower_count > 0)
        log_set_high_watermark(log, replication->high_watermark);
}

void partition_publish_high_watermark(struct partition *partition)
{
    if (partition->env == NULL)
        return;
    pthread_mutex_lock(&partition->lock);
    copy_high_watermark_to_log(&partition->replication, partition_log(partition));
    pthread_mutex_unlock(&partition->lock);
    partition_notify(partition);
}

struct log *partition_swap_log(struct partition *partition, struct log *log)
{
    const struct replication *replication = &partition->replication;
    struct log *before;

    if (partition->env == NULL)
        return atomic_exchange(&partition->log, log);
    pthread_mutex_lock(&partition->lock);
    if (log != NULL && replication->role == REPLICA_LEADER)
        (void)log_become_leader(log, replication->leader_epoch);
    else if (log != NULL)
        log_become_follower(log);
    copy_high_watermark_to_log(replication, log);
    before = atomic_exchange(&partition->log, log);
    pthread_mutex_unlock(&partition->lock);
    return before;
}

int32_t partition_leader(const struct partition *partition)
{
    return atomic_load_explicit(&partition->leader, memory_order_relaxed);
}

enum kafka_error partition_check_leader(const struct partition *partition, int32_t client_epoch)
{
    return isr_check_leader(partition_is_led(partition), partition_leader_epoch(partition), client_epoch);
}

enum kafka_error partition_check_write(const struct partition *partition, bool replicated)
{
    if (atomic_load_explicit(&partition->deleted, memory_order_acquire))
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!partition_is_led(partition))
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (replicated && atomic_load_explicit(&partition->is_under_min_isr, memory_order_relaxed))
        return KAFKA_NOT_ENOUGH_REPLICAS;
    return KAFKA_NONE;
}

/* ---- followers ---- */

/* The caller holds `lock`. */
static void want_isr(struct partition *partition)
{
    const struct partition_env *env = partition->env;

    if (env->isr_wanted != NULL)
        env->isr_wanted(env->replicas.arg, partition);
}

/* Returns -1 while a follower has not told its start. */
static int64_t lowest_follower_start(const struct replication *replication)
{
    int64_t lowest = replication->high_watermark;

    for (int32_t i = 0; i < replication->follower_count; i++)
        lowest = min_i64(lowest, replication->followers[i].start_offset);
    return lowest;
}

/* The caller holds `lock`, so that the leader epoch and the log end offset are consistent. */
static enum kafka_error handle_follower_fetch_locked(struct partition *partition, struct log *log,
                                                     const struct follower_fetch *fetch,
                                                     struct epoch_end *ret_diverging)
{
    struct replication *replication = &partition->replication;
    struct log_offsets offsets = log_offsets(log);
    struct leader_log ours = {.start_offset = offsets.start, .end_offset = offsets.end, .last = {-1, -1}};
    uint32_t change = replication->isr_change;
    enum kafka_error error;

    if (fetch->last_epoch >= 0)
        log_epoch_end(log, fetch->last_epoch, replication->leader_epoch, &ours.last.epoch,
                      &ours.last.end_offset);
    LIST_FOR_EACH (link, &partition->join_bars)
        ours.bars_join |= min_i64(fetch->log_start_offset, offsets.start) >
                          CONTAINER_OF(link, struct join_bar, link)->offset;
    error = isr_handle_fetch(replication, &partition->env->replicas, fetch, &ours,
                             partition_now_ms(partition), ret_diverging);
    if (replication->isr_change != change)
        want_isr(partition);
    if (error == KAFKA_NONE && ret_diverging->epoch < 0)
        log_note_followers_start(log, lowest_follower_start(replication));
    /* A divergence comes first, so that the follower sets aside what the leader never had. */
    if (error == KAFKA_NONE && ret_diverging->epoch < 0 && fetch->offset < offsets.local_start)
        return KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE;
    return error;
}

enum kafka_error partition_handle_follower_fetch(struct partition *partition,
                                                 const struct follower_fetch *fetch,
                                                 struct epoch_end *ret_diverging)
{
    struct list ended;
    unsigned pin;
    struct log *log;
    bool moved = false;
    enum kafka_error error;

    *ret_diverging = (struct epoch_end){-1, -1};
    if (partition->env == NULL) /* a standalone broker has no followers */
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    log = partition_pin_log(partition, &pin);
    if (log == NULL)
        return KAFKA_KAFKA_STORAGE_ERROR;
    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    error = handle_follower_fetch_locked(partition, log, fetch, ret_diverging);
    if (error == KAFKA_NONE && ret_diverging->epoch < 0)
        moved = advance_high_watermark_locked(partition, log, &ended);
    publish_replication(partition);
    pthread_mutex_unlock(&partition->lock);
    partition_unpin_log(partition, pin);
    partition_run_ack_callbacks(&ended);
    if (moved)
        partition_wake(partition, EVENT_FOR_CONSUMERS);
    return error;
}

void partition_bar_joins(struct partition *partition, struct join_bar *bar, int64_t offset)
{
    if (offset == (bar->is_set ? bar->offset : INT64_MAX))
        return;
    pthread_mutex_lock(&partition->lock);
    if (bar->is_set)
        list_remove(&bar->link);
    bar->offset = offset;
    bar->is_set = offset != INT64_MAX;
    if (bar->is_set)
        list_push_back(&partition->join_bars, &bar->link);
    pthread_mutex_unlock(&partition->lock);
    partition_wake(partition, EVENT_WITHOUT_WAKEUP); /* a follower must fetch to join the ISR */
}

bool partition_isr_proposal(struct partition *partition, struct isr_proposal *ret)
{
    bool has_one;

    if (partition->env == NULL)
        return false;
    pthread_mutex_lock(&partition->lock);
    has_one = isr_get_proposal(&partition->replication, &partition->env->replicas, ret);
    pthread_mutex_unlock(&partition->lock);
    return has_one;
}

void partition_handle_isr_response(struct partition *partition, const struct isr_proposal *sent,
                                   enum kafka_error error, const struct isr_committed *committed)
{
    pthread_mutex_lock(&partition->lock);
    isr_handle_response(&partition->replication, sent, error, committed);
    publish_replication(partition);
    if (error != KAFKA_NONE)
        isr_counts_note_failure();
    if (partition->replication.isr_state == ISR_PROPOSED)
        want_isr(partition);
    pthread_mutex_unlock(&partition->lock);
    partition_advance_high_watermark(partition);
    partition_wake(partition, EVENT_WITHOUT_WAKEUP); /* a follower must fetch to rejoin the ISR */
}

/* The caller holds `lock`. */
static void drop_lagging_followers(struct partition *partition, int64_t end_offset)
{
    uint32_t change = partition->replication.isr_change;

    isr_drop_lagging(&partition->replication, &partition->env->replicas, end_offset,
                     partition_now_ms(partition));
    if (partition->replication.isr_change == change)
        return;
    want_isr(partition);
    publish_replication(partition);
}

#define STUCK_TICKS 5

/* A follower refuses a batch that has changed in this broker's page cache, but cannot say so. Returns the
 * offset at which a follower has just turned out to be stuck, or -1. The caller holds `lock`. */
static int64_t find_stuck_offset(struct replication *replication)
{
    for (int32_t i = 0; i < replication->follower_count; i++) {
        struct follower *follower = &replication->followers[i];

        if (follower->end_offset != follower->ticked_offset ||
            follower->end_offset >= follower->leader_end_at_fetch)
            follower->stuck_ticks = 0;
        else if (++follower->stuck_ticks == STUCK_TICKS)
            return follower->end_offset;
        follower->ticked_offset = follower->end_offset;
    }
    return -1;
}

/* This runs for thousands of partitions per tick, so it pins and locks only once. */
void partition_tick(struct partition *partition)
{
    bool has_start = false; /* the log start offset has changed */
    bool has_advanced = false;
    int64_t stuck_offset = -1;
    struct list ended;
    unsigned pin;
    struct log *log;

    if (!atomic_load_explicit(&partition->has_followers, memory_order_relaxed))
        return;
    list_init(&ended);
    log = partition_pin_log(partition, &pin);
    pthread_mutex_lock(&partition->lock);
    if (log != NULL) {
        struct log_offsets offsets = log_offsets(log);

        drop_lagging_followers(partition, offsets.readable_end);
        /* A follower that was about to join may have fallen behind. */
        has_advanced = advance_high_watermark_locked(partition, log, &ended);
        has_start = offsets.start != partition->notified_start;
        partition->notified_start = offsets.start;
        stuck_offset = find_stuck_offset(&partition->replication);
    }
    partition_expire_acks(partition, &ended);
    pthread_mutex_unlock(&partition->lock);
    if (stuck_offset >= 0 && !partition_is_stalled(partition))
        log_report_damage(log, stuck_offset, false);
    if (log != NULL)
        partition_unpin_log(partition, pin);
    partition_run_ack_callbacks(&ended);
    if (has_advanced || has_start)
        partition_wake(partition, has_advanced ? EVENT_FOR_CONSUMERS : EVENT_WITHOUT_WAKEUP);
}
