#include "broker/core/partition/partition_internal.h"
#include "broker/core/partition/partition_log.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/upload/remote_source.h"
#include "broker/core/metadata/image/image.h"
#include "common/bug.h"
#include "common/os/cache_line.h"
#include "common/os/completion.h"
#include "common/os/delay_point.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#include <stdlib.h>

struct partition *partition_new(const struct partition_env *env, struct str topic,
                                const struct uuid *topic_id, int32_t index, struct log *log)
{
    struct partition *partition = cache_lines_alloc(sizeof *partition + topic.length + 1);

    if (partition == NULL)
        return NULL;
    partition->topic = memcpy(partition + 1, topic.at, topic.length);
    partition->env = env;
    partition->topic_length = topic.length;
    partition->topic_id = *topic_id;
    partition->index = index;
    atomic_init(&partition->log, log);
    partition->internal = metadata_name_is_internal(topic);
    atomic_init(&partition->references, 1);
    atomic_init(&partition->leader, METADATA_NO_LEADER);
    atomic_init(&partition->waiting_epoch, -1);
    atomic_init(&partition->forced_epoch, -1);
    partition->verdict_epoch = -1;
    atomic_init(&partition->is_led, env == NULL);
    pthread_mutex_init(&partition->following, NULL);
    pthread_mutex_init(&partition->lock, NULL);
    isr_init(&partition->replication, log == NULL ? 0 : log_last_high_watermark(log));
    list_init(&partition->pending_acks);
    pthread_mutex_init(&partition->waiters_lock, NULL);
    list_init(&partition->waiters);
    list_init(&partition->join_bars);
    return partition;
}

struct partition *partition_ref(struct partition *partition)
{
    atomic_fetch_add_explicit(&partition->references, 1, memory_order_relaxed);
    return partition;
}

void partition_unref(struct partition *partition)
{
    if (partition == NULL || atomic_fetch_sub_explicit(&partition->references, 1, memory_order_acq_rel) != 1)
        return;
    BUG_ON(!list_is_empty(&partition->waiters) || !list_is_empty(&partition->pending_acks));
    free(partition->deferred);
    if (partition->remote != NULL)
        partition->remote_source->release(partition->remote);
    isr_free(&partition->replication);
    free(partition->gap_search);
    pthread_mutex_destroy(&partition->lock);
    pthread_mutex_destroy(&partition->following);
    pthread_mutex_destroy(&partition->waiters_lock);
    free(partition);
}

void partition_set_deleted(struct partition *partition)
{
    atomic_store(&partition->deleted, true);
    partition_dismiss(partition);
    partition_cancel_all_acks(partition);
    partition_notify(partition);
}

int32_t partition_min_in_sync(struct partition *partition)
{
    int32_t count;

    pthread_mutex_lock(&partition->lock);
    count = partition->replication.min_in_sync;
    pthread_mutex_unlock(&partition->lock);
    return count;
}

struct str partition_topic(const struct partition *partition)
{
    return str_of_bytes(partition->topic, partition->topic_length);
}

/* A deleted partition gives up its log. */
static enum pst_status status_without_log(const struct partition *partition)
{
    return atomic_load(&partition->deleted) ? PST_NOT_FOUND : PST_OFFLINE;
}

enum pst_status partition_status(struct partition *partition)
{
    unsigned pin;

    if (atomic_load_explicit(&partition->deleted, memory_order_acquire))
        return PST_NOT_FOUND;
    if (partition_pin_log(partition, &pin) == NULL)
        return status_without_log(partition);
    partition_unpin_log(partition, pin);
    return PST_OK;
}

/* ---- appending ---- */

static void refuse_partition_append(struct log_append *append, enum append_outcome outcome)
{
    append->outcome = outcome;
    append->base_offset = append->end_offset = append->append_time_ms = append->log_start_offset = -1;
    append->bad = NULL;
    append->text = NULL;
    append->wait_for_flush = false;
}

