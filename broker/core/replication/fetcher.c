/* A fetcher is in one of four states:
 *
 *   idle       `busy` is false. The timer or a partition to recheck starts the work.
 *   working    A worker runs run_fetcher. Afterwards the fetcher sends the new request, or becomes idle if it
 *              has to pause or has nothing to ask for.
 *   syncing    The records of a response are appended, and wait for their syncs. The end of that wait starts
 *              the work again, which then builds the request.
 *   in flight  The response or the failure of the request starts the work again.
 *
 * Requests ask for RECORDS. If a partition's offset is out of range, one for ENDS and one for BEGINNINGS
 * come first. After a failed request, the fetcher begins a new fetch session.
 *
 * A partition moves between the lists of followed.h. It begins as due, is known once a Fetch request has
 * its position, and is due again when that position changes. An error, a throttle or a saturated disk
 * makes it paused for a time, and an offset out of range makes it lost. */
#include "broker/core/replication/fetcher.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/followed.h"
#include "broker/core/replication/limits.h"
#include "broker/core/replication/sync_wait.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#include "msg/fetch.h"
#include "msg/list_offsets.h"

#include <pthread.h>
#include <stdlib.h>

#define THROTTLE_STEP_US         1000000
#define STORED_START_WAIT_MS     10 /* the long poll while a deletion waits for the next request */
#define REQUEST_BYTES_MAX        (256u << 20)
#define VERSION_OF_REPLICA_STATE 15
#define VERSION_OF_LATEST_TIERED 9
#define TRANSIENT_FAILURES_MAX   10 /* about five seconds with the default backoff */
/* After this time a fetcher goes on without the partitions whose syncs have not ended, so that a disk that
 * hangs does not stop the replicas on the other disks. */
#define SYNC_WAIT_US             1000000

/* The kind of the current or next request. */
enum fetcher_request_kind {
    NOTHING,
    RECORDS,
    /* This and the next get the leader's end and start offsets, for partitions whose offset is out of
     * range. For an offset that the leader has tiered, the end is that of its objects. */
    ENDS,
    BEGINNINGS,
};

/* One partition of a response. The records point into the frame. */
struct fetched {
    struct uuid topic_id;
    int32_t index;
    int32_t offset_epoch; /* from ListOffsets */
    struct follow_response response;
};

struct fetcher {
    struct fetcher_env *fetching;
    int32_t leader;
    bool catches_up;       /* this fetcher has the partitions that are far behind, `other` the rest */
    struct fetcher *other; /* for the same leader; the fetcher with !catches_up owns both */

    pthread_mutex_t lock; /* guards the next two fields */
    struct list rechecks; /* struct recheck */
    bool is_woken;        /* `wake` is in flight */

    /* owned by the peers' thread */
    struct mail wake;
    struct mail worked;
    struct timer timer;
    struct timer sync_timer; /* armed while working or syncing */
    struct peer_connection *connection;
    _Atomic bool busy; /* it is not idle; read by other threads */

    /* owned by a worker, or by the peers' thread while it sends and receives */
    struct worker_job job;
    struct worker_job after_syncs;
    struct followed_set set;
    struct arena *arena; /* holds the request, then its response */
    struct peer_request request;
    enum fetcher_request_kind request_kind;
    struct fetch_request fetch;
    struct list_offsets_request ends;
    struct followed **requested; /* the partitions of the ListOffsets request, in its order */
    int32_t session_id;          /* 0 if there is no session yet */
    int32_t session_epoch;
    int32_t closing_session_id;       /* the previous session, which the next request closes; 0 if none */
    int64_t pause_until_us;           /* after a connection failure */
    int64_t resume_us;                /* when to run again; INT64_MAX if only a metadata change wakes it */
    struct disk_pause in_sync_pause;  /* stops all requests */
    struct disk_pause catch_up_pause; /* holds the partitions with loads_disk */
    struct frame_ref *frame;
    struct fetched *fetched;
    unsigned fetched_count;
    struct sync_wait syncs;
    bool asks_tiered_end;  /* in the ListOffsets request */
    bool is_storing_start; /* true of some partition in the last Fetch request */
    bool has_failed;
    bool has_lost_session; /* the leader has dropped the session, which needs no backoff */
};

/* A partition whose state the fetcher must check again. */
struct recheck {
    struct list link;
    struct uuid topic_id;
    int32_t index;
};

static int64_t fetcher_now_us(const struct fetcher *fetcher)
{
    return clock_monotonic_us(fetcher->fetching->clock);
}

/* Makes the fetcher check the partition before its next request. */
static enum pst_status queue_recheck(struct fetcher *fetcher, const struct uuid *topic_id, int32_t index)
{
    struct recheck *recheck = malloc(sizeof *recheck);
    bool wake;

    if (recheck == NULL)
        return PST_NOMEM;
    recheck->topic_id = *topic_id;
    recheck->index = index;
    pthread_mutex_lock(&fetcher->lock);
    list_push_back(&fetcher->rechecks, &recheck->link);
    wake = !fetcher->is_woken;
    fetcher->is_woken = true;
    pthread_mutex_unlock(&fetcher->lock);
    if (wake)
        peers_post(fetcher->fetching->peers, &fetcher->wake);
    return PST_OK;
}

/* ---- building requests ---- */

/* The first fetcher to request a partition gets it, because the other one may be waiting for records.
 * After that the partition moves to the fetcher where it belongs, with that fetcher's next request. */
