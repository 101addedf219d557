#include "broker/core/share/share_turn.h"

#include "broker/core/share/acquire.h"
#include "broker/core/share/dead_letters.h"
#include "broker/core/share/losses.h"
#include "broker/core/share/persister.h"
#include "broker/core/share/suspects.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define BLOCK_REPORT_MS 10000

/* ---- watching the log ---- */

/* Any thread. */
static void share_source_changed(struct partition_waiter *waiter)
{
    struct share_partition *share = CONTAINER_OF(waiter, struct share_partition, waiter);

    if (!atomic_exchange(&share->is_woken, true))
        shares_post_result(shares_of(share), &share->woken);
}

static void release_watched_source(struct share_partition *share)
{
    if (share->watched == NULL)
        return;
    partition_wait_end(share->watched, &share->waiter);
    partition_unref(share->watched);
    share->watched = NULL;
}

static void share_source_woke(struct mail *mail)
{
    struct share_partition *share = CONTAINER_OF(mail, struct share_partition, woken);

    release_watched_source(share);
    share->may_have_records = true;
    share_partition_touch(share);
    share_partition_unref(share);
}

/* The watch ends with its first wake-up, so appends cost nothing while no request waits or the window is
 * full. It holds a reference, which passes to the mail. */
static void watch_share_source(struct share_partition *share)
{
    struct log_offsets offsets;

    share->watched = share_partition_source(share);
    if (share->watched == NULL) {
        share_partition_discard(share, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    share->references++;
    share->waiter.view = share_partition_view(share);
    atomic_store(&share->is_woken, false);
    partition_wait(share->watched, &share->waiter);
    if (atomic_load(&share->watched->deleted) || !partition_offsets(share->watched, &offsets)) {
        share_partition_discard(share, KAFKA_KAFKA_STORAGE_ERROR);
        return;
    }
    if ((share->waiter.view == VIEW_LAST_STABLE ? offsets.last_stable : offsets.high_watermark) !=
        share->seen_end)
        share_source_changed(&share->waiter);
}

/* ---- the end of a turn ---- */

/* Each waiting request gets one try, oldest first, until one finds nothing. */
static void serve_record_waits(struct share_partition *share)
{
    const struct list *last = share->record_waits.previous;
    bool is_last = list_is_empty(&share->record_waits);

    while (!is_last && share->may_have_records && share->phase == SHARE_READY) {
        struct share_wait *wait = CONTAINER_OF(share->record_waits.next, struct share_wait, link);

        is_last = &wait->link == last;
        list_remove(&wait->link);
        list_push_back(&share->record_waits, &wait->link);
        wait->wake(wait);
    }
}

static bool is_full_of_dead_letters(const struct in_flight *flight)
{
    return in_flight_room(flight) <= 0 &&
           flight->by_state[RECORD_ARCHIVING] * 2 > flight->rules->max_record_locks;
}

static bool is_held_up_by_memory(const struct in_flight *flight)
{
    return in_flight_lacks_memory(flight) && flight->ready == 0;
}

/* A full state makes a little room with each finished record, which does not end the block. */
static bool is_window_blocked(const struct share_partition *share)
{
    const struct in_flight *flight = &share->flight;
    int64_t margin = share->is_blocked ? STATE_ENTRIES_FULL / 10 : 0;

    return is_full_of_dead_letters(flight) ||
           (is_held_up_by_memory(flight) && flight->end < share->seen_end) ||
           (flight->entries >= STATE_ENTRIES_FULL - margin && flight->end < share->seen_end);
}

static const char *advice_on_blocked_window(const struct in_flight *flight)
{
    if (is_full_of_dead_letters(flight))
        return "too many dead letters wait to be written";
    if (is_held_up_by_memory(flight))
        return "the unfinished records of share groups fill their part of the memory; finish them, or give "
               "the broker more memory";
    if (in_flight_behind_keys(flight) > flight->entries / 4)
        return "too many records wait for an earlier one with their key; use more keys or partitions";
    if (flight->delayed > flight->entries / 4)
        return "too many records wait for a retry; fix their cause, or shorten "
               "penstock.share.retry.backoff.ms";
    return "the group is too far past the record at this offset; accept or reject it";
}

static void note_blocked_window(struct share_partition *share, int64_t now_ms)
{
    if (!is_window_blocked(share)) {
        share->is_blocked = false;
    } else if (!share->is_blocked) {
        share->is_blocked = true;
        share->blocked_since_ms = now_ms;
        share->has_reported_block = false;
    } else if (!share->has_reported_block && now_ms - share->blocked_since_ms >= BLOCK_REPORT_MS) {
        share->has_reported_block = true;
        LOG_SHARE(LOGGER_WARN, "coordinator.share.blocked", share,
                  "offset=%" PRId64 " delivery_count=%d reason=\"new records are held up: %s\"",
                  share->flight.start, share->flight.spans.head->delivery_count,
                  advice_on_blocked_window(&share->flight));
    }
}

/* A worker that finishes a job makes a little room, which does not end the trouble. */
static bool is_at_lock_limit(const struct share_partition *share)
{
    const struct in_flight *flight = &share->flight;
    int64_t limit = flight->rules->max_record_locks;
    int64_t margin = share->trouble.kind == TROUBLE_AT_LIMIT ? limit / 10 : 0;

    return flight->by_state[RECORD_ACQUIRED] >= limit - margin &&
           (flight->ready > 0 || flight->end < share->seen_end);
}

static void note_queue_trouble(struct share_partition *share, int64_t now_ms)
{
    struct queue_troubles *troubles = &shares_of(share)->troubles;
    enum trouble_kind kind = TROUBLE_NONE;
    const char *advice = NULL;

    if (share->group->is_queue && share->dead_letter_error != KAFKA_NONE) {
        kind = TROUBLE_DEAD_LETTERS;
        advice = advice_on_dead_letter_error(share->dead_letter_error);
    } else if (share->group->is_queue && share->is_blocked) {
        kind = TROUBLE_BLOCKED;
        advice = advice_on_blocked_window(&share->flight);
    } else if (share->group->is_queue && is_at_lock_limit(share)) {
        kind = TROUBLE_AT_LIMIT;
    } else if (share->group->is_queue &&
               in_flight_next(&share->flight, share->flight.start, SPAN_SUSPECT) != NULL) {
        kind = TROUBLE_SUSPECTS;
    }
    queue_trouble_set(troubles, &share->trouble, kind, advice, now_ms);
}

static void share_partition_timer_expired(struct share_timer *timer)
{
    struct share_partition *share = CONTAINER_OF(timer, struct share_partition, timer);
    int64_t now_ms = shares_time_ms(shares_of(share));

    if (share->notes_retry_ms <= now_ms) {
        share->notes_retry_ms = 0;
        share->is_search_paused = false;
    }
    if (share->reader_expiry_ms <= now_ms)
        share_partition_drop_reader(share);
    in_flight_tick(&share->flight, now_ms);
    share_partition_wake(share);
}

static void set_share_partition_timer(struct share_partition *share)
{
    int64_t due_ms = min_i64(share->flight.next_due_ms, losses_report_due_ms(share));

    if (share->dead_letter_retry_ms != 0 && !share->is_writing && share->dead_letter_retry_ms < due_ms)
        due_ms = share->dead_letter_retry_ms;
    if (share->is_blocked && !share->has_reported_block && share->blocked_since_ms + BLOCK_REPORT_MS < due_ms)
        due_ms = share->blocked_since_ms + BLOCK_REPORT_MS;
    if (share->notes_retry_ms != 0 && share->notes_retry_ms < due_ms)
        due_ms = share->notes_retry_ms;
    if (share->reader_expiry_ms != 0 && share->reader_expiry_ms < due_ms)
        due_ms = share->reader_expiry_ms;
    if (share->locks_due_ms != 0 && share->locks_due_ms < due_ms)
        due_ms = share->locks_due_ms;
    if (due_ms == INT64_MAX)
        share_timer_stop(shares_of(share), &share->timer);
    else if (!share_timer_set(shares_of(share), &share->timer, due_ms))
        share_partition_discard(share, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

/* Not every coordinator stores a back-off, so it keeps the share partition in memory. So does an
 * admitted suspect, which would otherwise wait for its turn again. */
static bool is_share_partition_idle(struct share_partition *share)
{
    return hashmap_count(share->group->sessions) == 0 && !share->is_writing &&
           share->flight.by_state[RECORD_ARCHIVING] == 0 && share->flight.next_due_ms == INT64_MAX &&
           !losses_has_overdue(share) && share->flight.admitted == 0;
}

static void serve_share_partition(struct share_partition *share)
{
    int64_t now_ms;

    share->has_more_work = false;
    persister_wake(share);
    if (losses_has_overdue(share))
        share_give_up_overdue(share);
    suspects_wake(share);
    serve_record_waits(share);
    if (share->flight.is_broken)
        share_partition_discard(share, KAFKA_COORDINATOR_NOT_AVAILABLE);
    if (share->phase != SHARE_READY)
        return;
    if (!share->is_writing)
        dead_letters_send(share);
    persister_write(share);
    if (share->phase != SHARE_READY)
        return;
    now_ms = shares_time_ms(shares_of(share));
    share_partition_charge(share);
    note_blocked_window(share, now_ms);
    note_queue_trouble(share, now_ms);
    losses_collect_dropped(share);
    if (losses_report_due_ms(share) <= now_ms)
        losses_report(share);
    set_share_partition_timer(share);
    if (is_share_partition_idle(share))
        share_partition_discard(share, KAFKA_INVALID_RECORD_STATE);
    else if (share->phase == SHARE_READY && share->watched == NULL && !list_is_empty(&share->record_waits) &&
             in_flight_room(&share->flight) > 0)
        watch_share_source(share);
}

static void end_share_partition(struct share_partition *share)
{
    queue_trouble_set(&shares_of(share)->troubles, &share->trouble, TROUBLE_NONE, NULL, 0);
    losses_collect_dropped(share);
    losses_report(share);
    share_timer_stop(shares_of(share), &share->timer);
    share_partition_drop_reader(share);
    if (share->watched != NULL) {
        release_watched_source(share);
        if (!atomic_exchange(&share->is_woken, true))
            share->references--; /* that of the watch; the table's is left */
    }
    persister_wake(share);
    while (!list_is_empty(&share->record_waits)) {
        struct share_wait *wait = CONTAINER_OF(share->record_waits.next, struct share_wait, link);

        list_remove(&wait->link);
        wait->wake(wait);
    }
    share_partition_unref(share);
}

static void move_share_partitions(struct list *from, struct list *to)
{
    LIST_FOR_EACH (link, from) {
        list_remove(link);
        list_push_back(to, link);
    }
}

bool share_partitions_serve(struct shares *shares)
{
    struct list waiting; /* for their user's step */
    struct list stepped;

    list_init(&waiting);
    list_init(&stepped);
    while (!list_is_empty(&shares->changed)) {
        struct share_partition *share = CONTAINER_OF(shares->changed.next, struct share_partition, changed);
        struct list *unfinished;

        /* It stays in the list meanwhile, so that its own changes do not add it again. */
        if (share->phase == SHARE_READY)
            serve_share_partition(share);
        list_remove(&share->changed);
        unfinished = share->has_used_step ? &stepped : &waiting;
        share->has_used_step = false;
        if (share->phase == SHARE_DISCARDED)
            end_share_partition(share);
        else if (share->phase == SHARE_READY && share->has_more_work && !list_is_empty(&share->record_waits))
            list_push_back(unfinished, &share->changed);
    }
    move_share_partitions(&waiting, &shares->changed);
    move_share_partitions(&stepped, &shares->changed);
    shares->turn++;
    return !list_is_empty(&shares->changed);
}

/* ---- creation ---- */

void share_partition_configure(struct share_partition *share)
{
    const struct metadata_image *image = shares_image(shares_of(share));
    struct partition *source = share_partition_source(share);

    if (source == NULL)
        share_partition_discard(share, metadata_topic_find_by_id(image, &share->key.topic_id) == NULL
                                           ? KAFKA_UNKNOWN_TOPIC_ID
                                           : KAFKA_NOT_LEADER_OR_FOLLOWER);
    partition_unref(source);
    share->priority = (int32_t)extra_config_number(image, EXTRA_TOPIC_SHARE_PRIORITY, str_of(share->topic));
    share->dead_letter_retry_ms = 0;
    share->overdue_end = 0; /* the retention may have been raised */
    share->may_have_records = true;
    share_partition_touch(share);
}

static struct share_partition *share_partition_new(struct served_group *group, const struct partition *source,
                                                   const struct partition_key *key)
{
    struct share_partition *share = calloc(1, sizeof *share + source->topic_length + 1);

    if (share == NULL || hashmap_put(group->partitions, partition_key_bytes(key), share) != PST_OK) {
        free(share);
        return NULL;
    }
    group->references++;
    share->group = group;
    share->key = *key;
    share->leader_epoch = partition_leader_epoch(source);
    share->references = 1;
    share->trouble.queue = group->id;
    share->flight.rules = &group->delivery;
    share->flight.counts = &group->shares->counts;
    share->waiter.wake = share_source_changed;
    share->woken.deliver = share_source_woke;
    memcpy(share->topic, source->topic, source->topic_length);
    list_init(&share->changed);
    list_init(&share->write_waits);
    list_init(&share->record_waits);
    list_init(&share->waiter.link);
    share_timer_init(&share->timer, share_partition_timer_expired);
    share_partition_configure(share);
    if (share->phase == SHARE_LOADING)
        persister_load(share);
    return share;
}

struct share_partition *share_partition_get(struct served_group *group, const struct partition *source,
                                            bool may_load)
{
    struct partition_key key = {source->topic_id, source->index};
    struct share_partition *share = hashmap_get(group->partitions, partition_key_bytes(&key));

    if (share != NULL && share->leader_epoch != partition_leader_epoch(source)) {
        share_partition_discard(share, KAFKA_NOT_LEADER_OR_FOLLOWER);
        share = NULL;
    }
    if (share == NULL && may_load)
        share = share_partition_new(group, source, &key);
    if (share != NULL)
        share->references++;
    return share;
}