static enum delay_point delay_after(const struct partition *partition, const struct log_append *append)
{
    if (append->origin == APPEND_FROM_CLIENT)
        return DELAY_PRODUCE;
    return partition->internal ? DELAY_COORDINATOR : DELAY_MARKER;
}

static void count_appended(struct partition *partition, const struct log_append *appends, unsigned count)
{
    uint64_t bytes = 0;
    uint64_t records = 0;

    for (unsigned i = 0; i < count; i++) {
        if (appends[i].outcome != APPEND_OK)
            continue;
        bytes += appends[i].size_bytes;
        records += (uint64_t)(appends[i].end_offset - appends[i].base_offset);
    }
    if (bytes == 0)
        return;
    atomic_fetch_add_explicit(&partition->written_bytes, bytes, memory_order_relaxed);
    if (partition->env != NULL) /* a standalone broker reports its end offsets instead */
        atomic_fetch_add_explicit(&partition->written_records, records, memory_order_relaxed);
}

static void announce_readable_records(struct partition *partition)
{
    if (!atomic_load_explicit(&partition->has_followers, memory_order_relaxed)) {
        partition_notify(partition);
        return;
    }
    partition_wake(partition, EVENT_FOR_FOLLOWERS); /* consumers see the records once they are replicated */
    if (atomic_load_explicit(&partition->is_sole_isr_member, memory_order_relaxed))
        partition_advance_high_watermark(partition);
}

/* Returns true if more appends were hidden meanwhile. Otherwise it drops the reference of the wait. */
static bool announce_synced_appends(struct partition *partition)
{
    unsigned count = partition->syncing_appends;

    if (atomic_load_explicit(&partition->has_followers, memory_order_relaxed))
        partition_advance_high_watermark(partition); /* the followers may have been faster */
    else
        partition_notify(partition);
    if (atomic_fetch_sub(&partition->hidden_appends, count) != count)
        return true;
    partition_unref(partition);
    return false;
}

static void sync_hidden_appends(struct partition *partition);

static void hidden_appends_synced(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct partition *partition = CONTAINER_OF(waiter, struct partition, sync_waiter);

    (void)status; /* after a failure the records stay hidden, and their producers get the error */
    partition_unpin_log(partition, partition->sync_pin);
    if (announce_synced_appends(partition))
        sync_hidden_appends(partition);
}

/* A writer may never await its ack, so the partition itself asks for the sync and wakes the readers. */
static void sync_hidden_appends(struct partition *partition)
{
    do {
        struct log_offsets offsets;
        struct log *log;

        partition->syncing_appends = atomic_load(&partition->hidden_appends);
        log = partition_pin_log(partition, &partition->sync_pin);
        if (log == NULL)
            continue;
        offsets = log_offsets(log);
        if (offsets.readable_end < offsets.end) {
            partition->sync_waiter = (struct log_flush_waiter){
                .end_offset = offsets.end, .until_readable = true, .done = hidden_appends_synced};
            log_flush_wait(log, &partition->sync_waiter);
            return;
        }
        partition_unpin_log(partition, partition->sync_pin);
    } while (announce_synced_appends(partition));
}

static void note_hidden_append(struct partition *partition)
{
    if (atomic_fetch_add(&partition->hidden_appends, 1) == 0)
        sync_hidden_appends(partition_ref(partition));
}

bool partition_sync_followed(struct partition *partition, int64_t *ret_end)
{
    struct log_offsets offsets;

    if (!partition_offsets(partition, &offsets) || offsets.readable_end == offsets.end)
        return false;
    note_hidden_append(partition);
    *ret_end = offsets.end;
    return true;
}