static bool may_fetch_partition(const struct fetcher *fetcher, const struct follow_position *position)
{
    return position->owner != fetcher->other || position->catches_up == fetcher->catches_up;
}

/* Gets the partition's fetch position. If the position goes into the next request, also makes this fetcher
 * the partition's owner. Returns false if this fetcher's leader does not lead the partition, the partition
 * is not here, the other fetcher owns it, its assignment is deferred, or its end is not synced yet. */
static bool find_position(const struct fetcher *fetcher, const struct followed *followed, bool claims,
                          struct follow_position *ret, struct str *ret_topic)
{
    struct partition *partition;
    bool follows;

    *ret = (struct follow_position){.deferred = false};
    if (partition_table_find_by_id(fetcher->fetching->partition_table, &followed->topic_id, followed->index,
                                   &partition) != PST_OK)
        return false;
    follows = partition_follow_position(partition, ret) && ret->leader == fetcher->leader &&
              may_fetch_partition(fetcher, ret);
    /* A fetch offset acknowledges all records below it. Their sync may have failed or outlasted the wait,
     * or the other fetcher may have appended them. */
    if (follows && ret->is_syncing) {
        ret->deferred = true;
        follows = false;
    }
    if (follows && claims)
        partition_follow_by(partition, fetcher);
    if (follows && ret_topic != NULL)
        *ret_topic =
            str_of_bytes(arena_str_dup(fetcher->arena, partition_topic(partition)), partition->topic_length);
    partition_unref(partition);
    return follows;
}

/* Handles a partition for which find_position failed. If the partition is left to the other fetcher, that
 * fetcher must be notified, because it may have dropped the partition. */
static void drop_or_pause(struct fetcher *fetcher, struct followed *followed)
{
    if (!followed->requested.deferred &&
        (may_fetch_partition(fetcher, &followed->requested) ||
         queue_recheck(fetcher->other, &followed->topic_id, followed->index) == PST_OK)) {
        followed_drop(&fetcher->set, followed);
        return;
    }
    followed_pause(&fetcher->set, followed, fetcher_now_us(fetcher),
                   fetcher->fetching->options->replica_fetch_backoff_ms * 1000);
    if (followed->resume_us < fetcher->resume_us)
        fetcher->resume_us = followed->resume_us;
}

static void await_sync_of(struct fetcher *fetcher, const struct uuid *topic_id, int32_t index)
{
    struct partition *partition;

    if (partition_table_find_by_id(fetcher->fetching->partition_table, topic_id, index, &partition) != PST_OK)
        return;
    sync_wait_add(&fetcher->syncs, partition);
    partition_unref(partition);
}

/* A partition that comes from the other fetcher, or that this broker has just led, may be in a sync. Without
 * a wait for that, it would miss the request and pause. */
static void take_rechecks(struct fetcher *fetcher)
{
    struct list rechecks;

    pthread_mutex_lock(&fetcher->lock);
    list_push_back(&fetcher->rechecks, &rechecks); /* moves the elements to the local list */
    list_remove(&fetcher->rechecks);
    pthread_mutex_unlock(&fetcher->lock);
    while (!list_is_empty(&rechecks)) {
        struct recheck *recheck = CONTAINER_OF(rechecks.next, struct recheck, link);

        list_remove(&recheck->link);
        if (followed_add(&fetcher->set, &recheck->topic_id, recheck->index) != PST_OK)
            LOG_ERROR("replication.partition", "partition=%d reason=\"out of memory\"", recheck->index);
        await_sync_of(fetcher, &recheck->topic_id, recheck->index);
        free(recheck);
    }
}

/* Starts a new session, whose first request lists every partition. */
static void forget_session(struct fetcher *fetcher)
{
    if (fetcher->session_id != 0)
        fetcher->closing_session_id = fetcher->session_id;
    fetcher->session_id = 0;
    fetcher->session_epoch = 0;
    followed_make_all_due(&fetcher->set);
}

static void add_to_fetch(struct fetcher *fetcher, const struct followed *followed)
{
    struct fetch_request *fetch = &fetcher->fetch;
    struct fetch_request_topic *topic = fetch->topics + fetch->topics_count - 1;
    struct fetch_request_partition *partition;

    if (fetch->topics_count == 0 || !uuid_equal(&topic->topic_id, &followed->topic_id)) {
        partition = fetch->topics_count == 0 ? fetch->topics->partitions
                                             : topic->partitions + topic->partitions_count;
        topic = fetch->topics + fetch->topics_count++;
        message_init(&fetch_request_topic_schema, topic);
        topic->topic_id = followed->topic_id;
        topic->partitions = partition;
        topic->partitions_count = 0;
    }
    partition = topic->partitions + topic->partitions_count++;
    message_init(&fetch_request_partition_schema, partition);
    partition->partition = followed->index;
    partition->current_leader_epoch = followed->requested.leader_epoch;
    partition->fetch_offset = followed->requested.offset;
    partition->last_fetched_epoch = followed->requested.last_epoch;
    partition->log_start_offset = followed->requested.log_start_offset;
    partition->partition_max_bytes = (int32_t)fetcher->fetching->options->replica_fetch_max_bytes;
}

/* Lists the partitions that the session has but the fetcher no longer follows. A partition that was added
 * back must not be listed, because the leader applies removals last. */
static bool add_forgotten(struct fetcher *fetcher)
{
    struct fetch_request *fetch = &fetcher->fetch;
    unsigned count = fetcher->session_id == 0 ? 0 : fetcher->set.forgotten_count;

    fetch->forgotten_topics_data = arena_array(fetcher->arena, count, sizeof *fetch->forgotten_topics_data);
    if (fetch->forgotten_topics_data == NULL)
        return false;
    for (unsigned i = 0; i < count; i++) {
        struct followed_name *name = &fetcher->set.forgotten[i];
        const struct followed *back = followed_find(&fetcher->set, &name->topic_id, name->index);
        struct fetch_request_forgotten_topic *topic;

        if (back != NULL && back->in_session)
            continue;
        topic = &fetch->forgotten_topics_data[fetch->forgotten_topics_data_count++];
        message_init(&fetch_request_forgotten_topic_schema, topic);
        topic->topic_id = name->topic_id;
        topic->partitions = &name->index;
        topic->partitions_count = 1;
    }
    return true;
}

/* Notifies the other fetcher, so that it takes over a partition that belongs to it, or drops one that this
 * fetcher has taken over. */
static void notify_other_fetcher(struct fetcher *fetcher, struct followed *followed)
{
    bool is_taken = followed->requested.owner == fetcher->other;
    bool is_others = followed->requested.catches_up != fetcher->catches_up;

    if (is_taken || (is_others && !followed->is_offered))
        followed->is_offered =
            queue_recheck(fetcher->other, &followed->topic_id, followed->index) == PST_OK && is_others;
}

static bool make_fetch(struct fetcher *fetcher)
{
    const struct broker_options *options = fetcher->fetching->options;
    struct fetch_request *fetch = &fetcher->fetch;
    unsigned count = followed_count_due(&fetcher->set);

    message_init(&fetch_request_schema, fetch);
    if (atomic_load(&fetcher->fetching->fetch_version) < VERSION_OF_REPLICA_STATE) {
        fetch->replica_id = fetcher->fetching->node_id;
    } else {
        fetch->replica_state.replica_id = fetcher->fetching->node_id;
        fetch->replica_state.replica_epoch = metadata_broker_epoch(fetcher->fetching->metadata);
    }
    fetch->min_bytes = (int32_t)options->replica_fetch_min_bytes;
    fetch->max_bytes = (int32_t)options->replica_fetch_response_max_bytes;
    fetch->session_id = fetcher->session_id != 0 ? fetcher->session_id : fetcher->closing_session_id;
    fetch->session_epoch = fetcher->session_epoch;
    fetch->rack_id = STR_LITERAL("");
    fetch->topics = arena_array(fetcher->arena, count + 1, sizeof *fetch->topics);
    if (fetch->topics == NULL)
        return false;
    fetch->topics->partitions = arena_array(fetcher->arena, count + 1, sizeof *fetch->topics->partitions);
    if (fetch->topics->partitions == NULL)
        return false;
    LIST_FOR_EACH (link, &fetcher->set.due) {
        struct followed *followed = CONTAINER_OF(link, struct followed, link);

        if (!find_position(fetcher, followed, true, &followed->requested, NULL)) {
            drop_or_pause(fetcher, followed);
            continue;
        }
        notify_other_fetcher(fetcher, followed);
        add_to_fetch(fetcher, followed);
        fetcher->is_storing_start |= followed->requested.is_storing_start;
        followed_make_known(&fetcher->set, followed);
    }
    if (!list_is_empty(&fetcher->set.known)) /* otherwise the request only removes partitions */
        fetch->max_wait_ms = (int32_t)options->replica_fetch_wait_max_ms;
    if (fetcher->is_storing_start && fetch->max_wait_ms > STORED_START_WAIT_MS)
        fetch->max_wait_ms = STORED_START_WAIT_MS;
    return add_forgotten(fetcher);
}

/* Uses one topic entry per partition, because these requests are small and rare. */
static bool make_fetcher_list_offsets(struct fetcher *fetcher, int64_t timestamp)
{
    struct list_offsets_request *ends = &fetcher->ends;
    unsigned count = followed_count_lost(&fetcher->set);
    struct list_offsets_request_partition *partitions =
        arena_array(fetcher->arena, count, sizeof *partitions);

    message_init(&list_offsets_request_schema, ends);
    fetcher->asks_tiered_end = false;
    ends->replica_id = fetcher->fetching->node_id;
    ends->topics = arena_array(fetcher->arena, count, sizeof *ends->topics);
    fetcher->requested = arena_array(fetcher->arena, count, sizeof(struct followed *));
    if (partitions == NULL || ends->topics == NULL || fetcher->requested == NULL)
        return false;
    LIST_FOR_EACH (link, &fetcher->set.lost) {
        struct followed *followed = CONTAINER_OF(link, struct followed, link);
        struct list_offsets_request_topic *topic = &ends->topics[ends->topics_count];

        message_init(&list_offsets_request_topic_schema, topic);
        if (!find_position(fetcher, followed, true, &followed->requested, &topic->name)) {
            drop_or_pause(fetcher, followed);
            continue;
        }
        if (topic->name.at == NULL)
            return false;
        fetcher->requested[ends->topics_count] = followed;
        topic->partitions = &partitions[ends->topics_count++];
        topic->partitions_count = 1;
        message_init(&list_offsets_request_partition_schema, topic->partitions);
        topic->partitions->partition_index = followed->index;
        topic->partitions->current_leader_epoch = followed->requested.leader_epoch;
        topic->partitions->timestamp = timestamp;
        if (followed->is_moved && timestamp == TIME_LATEST) {
            topic->partitions->timestamp = TIME_LATEST_TIERED;
            fetcher->asks_tiered_end = true;
        }
    }
    return true;
}