/* Followers get hidden records at once, so that their syncs overlap with the leader's. */
static void announce_appends(struct partition *partition, const struct log_append *appends, unsigned count)
{
    bool has_hidden = false, has_readable = false;

    for (unsigned i = 0; i < count; i++) {
        if (appends[i].outcome != APPEND_OK && appends[i].outcome != APPEND_DUPLICATE)
            continue;
        has_hidden |= appends[i].wait_for_flush;
        has_readable |= !appends[i].wait_for_flush && appends[i].outcome == APPEND_OK;
    }
    if (has_hidden)
        note_hidden_append(partition);
    if (has_readable)
        announce_readable_records(partition);
    else if (has_hidden && atomic_load_explicit(&partition->has_followers, memory_order_relaxed))
        partition_wake(partition, EVENT_FOR_FOLLOWERS);
}

static void append_to_log(struct partition *partition, struct log_append *appends, unsigned count,
                          bool may_block)
{
    enum append_outcome refusal = APPEND_OFFLINE;
    unsigned taken = 0;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    for (unsigned i = 0; i < count; i++) {
        appends[i].partition = partition->index;
        if (appends[i].leader_epoch == PARTITION_ANY_EPOCH)
            appends[i].leader_epoch = partition_leader_epoch(partition);
    }
    if (!partition_is_led(partition) && (log != NULL || atomic_load(&partition->deleted))) {
        refusal = APPEND_STALE_LEADER;
    } else if (log != NULL && log_dir_appends_hang(log_dir_of(log)) && !atomic_load(&partition->deleted)) {
        refusal = APPEND_SUSPENDED;
    } else if (log != NULL && !atomic_load_explicit(&partition->deleted, memory_order_acquire)) {
        refusal = APPEND_BLOCKS;
        taken = may_block || !log_append_blocks(log) ? count : 0;
        if (may_block)
            log_append_prepare(log);
        delay_point(DELAY_BEFORE_APPEND);
        log_append(log, appends, taken);
        if (delay_point_hook != NULL)
            delay_point(delay_after(partition, appends));
    }
    if (log != NULL)
        partition_unpin_log(partition, pin);
    for (unsigned i = taken; i < count; i++)
        refuse_partition_append(&appends[i], refusal);
    /* The role may have changed by now. Only a check under `lock` can tell what that means for the ack. */
    for (unsigned i = 0; i < count; i++)
        appends[i].wait_for_replicas = partition->env != NULL;
    count_appended(partition, appends, taken);
    announce_appends(partition, appends, taken);
}

void partition_append(struct partition *partition, struct log_append *appends, unsigned count)
{
    append_to_log(partition, appends, count, false);
}

void partition_append_blocking(struct partition *partition, struct log_append *append)
{
    append_to_log(partition, append, 1, true);
}

/* Truncations and seals refuse appends too, but wake no waiter when they end, so the wait has a limit. */
#define MOVE_WAIT_US 10000

struct move_wait {
    struct partition_waiter waiter;
    struct completion woken;
};

static void end_move_wait(struct partition_waiter *waiter)
{
    completion_signal(&CONTAINER_OF(waiter, struct move_wait, waiter)->woken);
}

/* Tries once more, and if the log still refuses, waits until another try may succeed. */
static void append_or_await_move(struct partition *partition, struct log_append *append)
{
    struct move_wait wait = {.waiter = {.view = VIEW_END, .wake = end_move_wait}};

    completion_init(&wait.woken);
    partition_wait(partition, &wait.waiter);
    append_to_log(partition, append, 1, true);
    if (append->outcome == APPEND_SUSPENDED)
        completion_wait_for(&wait.woken, MOVE_WAIT_US);
    partition_wait_end(partition, &wait.waiter);
}

void partition_append_across_move(struct partition *partition, struct log_append *append)
{
    append_to_log(partition, append, 1, true);
    while (append->outcome == APPEND_SUSPENDED) {
        if (partition_is_stalled(partition)) { /* the thread also serves other partitions */
            append->outcome = APPEND_NO_SPACE;
            return;
        }
        append_or_await_move(partition, append);
    }
}

void partition_await_resume(struct partition *partition)
{
    struct move_wait wait = {.waiter = {.view = VIEW_END, .wake = end_move_wait}};

    completion_init(&wait.woken);
    partition_wait(partition, &wait.waiter);
    if (partition_is_suspended(partition))
        completion_wait_for(&wait.woken, MOVE_WAIT_US);
    partition_wait_end(partition, &wait.waiter);
}