/* One batch at a low rate can hold a partition for many minutes. The hold is renewed in short steps, because
 * the operator may raise the rate or remove the throttle meanwhile. */
static void renew_throttled_holds(struct fetcher *fetcher, int64_t now_us)
{
    LIST_FOR_EACH (link, &fetcher->set.paused) {
        struct followed *followed = CONTAINER_OF(link, struct followed, link);
        struct partition *partition;
        int64_t wait_us;

        if (followed->resume_us > now_us || followed->throttled_until_us <= now_us ||
            partition_table_find_by_id(fetcher->fetching->partition_table, &followed->topic_id,
                                       followed->index, &partition) != PST_OK)
            continue;
        wait_us = copy_limits_wait_us(fetcher->fetching->limits, THROTTLED_AS_FOLLOWER, partition);
        partition_unref(partition);
        followed->resume_us =
            min_i64(now_us + min_i64(wait_us, THROTTLE_STEP_US), followed->throttled_until_us);
    }
}

/* Chooses and builds the next request. */
static void make_fetcher_request(struct fetcher *fetcher)
{
    bool made = true;
    int64_t now_us = fetcher_now_us(fetcher);
    int32_t held_ms = disk_pause_left_ms(&fetcher->catch_up_pause, now_us);

    arena_clear(fetcher->arena);
    fetcher->request_kind = NOTHING;
    fetcher->resume_us = max_i64(fetcher->pause_until_us, fetcher->in_sync_pause.end_us);
    if (fetcher->resume_us > now_us)
        return;
    if (fetcher->is_storing_start)
        followed_make_storing_due(&fetcher->set);
    fetcher->is_storing_start = false;
    renew_throttled_holds(fetcher, now_us);
    followed_resume(&fetcher->set, now_us, &fetcher->resume_us);
    if (held_ms > 0) {
        followed_hold_for_disk(&fetcher->set, fetcher->catch_up_pause.end_us);
        fetcher->resume_us = min_i64(fetcher->resume_us, fetcher->catch_up_pause.end_us);
    }
    if (!list_is_empty(&fetcher->set.lost)) {
        fetcher->request_kind = fetcher->set.has_ends ? BEGINNINGS : ENDS;
        made = make_fetcher_list_offsets(fetcher, fetcher->set.has_ends ? TIME_EARLIEST : TIME_LATEST);
        if (fetcher->ends.topics_count > 0 || !made)
            goto end;
    }
    if (fetcher->session_id == 0) /* without a session, every request lists all partitions */
        forget_session(fetcher);
    fetcher->request_kind = RECORDS;
    made = make_fetch(fetcher);
    /* A held partition returns only with the next request, so the others' long poll ends with the hold. */
    if (fetcher->catch_up_pause.end_us > now_us && held_ms < fetcher->fetch.max_wait_ms)
        fetcher->fetch.max_wait_ms = held_ms + 1;
    if (made && followed_is_empty(&fetcher->set))
        fetcher->request_kind = NOTHING;

end:
    if (made)
        return;
    LOG_ERROR("replication.fetch", "leader=%d reason=\"out of memory\"", fetcher->leader);
    forget_session(fetcher);
    fetcher->request_kind = NOTHING;
    fetcher->resume_us =
        fetcher_now_us(fetcher) + fetcher->fetching->options->replica_fetch_backoff_ms * 1000;
}

/* ---- responses, on a worker ---- */

/* Returns true if the leader already has this position. */
static bool is_known(const struct follow_position *now, const struct follow_position *sent)
{
    return now->leader_epoch == sent->leader_epoch && now->offset == sent->offset &&
           now->last_epoch == sent->last_epoch && now->log_start_offset == sent->log_start_offset &&
           !now->is_storing_start;
}

static void take_outcome(struct fetcher *fetcher, struct followed *followed, enum follow_outcome outcome)
{
    int64_t pause_us = fetcher->fetching->options->replica_fetch_backoff_ms * 1000;
    struct follow_position position;

    switch (outcome) {
    case FOLLOW_CONTINUE:
        followed->failures = 0;
        if (followed->in_session && find_position(fetcher, followed, false, &position, NULL) &&
            position.owner == fetcher && is_known(&position, &followed->requested))
            return;
        followed_make_due(&fetcher->set, followed);
        return;
    case FOLLOW_BACK_OFF:
        followed_pause(&fetcher->set, followed, fetcher_now_us(fetcher), pause_us);
        return;
    case FOLLOW_OUT_OF_RANGE:
        followed_lose(&fetcher->set, followed);
        return;
    case FOLLOW_AWAIT_METADATA:
        followed_drop(&fetcher->set, followed);
        return;
    }
}

/* Every fetched byte counts against the throttle, but only a replica that lags behind the leader's high
 * watermark is delayed, because producers with acks=all wait for the others. */
static void hold_throttled(struct fetcher *fetcher, struct partition *partition,
                           const struct fetched *fetched)
{
    struct copy_limits *limits = fetcher->fetching->limits;
    struct follow_position position;
    struct followed *followed;
    int64_t wait_us;

    copy_limits_note(limits, THROTTLED_AS_FOLLOWER, partition, (int64_t)fetched->response.records_length);
    if (!partition_is_throttled(partition, THROTTLED_AS_FOLLOWER) ||
        !partition_follow_position(partition, &position) ||
        position.offset >= fetched->response.high_watermark)
        return;
    wait_us = copy_limits_wait_us(limits, THROTTLED_AS_FOLLOWER, partition);
    followed = followed_find(&fetcher->set, &fetched->topic_id, fetched->index);
    if (wait_us == 0 || followed == NULL)
        return;
    followed_hold(&fetcher->set, followed, fetcher_now_us(fetcher) + min_i64(wait_us, THROTTLE_STEP_US));
    followed->throttled_until_us = fetcher_now_us(fetcher) + wait_us;
}

static bool is_replica_in_isr(const struct fetcher_env *fetching, const struct partition *partition)
{
    const struct metadata_image *image = metadata_acquire(fetching->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &partition->topic_id);
    const struct metadata_partition *assigned = topic != NULL && partition->index < topic->partition_count
                                                    ? topic->partitions[partition->index]
                                                    : NULL;
    bool is_member =
        assigned != NULL && metadata_ids_have(assigned->isr, assigned->isr_count, fetching->node_id);

    metadata_release(image);
    return is_member;
}

/* Only the part of a response that takes the lag below its lowest value pauses as a producer does. The rest
 * keeps up with the topic's new records, and pauses as in the ISR. Otherwise the copy of a topic that grows
 * faster than one producer's share would never end. */
static int64_t catch_up_pause_us(const struct followed *followed, const struct log_summary *log,
                                 const struct follow_response *response)
{
    int64_t size_bytes = (int64_t)response->records_length;
    int64_t copied = max_i64(log->offsets.end - response->offset, 1);
    int64_t gained =
        clamp_i64(followed->least_lag - (response->high_watermark - log->offsets.end), 0, copied);
    int64_t gained_bytes = (int64_t)((double)size_bytes * (double)gained / (double)copied);

    return log_dir_pause_us(log->dir, DISK_PRODUCER, gained_bytes) +
           log_dir_pause_us(log->dir, DISK_FOLLOWER, size_bytes - gained_bytes);
}

/* The local disk may be behind. Replicas that are catching up then pause together, and the other
 * partitions go on. A replica in the ISR pauses later, and with the whole fetcher. So does one that has
 * reached the high watermark: it joins the ISR with its next fetch, but would be behind again after
 * a pause. */
static void pause_for_saturated_disk(struct fetcher *fetcher, struct followed *followed,
                                     struct partition *partition, const struct follow_response *response)
{
    int64_t size_bytes = (int64_t)response->records_length;
    struct log_summary log;
    bool is_saturated, is_outside_isr;
    int64_t lag;

    if (size_bytes == 0 || !partition_summarize_log(partition, &log))
        return;
    is_saturated = log_dir_pause_us(log.dir, DISK_PRODUCER, size_bytes) > 0;
    is_outside_isr = is_saturated && !is_replica_in_isr(fetcher->fetching, partition);
    lag = max_i64(response->high_watermark, log.offsets.end) - log.offsets.end;
    followed->loads_disk = is_outside_isr && lag > 0;
    if (followed->loads_disk)
        disk_pause_extend(&fetcher->catch_up_pause, fetcher_now_us(fetcher),
                          catch_up_pause_us(followed, &log, response));
    else if (is_saturated)
        disk_pause_extend(&fetcher->in_sync_pause, fetcher_now_us(fetcher),
                          log_dir_pause_us(log.dir, DISK_FOLLOWER, size_bytes));
    followed->least_lag = is_outside_isr ? min_i64(followed->least_lag, lag) : INT64_MAX;
}

/* These errors are normal for a moment after an election or in a new topic. */
static bool is_transient_fetch_error(enum kafka_error error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER || error == KAFKA_UNKNOWN_LEADER_EPOCH ||
           error == KAFKA_FENCED_LEADER_EPOCH || error == KAFKA_UNKNOWN_TOPIC_ID ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || error == KAFKA_INCONSISTENT_TOPIC_ID ||
           error == KAFKA_OFFSET_OUT_OF_RANGE || error == KAFKA_OFFSET_NOT_AVAILABLE;
}

static const char *fetch_error_help(enum kafka_error error)
{
    switch (error) {
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "allow this broker's principal CLUSTER_ACTION on the cluster";
    case KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE:
        return "this broker needs the leader's penstock.tier.url, and both must reach that store; if Apache "
               "Kafka tiers the topic, reassign this replica to an Apache Kafka broker";
    default:
        return "see the leader's log";
    }
}

/* Logs an error of one partition once, and a transient one only when it persists. */
static void log_fetch_error(const struct fetcher *fetcher, struct followed *followed,
                            const struct partition *partition, enum kafka_error error)
{
    bool is_transient = is_transient_fetch_error(error) ||
                        (error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE && partition->remote != NULL);

    if (error == followed->logged_error || (is_transient && followed->failures < TRANSIENT_FAILURES_MAX))
        return;
    followed->logged_error = error;
    if (error != KAFKA_NONE)
        LOG_WARN("replication.fetch.failed",
                 "topic=%s partition=%d leader=%d error=%s effect=\"this replica falls behind\" help=\"%s\"",
                 partition->topic, partition->index, fetcher->leader, kafka_error_name(error),
                 fetch_error_help(error));
}