bool partition_is_suspended(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool is_served = partition_is_led(partition) && !atomic_load(&partition->deleted);
    bool is_suspended;

    if (log == NULL)
        return false;
    is_suspended = log_is_paused(log) || (is_served && log_dir_appends_hang(log_dir_of(log)));
    partition_unpin_log(partition, pin);
    return is_suspended;
}

static bool ask_partition_dir(struct partition *partition, bool (*question)(const struct log_dir *dir))
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool answer = log != NULL && question(log_dir_of(log));

    if (log != NULL)
        partition_unpin_log(partition, pin);
    return answer;
}

bool partition_is_stalled(struct partition *partition)
{
    return ask_partition_dir(partition, log_dir_is_stalled);
}

bool partition_appends_hang(struct partition *partition)
{
    return ask_partition_dir(partition, log_dir_appends_hang);
}

/* ---- reading ---- */

int64_t partition_view_end(const struct log_offsets *offsets, enum partition_view view)
{
    switch (view) {
    case VIEW_LAST_STABLE:
        return offsets->last_stable;
    case VIEW_END:
        return offsets->end;
    case VIEW_HIGH_WATERMARK:
    case VIEW_WITH_EXPIRED:
        break;
    }
    return offsets->high_watermark;
}

static bool view_hides_expired(enum partition_view view)
{
    return view == VIEW_HIGH_WATERMARK || view == VIEW_LAST_STABLE;
}

static void empty_fetch(struct log_fetch *fetch)
{
    fetch->slice = (struct log_slice){.fd = -1};
    fetch->readable_bytes = fetch->verified_end = 0;
    fetch->aborted = NULL;
    fetch->aborted_count = 0;
}

/* After an unclean election, a truncation and the new leader's records may have come between the reading of
 * the offsets and that of the records. The count changes just before the offsets do, so both are compared. */
static bool was_truncated_during(struct log *log, const struct partition_read *read, unsigned truncations)
{
    struct log_offsets now = log_offsets(log);

    return log_truncation_count(log) != truncations ||
           partition_view_end(&now, read->view) < read->fetch.end_offset;
}

static enum pst_status read_pinned_log(struct partition *partition, struct log *log,
                                       struct partition_read *read)
{
    bool hides_expired = view_hides_expired(read->view) && !read->shows_expired;
    unsigned truncations = log_truncation_count(log);
    struct log_fetch *fetch = &read->fetch;
    enum pst_status status;

    read->kept_from = read->view == VIEW_END ? log_kept_from(log) : 0;
    read->offsets = log_offsets(log);
    fetch->end_offset = partition_view_end(&read->offsets, read->view);
    fetch->names_aborted = read->view == VIEW_LAST_STABLE;
    fetch->is_remote = fetch->offset < read->offsets.local_start && fetch->offset >= read->offsets.start;
    /* A consumer may have read further at the source, or here before a power loss. The mirror will bring the
     * same records, so the consumer waits instead of resetting its position. */
    if (fetch->offset > read->offsets.end && read->view != VIEW_END && log_writer(log) == LOG_WRITER_SOURCE) {
        empty_fetch(fetch);
        fetch->intact_bytes = fetch->unchecked_bytes = 0;
        return PST_OK;
    }
    if (fetch->is_remote) {
        empty_fetch(fetch);
        status = partition_read_remote(partition, log, hides_expired, read);
        if (status != PST_EOF)
            return status;
        fetch->is_remote = false;
    }
    status = hides_expired ? log_skip_expired(log, fetch) : PST_OK;
    if (status == PST_OK)
        status = log_fetch(log, fetch);
    if (status != PST_OK || fetch->slice.length_bytes == 0 || !was_truncated_during(log, read, truncations))
        return status;
    log_fetch_drop(fetch);
    return PST_AGAIN;
}