static void take_fetched_records(struct fetcher *fetcher, struct followed *followed,
                                 struct partition *partition, struct fetched *fetched)
{
    enum follow_outcome outcome;

    fetched->response.leader_epoch = followed->requested.leader_epoch;
    fetched->response.offset = followed->requested.offset;
    fetched->response.owner = fetcher;
    outcome = partition_follow(partition, &fetched->response);
    followed->is_moved = fetched->response.error == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE &&
                         outcome == FOLLOW_BACK_OFF && partition->remote != NULL &&
                         !tiered_restart_is_running(followed->restart);
    if (followed->is_moved) {
        followed->tiered.refused = followed->requested;
        followed->tiered.refused.owner = fetcher;
        outcome = FOLLOW_OUT_OF_RANGE;
    }
    pause_for_saturated_disk(fetcher, followed, partition, &fetched->response);
    take_outcome(fetcher, followed, outcome);
    hold_throttled(fetcher, partition, fetched);
}

/* The partition keeps fetching, with pauses, and so notices the end of the restart by itself. */
static void take_tiered_offset(struct fetcher *fetcher, struct followed *followed,
                               struct partition *partition, const struct fetched *fetched)
{
    struct tiered_range *range = &followed->tiered;

    if (fetcher->request_kind == ENDS) {
        range->last_offset = fetched->response.offset;
        range->last_epoch = fetched->offset_epoch;
        return;
    }
    range->start_offset = fetched->response.offset;
    if (range->last_offset >= range->start_offset && range->last_offset >= range->refused.offset &&
        range->last_offset < INT64_MAX) {
        tiered_restart_release(followed->restart);
        followed->restart = tiered_restart_begin(partition, range);
    }
    take_outcome(fetcher, followed, FOLLOW_BACK_OFF);
}

static void take_fetched(struct fetcher *fetcher, struct fetched *fetched)
{
    struct followed *followed = followed_find(&fetcher->set, &fetched->topic_id, fetched->index);
    struct partition *partition;

    if (followed == NULL || (fetcher->request_kind == RECORDS && !followed->in_session))
        return; /* not requested */
    if (partition_table_find_by_id(fetcher->fetching->partition_table, &fetched->topic_id, fetched->index,
                                   &partition) != PST_OK) {
        followed_drop(&fetcher->set, followed);
        return;
    }
    if (fetcher->request_kind == RECORDS || fetched->response.error != KAFKA_NONE)
        log_fetch_error(fetcher, followed, partition, fetched->response.error);
    if (fetcher->request_kind == RECORDS) {
        take_fetched_records(fetcher, followed, partition, fetched);
    } else if (fetched->response.error != KAFKA_NONE || fetched->response.offset < 0) {
        take_outcome(fetcher, followed, FOLLOW_BACK_OFF);
    } else if (followed->is_moved) {
        take_tiered_offset(fetcher, followed, partition, fetched);
    } else if (fetcher->request_kind == ENDS) {
        followed->leader_end = fetched->response.offset;
    } else {
        take_outcome(fetcher, followed,
                     partition_follow_out_of_range(partition, fetcher, followed->requested.leader_epoch,
                                                   fetched->response.offset, followed->leader_end));
    }
    partition_unref(partition);
}

static void apply_fetcher_response(struct fetcher *fetcher)
{
    if (fetcher->has_failed) {
        fetcher->has_failed = false;
        fetcher->fetched_count = 0; /* part of the response may have been valid */
        fetcher->set.has_ends = false;
        if (!fetcher->has_lost_session)
            fetcher->pause_until_us =
                fetcher_now_us(fetcher) + fetcher->fetching->options->replica_fetch_backoff_ms * 1000;
        fetcher->has_lost_session = false;
        forget_session(fetcher);
        return;
    }
    if (fetcher->request_kind == RECORDS)
        fetcher->set.forgotten_count = 0; /* the leader has applied the removals */
    for (unsigned i = 0; i < fetcher->fetched_count; i++)
        take_fetched(fetcher, &fetcher->fetched[i]);
    if (fetcher->request_kind == ENDS || fetcher->request_kind == BEGINNINGS)
        fetcher->set.has_ends = fetcher->request_kind == ENDS;
    frame_ref_drop(fetcher->frame);
    fetcher->frame = NULL;
}

static void prepare_next_request(struct worker_job *job)
{
    struct fetcher *fetcher = CONTAINER_OF(job, struct fetcher, after_syncs);

    if (atomic_load(&fetcher->fetching->stopping))
        return;
    make_fetcher_request(fetcher);
    peers_post(fetcher->fetching->peers, &fetcher->worked);
}

static void run_fetcher(struct worker_job *job)
{
    struct fetcher *fetcher = CONTAINER_OF(job, struct fetcher, job);

    apply_fetcher_response(fetcher);
    sync_wait_begin(&fetcher->syncs);
    for (unsigned i = 0; i < fetcher->fetched_count; i++)
        if (fetcher->fetched[i].response.records_length > 0)
            await_sync_of(fetcher, &fetcher->fetched[i].topic_id, fetcher->fetched[i].index);
    fetcher->fetched_count = 0;
    take_rechecks(fetcher);
    if (!sync_wait_start(&fetcher->syncs))
        prepare_next_request(&fetcher->after_syncs);
}

static void fetched_records_synced(struct sync_wait *wait)
{
    struct fetcher *fetcher = CONTAINER_OF(wait, struct fetcher, syncs);

    workers_submit(fetcher->fetching->workers, &fetcher->after_syncs);
}

/* ---- the peers' thread ---- */

static void arm_sync_timer(struct fetcher *fetcher)
{
    reactor_arm(peers_reactor(fetcher->fetching->peers), &fetcher->sync_timer,
                fetcher_now_us(fetcher) + SYNC_WAIT_US);
}

static void syncs_overdue(struct timer *timer)
{
    struct fetcher *fetcher = CONTAINER_OF(timer, struct fetcher, sync_timer);

    if (sync_wait_give_up(&fetcher->syncs))
        workers_submit(fetcher->fetching->workers, &fetcher->after_syncs);
    else
        arm_sync_timer(fetcher); /* the wait may be still to come */
}

static void start_work(struct fetcher *fetcher)
{
    fetcher->busy = true;
    arm_sync_timer(fetcher);
    workers_submit(fetcher->fetching->workers, &fetcher->job);
}

static void work_done(struct mail *mail)
{
    struct fetcher *fetcher = CONTAINER_OF(mail, struct fetcher, worked);
    struct fetcher_env *fetching = fetcher->fetching;
    bool is_fetch = fetcher->request_kind == RECORDS;
    int16_t version = atomic_load(is_fetch ? &fetching->fetch_version : &fetching->ends_version);

    reactor_disarm(peers_reactor(fetching->peers), &fetcher->sync_timer);
    if (fetcher->request_kind != NOTHING && fetcher->connection == NULL)
        fetcher->connection = peer_connection_to(fetching->peers, fetcher->leader);
    if (fetcher->request_kind != NOTHING && fetcher->connection == NULL) { /* the broker is unknown */
        fetcher->has_failed = true;
        start_work(fetcher);
        return;
    }
    if (fetcher->request_kind == NOTHING) {
        fetcher->busy = false;
        pthread_mutex_lock(&fetcher->lock);
        if (!list_is_empty(&fetcher->rechecks))
            fetcher->resume_us = 0;
        pthread_mutex_unlock(&fetcher->lock);
        if (fetcher->resume_us != INT64_MAX)
            reactor_arm(peers_reactor(fetching->peers), &fetcher->timer, fetcher->resume_us);
        return;
    }
    if (!is_fetch && fetcher->asks_tiered_end && version < VERSION_OF_LATEST_TIERED)
        version = VERSION_OF_LATEST_TIERED;
    fetcher->request.api_key = is_fetch ? API_FETCH : API_LIST_OFFSETS;
    fetcher->request.version_min = fetcher->request.version_max = version;
    fetcher->request.body = is_fetch ? (const void *)&fetcher->fetch : (const void *)&fetcher->ends;
    fetcher->request.timeout_ms =
        fetching->options->replica_socket_timeout_ms + fetching->options->replica_fetch_wait_max_ms;
    peer_connection_send(fetcher->connection, &fetcher->request);
}

static void fetcher_due(struct timer *timer)
{
    struct fetcher *fetcher = CONTAINER_OF(timer, struct fetcher, timer);

    if (!fetcher->busy)
        start_work(fetcher);
}

static void fetcher_woken(struct mail *mail)
{
    struct fetcher *fetcher = CONTAINER_OF(mail, struct fetcher, wake);

    pthread_mutex_lock(&fetcher->lock);
    fetcher->is_woken = false;
    pthread_mutex_unlock(&fetcher->lock);
    if (!fetcher->busy)
        start_work(fetcher);
}

static bool keep_partitions(struct fetcher *fetcher, const struct fetch_response *response)
{
    size_t count = 0;

    for (int32_t i = 0; i < response->responses_count; i++)
        count += (size_t)response->responses[i].partitions_count;
    fetcher->fetched = arena_array(fetcher->arena, count, sizeof *fetcher->fetched);
    if (fetcher->fetched == NULL)
        return false;
    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses[i];

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            const struct fetch_response_partition_data *data = &topic->partitions[k];

            fetcher->fetched[fetcher->fetched_count++] =
                (struct fetched){.topic_id = topic->topic_id,
                                 .index = data->partition_index,
                                 .response = {.error = data->error_code,
                                              .high_watermark = data->high_watermark,
                                              .log_start_offset = data->log_start_offset,
                                              .kept_from = data->kept_from,
                                              .diverging_epoch = data->diverging_epoch.epoch,
                                              .diverging_end_offset = data->diverging_epoch.end_offset,
                                              .next_epoch = data->next_epoch,
                                              .records = data->records.at,
                                              .records_length = data->records.length}};
        }
    }
    return true;
}

/* Continues or starts the session, or records that the leader keeps none. Returns false on a session
 * error. */
static bool take_session(struct fetcher *fetcher, const struct fetch_response *response)
{
    if (response->error_code != KAFKA_NONE) {
        fetcher->has_lost_session = fetcher->session_id != 0;
        LOG_INFO("replication.session", "leader=%d error=%s", fetcher->leader,
                 kafka_error_name(response->error_code));
        return false;
    }
    fetcher->session_epoch = response->session_id == 0             ? 0
                             : fetcher->session_epoch == INT32_MAX ? 1
                                                                   : fetcher->session_epoch + 1;
    fetcher->session_id = response->session_id;
    fetcher->closing_session_id = 0;
    return true;
}