enum pst_status partition_read(struct partition *partition, struct partition_read *read)
{
    enum pst_status status;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return status_without_log(partition);
    if (atomic_load_explicit(&partition->deleted, memory_order_acquire)) {
        status = PST_NOT_FOUND;
    } else if (log_is_closed(log) && read->view != VIEW_END) {
        status = PST_OFFLINE; /* a consumer keeps its position, and retries */
    } else {
        status = read_pinned_log(partition, log, read);
    }
    partition_unpin_log(partition, pin);
    return status;
}

bool partition_warming_searches(struct partition *partition, enum partition_view view)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool searches;

    if (log == NULL)
        return false;
    searches = view_hides_expired(view) && log_expiry_needs_search(log);
    partition_unpin_log(partition, pin);
    return searches;
}

void partition_warm(struct partition *partition, int64_t offset, enum partition_view view)
{
    struct log_offsets offsets;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    offsets = log_offsets(log);
    if (view_hides_expired(view))
        offset = log_warm_expiry(log, offset, partition_view_end(&offsets, view));
    if (offset >= offsets.start && offset < offsets.local_start)
        partition_warm_remote(partition, offset, view);
    else
        log_read_warm(log, offset, partition_view_end(&offsets, view));
    partition_unpin_log(partition, pin);
}

/* ---- waiting ---- */

void partition_wait(struct partition *partition, struct partition_waiter *waiter)
{
    pthread_mutex_lock(&partition->waiters_lock);
    if (partition->dismissed && waiter->lose != NULL) {
        waiter->lose(waiter);
    } else {
        list_push_back(&partition->waiters, &waiter->link);
        /* The fence orders the increment before the caller's second read of the log, whose loads only
         * acquire. partition_notify reads the count after the records are published. */
        atomic_fetch_add(&partition->waiter_count, 1);
        atomic_thread_fence(memory_order_seq_cst);
    }
    pthread_mutex_unlock(&partition->waiters_lock);
}

void partition_dismiss(struct partition *partition)
{
    pthread_mutex_lock(&partition->waiters_lock);
    partition->dismissed = true;
    LIST_FOR_EACH (link, &partition->waiters) {
        struct partition_waiter *waiter = CONTAINER_OF(link, struct partition_waiter, link);

        if (waiter->lose == NULL)
            continue;
        list_remove(link);
        atomic_fetch_sub(&partition->waiter_count, 1);
        waiter->lose(waiter);
    }
    pthread_mutex_unlock(&partition->waiters_lock);
}

void partition_wait_end(struct partition *partition, struct partition_waiter *waiter)
{
    pthread_mutex_lock(&partition->waiters_lock);
    if (!list_is_empty(&waiter->link)) {
        list_remove(&waiter->link);
        atomic_fetch_sub(&partition->waiter_count, 1);
    }
    pthread_mutex_unlock(&partition->waiters_lock);
}

static bool event_wakes_view(enum partition_event event, enum partition_view view)
{
    return event == EVENT_FOR_ALL ||
           (event != EVENT_WITHOUT_WAKEUP && (event == EVENT_FOR_FOLLOWERS) == (view == VIEW_END));
}

void partition_wake(struct partition *partition, enum partition_event event)
{
    atomic_thread_fence(memory_order_seq_cst); /* pairs with the fence in partition_wait */
    if (atomic_load_explicit(&partition->waiter_count, memory_order_relaxed) == 0)
        return;
    pthread_mutex_lock(&partition->waiters_lock);
    LIST_FOR_EACH (link, &partition->waiters) {
        struct partition_waiter *waiter = CONTAINER_OF(link, struct partition_waiter, link);

        if (event_wakes_view(event, waiter->view))
            waiter->wake(waiter);
        else if (waiter->note != NULL)
            waiter->note(waiter);
    }
    pthread_mutex_unlock(&partition->waiters_lock);
}

void partition_notify(struct partition *partition)
{
    partition_wake(partition, EVENT_FOR_ALL);
}