/* The leader groups partitions by topic, however the request listed them. */
static const struct followed *find_requested_partition(const struct fetcher *fetcher, struct str topic,
                                                       int32_t index)
{
    for (int32_t i = 0; i < fetcher->ends.topics_count; i++) {
        if (fetcher->requested[i]->index == index && str_equal(fetcher->ends.topics[i].name, topic))
            return fetcher->requested[i];
    }
    return NULL;
}

static bool keep_ends(struct fetcher *fetcher, const struct list_offsets_response *response)
{
    fetcher->fetched =
        arena_array(fetcher->arena, (size_t)fetcher->ends.topics_count, sizeof *fetcher->fetched);
    if (fetcher->fetched == NULL)
        return false;
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct list_offsets_response_topic_response *topic = &response->topics[i];

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            const struct list_offsets_response_partition_response *found = &topic->partitions[k];
            const struct followed *followed =
                find_requested_partition(fetcher, topic->name, found->partition_index);

            if (followed == NULL || fetcher->fetched_count == (unsigned)fetcher->ends.topics_count)
                return false;
            fetcher->fetched[fetcher->fetched_count++] =
                (struct fetched){.topic_id = followed->topic_id,
                                 .index = followed->index,
                                 .offset_epoch = found->leader_epoch,
                                 .response = {.error = found->error_code, .offset = found->offset}};
        }
    }
    return fetcher->fetched_count == (unsigned)fetcher->ends.topics_count;
}

static void on_fetcher_response(struct peer_request *request, link_err_t error, const char *text,
                                const void *response)
{
    struct fetcher *fetcher = CONTAINER_OF(request, struct fetcher, request);

    (void)text; /* broker/core/peers logs it */
    fetcher->fetched_count = 0;
    fetcher->has_lost_session = false;
    if (error != LINK_ERR_NONE)
        fetcher->has_failed = true;
    else if (fetcher->request_kind == RECORDS)
        fetcher->has_failed = !take_session(fetcher, response) || !keep_partitions(fetcher, response);
    else
        fetcher->has_failed = !keep_ends(fetcher, response);
    if (!fetcher->has_failed)
        fetcher->frame = frame_ref_share(request->frame);
    if (!atomic_load(&fetcher->fetching->stopping))
        start_work(fetcher);
}

/* ---- lifecycle ---- */

static struct fetcher *make_fetcher(struct fetcher_env *fetching, int32_t leader)
{
    struct fetcher *fetcher = calloc(1, sizeof *fetcher);

    if (fetcher == NULL)
        return NULL;
    fetcher->fetching = fetching;
    fetcher->leader = leader;
    pthread_mutex_init(&fetcher->lock, NULL);
    list_init(&fetcher->rechecks);
    sync_wait_init(&fetcher->syncs, fetched_records_synced);
    timer_init(&fetcher->sync_timer, syncs_overdue);
    timer_init(&fetcher->timer, fetcher_due);
    fetcher->wake.deliver = fetcher_woken;
    fetcher->worked.deliver = work_done;
    fetcher->job.run = run_fetcher;
    fetcher->after_syncs.run = prepare_next_request;
    fetcher->request.on_response = on_fetcher_response;
    fetcher->resume_us = INT64_MAX;
    fetcher->arena = arena_new(REQUEST_BYTES_MAX);
    if (fetcher->arena == NULL || followed_set_init(&fetcher->set) != PST_OK) {
        fetcher_free(fetcher);
        return NULL;
    }
    return fetcher;
}

struct fetcher *fetcher_new(struct fetcher_env *fetching, int32_t leader)
{
    struct fetcher *fetcher = make_fetcher(fetching, leader);

    if (fetcher == NULL)
        return NULL;
    fetcher->other = make_fetcher(fetching, leader);
    if (fetcher->other == NULL) {
        fetcher_free(fetcher);
        return NULL;
    }
    fetcher->other->catches_up = true;
    fetcher->other->other = fetcher;
    return fetcher;
}

void fetcher_free(struct fetcher *fetcher)
{
    if (fetcher == NULL)
        return;
    if (!fetcher->catches_up)
        fetcher_free(fetcher->other);
    reactor_disarm(peers_reactor(fetcher->fetching->peers), &fetcher->timer);
    reactor_disarm(peers_reactor(fetcher->fetching->peers), &fetcher->sync_timer);
    peer_connection_free(fetcher->connection);
    while (!list_is_empty(&fetcher->rechecks)) {
        struct recheck *recheck = CONTAINER_OF(fetcher->rechecks.next, struct recheck, link);

        list_remove(&recheck->link);
        free(recheck);
    }
    sync_wait_destroy(&fetcher->syncs);
    followed_set_free(&fetcher->set);
    frame_ref_drop(fetcher->frame);
    arena_free(fetcher->arena);
    pthread_mutex_destroy(&fetcher->lock);
    free(fetcher);
}

enum pst_status fetcher_recheck(struct fetcher *fetcher, const struct uuid *topic_id, int32_t index)
{
    bool is_busy = atomic_load(&fetcher->busy); /* possibly for replica.fetch.wait.max.ms */
    enum pst_status status = queue_recheck(fetcher, topic_id, index);

    return status == PST_OK && is_busy ? queue_recheck(fetcher->other, topic_id, index) : status;
}
