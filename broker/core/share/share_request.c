/* A request applies its acknowledgements when it arrives. It can then be in several waits at once, which
 * open_count counts. The end of the last one calls `done`.
 *
 *   for records  A fetch tries to acquire records whenever one of its partitions wakes it. The wait ends
 *                with records, with the timer, or with share_request_unpark.
 *   for a load   A receipt's share partition is not loaded yet. The acknowledgement follows the load.
 *   for a write  A part waits until its acknowledgements, and some acquisitions (confirm_acquisition), are
 *                committed. If its share partition is discarded instead, the part loses both. */
#include "broker/core/share/share_request.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/share/persister.h"
#include "broker/core/share/share_session.h"
#include "broker/core/share/share_turn.h"
#include "common/compare.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* A fetch that has acknowledgements or errors to report, or another request behind it, waits at most this
 * long for records. Without any wait, a busy member would need two requests for each batch, and a client with
 * a lasting error would spin. */
#define SHORT_WAIT_MS      50

#define LONG_LOCK_MS       60000 /* of a queue; beside such a job, a write before its delivery costs little */

#define RECEIPT_SESSION_MS 15000 /* from the last fetch by receipt to the end of its session */
#define RECEIPT_READY_MS   500   /* even without a wait, such a fetch lets its partitions load and read */

/* ---- the end of a request ---- */

/* An HTTP worker must not take a partition that could not be read for an empty one. */
static void report_unread_part(struct share_part *part)
{
    if (!part->is_fetched || part->error != KAFKA_NONE)
        return;
    if (part->share == NULL) /* there was no memory for it */
        part->error = KAFKA_SHARE_SESSION_LIMIT_REACHED;
    else if (part->share->phase != SHARE_READY)
        part->error =
            part->share->phase == SHARE_DISCARDED ? part->share->error : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

static void close_share_step(struct share_request *request)
{
    if (--request->open_count > 0)
        return;
    for (uint32_t i = 0; i < request->part_count; i++) {
        if (request->by_receipt)
            report_unread_part(&request->parts[i]);
        if (request->parts[i].share != NULL)
            share_partition_unref(request->parts[i].share);
    }
    request->done(request);
}

static void stop_waiting_for_records(struct share_request *request)
{
    for (uint32_t i = 0; i < request->order_count; i++)
        list_remove(&request->order[i]->record_wait.link);
    share_timer_stop(request->shares, &request->timer);
    if (request->session != NULL && request->session->parked == request)
        request->session->parked = NULL;
    request->session = NULL;
    close_share_step(request);
}

/* Java's client gives up after an error that is not about the partition itself, so the others yield no
 * records. */
static enum kafka_error fetch_error_of(const struct share_partition *share)
{
    return share->error == KAFKA_COORDINATOR_NOT_AVAILABLE || share->error == KAFKA_INVALID_RECORD_STATE ||
                   share->error == KAFKA_OFFSET_NOT_AVAILABLE
               ? KAFKA_NONE
               : share->error;
}

/* ---- waiting for writes ---- */

static void part_write_ended(struct share_wait *wait)
{
    struct share_part *part = CONTAINER_OF(wait, struct share_part, write_wait);

    if (part->share->phase == SHARE_DISCARDED) {
        if (part->has_open_acks)
            part->ack_error = part->share->error;
        if (part->acquired.record_count > 0)
            part->error = fetch_error_of(part->share);
        segment_unref(part->acquired.slice.segment);
        part->acquired = (struct acquired){0};
    }
    part->has_open_acks = false;
    close_share_step(part->request);
}

static bool await_part_write(struct share_part *part)
{
    bool was_waiting = !list_is_empty(&part->write_wait.link);

    if (!persister_await(part->share, &part->write_wait))
        return false;
    if (!was_waiting)
        part->request->open_count++;
    return true;
}

/* ---- acknowledging ---- */

static bool has_renewal(const struct share_part *part)
{
    return !ack_batches_are_valid(part->acks, part->ack_count, ACK_REJECT);
}

static enum kafka_error apply_receipt_ack(struct share_part *part, const struct served_group *group)
{
    const struct share_request *request = part->request;
    const struct ack_batch *batch = part->acks;

    if (part->ack_count != 1 || batch->type_count != 1 || batch->types[0] < ACK_UNDO ||
        batch->types[0] > ACK_RENEW)
        return KAFKA_INVALID_REQUEST;
    if (batch->types[0] == ACK_RENEW && !group->config.renew_enabled)
        return KAFKA_POLICY_VIOLATION;
    if (!in_flight_acknowledge_held(&part->share->flight, part->lock_owner | RECEIPT_OWNER_BIT, batch,
                                    &request->options, shares_time_ms(request->shares)))
        return KAFKA_INVALID_RECORD_STATE;
    return KAFKA_NONE;
}

/* A member that releases or rejects one range of the partition may give a reason and a delay, or undo the
 * delivery. Returns whether that has happened. */
static bool apply_extended_ack(const struct share_part *part)
{
    static const int8_t undo = ACK_UNDO;
    const struct share_request *request = part->request;
    struct ack_batch batch;

    if (part->ack_count != 1 || part->acks->type_count != 1)
        return false;
    batch = *part->acks;
    if (request->undoes_delivery && batch.types[0] == ACK_RELEASE)
        batch.types = &undo;
    else if ((request->options.reason.length == 0 && !request->has_delay) ||
             (batch.types[0] != ACK_RELEASE && batch.types[0] != ACK_REJECT))
        return false;
    return in_flight_acknowledge_held(&part->share->flight, request->lock_owner, &batch, &request->options,
                                      shares_time_ms(request->shares));
}

static enum kafka_error apply_session_acks(struct share_part *part, const struct served_group *group)
{
    struct share_partition *share = part->share;

    if (!ack_batches_are_valid(part->acks, part->ack_count,
                               part->request->is_renewal ? ACK_RENEW : ACK_REJECT))
        return KAFKA_INVALID_REQUEST;
    if (share == NULL || share->phase != SHARE_READY || (!group->config.renew_enabled && has_renewal(part)))
        return KAFKA_INVALID_RECORD_STATE;
    if (apply_extended_ack(part))
        return KAFKA_NONE;
    return in_flight_acknowledge(&share->flight, part->request->lock_owner, part->acks, part->ack_count,
                                 shares_time_ms(part->request->shares));
}

static enum kafka_error acknowledge_part(struct share_part *part, const struct served_group *group)
{
    struct share_partition *share = part->share;
    enum kafka_error error =
        part->request->by_receipt ? apply_receipt_ack(part, group) : apply_session_acks(part, group);

    if (error != KAFKA_NONE)
        return error;
    share_partition_wake(share);
    part->has_open_acks = await_part_write(part);
    return KAFKA_NONE;
}

/* Without a stored state, no receipt is valid. */
static enum kafka_error receipt_error_of(const struct share_partition *share)
{
    return share->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? KAFKA_INVALID_RECORD_STATE : share->error;
}

static void acknowledge_loaded_part(struct share_wait *wait)
{
    struct share_part *part = CONTAINER_OF(wait, struct share_part, write_wait);
    const struct share_partition *share = part->share;

    wait->wake = part_write_ended;
    part->ack_error =
        share->phase == SHARE_DISCARDED ? receipt_error_of(share) : acknowledge_part(part, share->group);
    close_share_step(part->request);
}

/* A receipt may be older than the share partition, which then has to load its lock. */
static enum kafka_error begin_acknowledging(struct share_part *part, const struct served_group *group)
{
    if (!part->request->by_receipt || (part->share != NULL && part->share->phase == SHARE_READY))
        return acknowledge_part(part, group);
    if (part->share == NULL)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (part->share->phase == SHARE_DISCARDED)
        return receipt_error_of(part->share);
    part->request->open_count++;
    part->write_wait.wake = acknowledge_loaded_part;
    persister_await_load(part->share, &part->write_wait);
    return KAFKA_NONE;
}

/* ---- acquiring ---- */

static bool is_part_ready(const struct share_part *part)
{
    return part->error == KAFKA_NONE && part->share->phase == SHARE_READY;
}

static bool has_enough_bytes(const struct share_request *request)
{
    int64_t missing = request->bytes_min;

    for (uint32_t i = 0; i < request->order_count && missing > 1; i++) {
        int64_t readable =
            is_part_ready(request->order[i]) ? share_readable_bytes(request->order[i]->share) : 0;

        missing = readable >= missing ? 0 : missing - readable;
    }
    return missing <= 1;
}

/* Returns true if records may leave only after a write that began after their acquisition. In a cluster, the
 * coordinator refuses that write if there is a new leader, at which a member may have accepted them. After a
 * failure, it shows that their acknowledgements can be stored. It also stores their locks, if those are long
 * or the broker is stopping. */
static bool must_write_before_delivery(const struct share_partition *share)
{
    struct shares *shares = shares_of(share);

    return in_cluster(shares->settings.peers) || (shares->has_failed_call && !share->has_written) ||
           (share->flight.has_new_locks &&
            ((share->group->is_queue && share->group->config.lock_duration_ms > LONG_LOCK_MS) ||
             atomic_load(&shares->stores_all_locks)));
}

/* With ordering by key, the records also wait until their predecessors' acknowledgements are committed. */
static void confirm_acquisition(struct share_part *part)
{
    bool must_write = must_write_before_delivery(part->share);

    part->share->needs_write |= must_write;
    if (must_write || part->share->group->records.is_ordered)
        await_part_write(part);
}

/* Returns true if lower priorities must wait until the part is loaded, or its records are read from disk.
 * They do not wait again for a coordinator that has failed. */
static bool is_part_coming(const struct share_part *part)
{
    const struct share_partition *share = part->share;

    if (part->error != KAFKA_NONE || share->phase == SHARE_DISCARDED)
        return false;
    if (share->phase == SHARE_READY)
        return share->is_warming || share->is_search_paused;
    return !share->group->lacks_coordinator;
}

static void acquire_for_part(struct share_part *part, struct acquisition_limits *limits)
{
    /* If a worker asks for one job, the rest of a batch would wait behind that job while others are idle. */
    if (part->share->group->is_queue && part->request->records_max == 1)
        limits->overshoot_max = 0;
    part->error = share_acquire(part->share, limits, &part->acquired);
    if (part->error != KAFKA_NONE)
        list_remove(&part->record_wait.link);
    if (part->acquired.record_count == 0)
        return;
    confirm_acquisition(part);
    limits->records_max -= part->acquired.record_count;
    if (part->acquired.is_last_delivery)
        limits->records_max = 0;
    limits->bytes_max -= part->acquired.slice.length_bytes + (int64_t)part->acquired.copies.length;
    limits->copied_bytes += (int64_t)part->acquired.copies.length;
    limits->is_first = false;
}

/* A stop waits until the Kafka consumers of queues hold no jobs, so they get no more. */
static bool is_withheld_for_stop(const struct share_part *part)
{
    return atomic_load(&part->request->shares->stores_all_locks) && !part->request->by_receipt &&
           part->share->group->is_queue;
}

static bool has_waiting_jobs(const struct share_part *part)
{
    struct partition *source = is_part_ready(part) ? share_partition_source(part->share) : NULL;
    struct log_offsets offsets;
    bool has_jobs = source != NULL && partition_offsets(source, &offsets) &&
                    (part->share->flight.ready > 0 || part->share->flight.end < offsets.last_stable);

    partition_unref(source);
    return has_jobs;
}

/* Returns how many partitions may give records to one fetch. On a single node, each worker of a queue has all
 * its partitions. A worker that took the jobs of them all would leave the others idle, and its last locks
 * could expire, so it gets only its share. At its first fetch, the others may not have reconnected yet. */
static size_t served_partitions_max(const struct share_request *request)
{
    const struct share_session *session = request->session;
    size_t workers, with_jobs = 0;

    if (session == NULL || request->by_receipt || !session->group->is_queue || request->records_max == 1 ||
        metadata_broker_count(shares_image(request->shares)) > 1)
        return request->order_count;
    workers = hashmap_count(session->group->sessions);
    if (request->session_epoch == SESSION_EPOCH_OPEN || workers >= request->order_count)
        return 1;
    if (workers == 1)
        return request->order_count;
    for (uint32_t i = 0; i < request->order_count; i++)
        with_jobs += has_waiting_jobs(request->order[i]);
    return max_size((with_jobs + workers - 1) / workers, 1);
}

/* Returns true if it has acquired records. */
static bool acquire_for_request(struct share_request *request)
{
    struct acquisition_limits limits = {.owner = request->lock_owner,
                                        .user = request->user,
                                        .quota = request->quota,
                                        .records_max = request->records_max,
                                        .overshoot_max =
                                            request->is_strict ? 0 : 2 * (int64_t)request->records_max,
                                        .bytes_max = request->bytes_max,
                                        .is_first = true,
                                        .arena = request->arena};
    int32_t priority_min = INT32_MIN;
    size_t partitions_left = served_partitions_max(request);

    for (uint32_t i = 0; i < request->order_count && limits.records_max > 0 && partitions_left > 0; i++) {
        struct share_part *part = request->order[i];

        if (part->share->priority < priority_min || is_withheld_for_stop(part)) {
            share_pass_over(part->share);
            continue;
        }
        if (is_part_ready(part))
            acquire_for_part(part, &limits);
        if (part->acquired.record_count > 0)
            partitions_left--;
        if (is_part_coming(part))
            priority_min = part->share->priority;
    }
    return !limits.is_first;
}

static void share_wait_timed_out(struct share_timer *timer)
{
    struct share_request *request = CONTAINER_OF(timer, struct share_request, timer);

    if (request->bytes_min > 1 && request->session != NULL)
        acquire_for_request(request);
    stop_waiting_for_records(request);
}

/* Ends the wait after `wait_ms` at the latest. Returns false if it has ended now. */
static bool limit_share_wait(struct share_request *request, int32_t wait_ms)
{
    int64_t due_ms = shares_time_ms(request->shares) + wait_ms;

    if (request->timer.node.index != HEAP_NOWHERE && request->timer.node.key <= due_ms)
        return true;
    if (wait_ms > 0 && share_timer_set(request->shares, &request->timer, due_ms))
        return true;
    share_wait_timed_out(&request->timer);
    return false;
}

static int32_t longest_share_wait_ms(const struct share_request *request)
{
    if (!request->by_receipt || request->wait_ms > 0)
        return request->wait_ms;
    for (uint32_t i = 0; i < request->order_count; i++) {
        const struct share_part *part = request->order[i];

        if (is_part_coming(part) || (is_part_ready(part) && part->share->has_more_work))
            return RECEIPT_READY_MS;
    }
    return 0;
}

static void try_share_fetch(struct share_request *request)
{
    bool is_urgent = false;
    int32_t wait_ms;

    if (has_enough_bytes(request) && acquire_for_request(request)) {
        stop_waiting_for_records(request);
        return;
    }
    for (uint32_t i = 0; i < request->part_count && !is_urgent; i++) {
        const struct share_part *part = &request->parts[i];

        is_urgent = part->ack_count > 0 || part->error != KAFKA_NONE ||
                    (part->share != NULL && part->share->phase == SHARE_DISCARDED);
    }
    wait_ms = longest_share_wait_ms(request);
    if (limit_share_wait(request, is_urgent && wait_ms > SHORT_WAIT_MS ? SHORT_WAIT_MS : wait_ms))
        request->has_waited = true;
}

static void part_may_have_records(struct share_wait *wait)
{
    struct share_part *part = CONTAINER_OF(wait, struct share_part, record_wait);

    if (part->share->phase == SHARE_DISCARDED)
        part->error = fetch_error_of(part->share);
    try_share_fetch(part->request);
}

static int compare_part_priorities(const void *a, const void *b)
{
    const struct share_part *left = *(struct share_part *const *)a;
    const struct share_part *right = *(struct share_part *const *)b;

    if (left->share->priority != right->share->priority)
        return compare_i64(right->share->priority, left->share->priority);
    return compare_i64(left->rank, right->rank);
}

/* Partitions of the same priority take turns at being first. */
static void sort_fetch_order(struct share_request *request, uint32_t turn)
{
    struct share_part **order = request->order;

    if (request->order_count < 2)
        return;
    for (uint32_t i = 0; i < request->order_count; i++)
        order[i]->rank = (i + turn % request->order_count) % request->order_count;
    qsort(order, request->order_count, sizeof(struct share_part *), compare_part_priorities);
}

/* The request is parked in `session`, unless that is NULL. */
static void begin_share_fetch(struct share_request *request, struct share_session *session)
{
    for (uint32_t i = 0; i < request->part_count; i++) {
        struct share_part *part = &request->parts[i];

        if (part->is_fetched && part->share != NULL)
            request->order[request->order_count++] = part;
    }
    sort_fetch_order(request, (uint32_t)request->lock_owner + (session == NULL ? 0 : session->fetch_count++));
    for (uint32_t i = 0; i < request->order_count; i++) {
        struct share_part *part = request->order[i];

        list_push_back(&part->share->record_waits, &part->record_wait.link);
        share_partition_touch(part->share);
    }
    request->session = session;
    if (session != NULL)
        session->parked = request;
    try_share_fetch(request);
}

/* ---- sessions ---- */

void share_request_unpark(struct share_session *session)
{
    if (session->parked != NULL)
        stop_waiting_for_records(session->parked);
}

static bool is_forgotten(const struct share_request *request, const struct partition_key *key)
{
    return request->forgotten_count > 0 && bsearch(key, request->forgotten, request->forgotten_count,
                                                   sizeof *key, partition_key_compare) != NULL;
}

/* Returns below 0 if the session's partition comes next, above 0 if the request's does, and 0 if they are the
 * same. Either may be NULL, after the end of its list. */
static int merge_order(const struct partition_key *of_session, const struct share_part *of_request)
{
    if (of_session == NULL)
        return 1;
    return of_request == NULL ? -1 : partition_key_compare(of_session, of_request);
}

/* Merges the session's partitions into the sorted parts, and stores the result in the session. */
static enum kafka_error update_session_partitions(struct share_request *request,
                                                  struct share_session *session)
{
    uint32_t old_count = request->session_epoch == SESSION_EPOCH_OPEN ? 0 : session->partition_count;
    size_t size = (size_t)old_count + request->part_count;
    struct share_part *parts = arena_array(request->arena, size, sizeof *parts);
    struct partition_key *keys = arena_array(request->arena, size, sizeof *keys);
    uint32_t count = 0;
    uint32_t key_count = 0;

    request->order = arena_array(request->arena, size, sizeof(struct share_part *));
    if (parts == NULL || keys == NULL || request->order == NULL)
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    for (uint32_t old = 0, listed = 0; old < old_count || listed < request->part_count;) {
        struct share_part *part = &parts[count];
        int order = merge_order(old < old_count ? &session->partitions[old] : NULL,
                                listed < request->part_count ? &request->parts[listed] : NULL);

        if (order <= 0)
            part->key = session->partitions[old++];
        if (order >= 0)
            *part = request->parts[listed++];
        part->is_fetched = !is_forgotten(request, &part->key);
        if (part->is_fetched)
            keys[key_count++] = part->key;
        /* a partition that the request does not list needs a part only to be fetched */
        if (order >= 0 || (part->is_fetched && !request->is_renewal))
            count++;
    }
    if (!share_session_set(session, keys, key_count))
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    request->parts = parts;
    request->part_count = count;
    return KAFKA_NONE;
}

/* Sorts the request's partitions, and checks what needs no session. */
static enum kafka_error check_share_request(struct share_request *request)
{
    bool is_opening = request->session_epoch == SESSION_EPOCH_OPEN;

    if (is_opening && !request->is_fetch)
        return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    if (request->part_count > 1)
        qsort(request->parts, request->part_count, sizeof *request->parts, partition_key_compare);
    if (request->forgotten_count > 1)
        qsort(request->forgotten, request->forgotten_count, sizeof *request->forgotten,
              partition_key_compare);
    for (uint32_t i = 0; i < request->part_count; i++) {
        if ((is_opening && request->parts[i].ack_count > 0) ||
            (i > 0 && partition_key_compare(&request->parts[i - 1], &request->parts[i]) == 0))
            return KAFKA_INVALID_REQUEST;
    }
    return KAFKA_NONE;
}

static struct share_session *open_share_session(const struct share_request *request)
{
    struct share_session *displaced = share_session_to_displace(request->shares, request->user);

    if (displaced != NULL) {
        share_request_unpark(displaced);
        share_session_close(displaced);
    }
    return share_session_open(request->shares, request->user, request->group_id, request->member_id);
}

/* A member that opens its session again keeps its records. */
static enum kafka_error enter_share_session(struct share_request *request, struct share_session **ret)
{
    struct share_session *session =
        share_session_find(request->shares, request->group_id, request->member_id);
    int32_t epoch = request->session_epoch;
    enum kafka_error error = KAFKA_NONE;

    if (epoch == SESSION_EPOCH_OPEN && session == NULL)
        session = open_share_session(request);
    if (session == NULL)
        return epoch == SESSION_EPOCH_OPEN ? KAFKA_SHARE_SESSION_LIMIT_REACHED
                                           : KAFKA_SHARE_SESSION_NOT_FOUND;
    if (epoch != SESSION_EPOCH_OPEN && epoch != SESSION_EPOCH_CLOSE && epoch != session->epoch)
        return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    if (request->is_fetch || epoch == SESSION_EPOCH_CLOSE)
        share_request_unpark(session);
    if (request->is_fetch && epoch != SESSION_EPOCH_CLOSE)
        error = update_session_partitions(request, session);
    if (error != KAFKA_NONE) {
        share_session_close(session);
        return error;
    }
    if (epoch == SESSION_EPOCH_OPEN) {
        list_remove(&session->link);
        list_push_back(request->sessions, &session->link);
    }
    session->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    request->lock_owner = session->owner;
    *ret = session;
    return KAFKA_NONE;
}

/* ---- requests ---- */

/* Acknowledgements give memory back, so they never wait for it. */
static bool may_load_part(const struct share_part *part)
{
    const struct share_request *request = part->request;
    struct audit_text escaped_id;

    if (!part->is_fetched)
        return request->by_receipt;
    if (!is_share_memory_exhausted(hashmap_get(request->shares->accounts, request->user)))
        return true;
    LOG_WARN("coordinator.share.blocked", "group=\"%s\" reason=\"%s\"",
             audit_escape(request->group_id, &escaped_id),
             "there is no memory for another partition; use fewer groups and partitions, or give the broker "
             "more memory");
    return false;
}

/* The user whose request loads a share partition pays for the search for its start. */
static void find_share_of_part(struct share_part *part, struct served_group *group,
                               const struct partition *source)
{
    part->share = share_partition_get(group, source, false);
    if (part->share == NULL && may_load_part(part))
        part->share = share_partition_get(group, source, true);
    if (part->share == NULL || part->share->account != NULL)
        return;
    if (!share_partition_set_user(part->share, part->request->user, part->request->quota))
        share_partition_discard(part->share, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

/* Every request checks the permission and the leadership of each of its partitions. Returns false if
 * the session holds the partition although it is unusable. */
static bool begin_share_part(struct share_request *request, struct share_part *part,
                             struct served_group *group)
{
    struct partition *source = NULL;
    enum kafka_error error = request->find(request, &part->key, &source);
    bool is_usable = !part->is_fetched || error == KAFKA_NONE || error == KAFKA_NOT_LEADER_OR_FOLLOWER;

    part->request = request;
    part->record_wait.wake = part_may_have_records;
    part->write_wait.wake = part_write_ended;
    list_init(&part->record_wait.link);
    list_init(&part->write_wait.link);
    part->is_fetched &= !request->is_renewal;
    if (error == KAFKA_NONE) {
        error = partition_check_leader(source, -1);
        if (error == KAFKA_NONE)
            find_share_of_part(part, group, source);
        partition_unref(source);
    }
    if (part->is_fetched)
        part->error = error;
    if (part->ack_count > 0)
        part->ack_error = error != KAFKA_NONE ? error : begin_acknowledging(part, group);
    return is_usable;
}

/* Returns false if the session has too many unusable partitions. */
static bool begin_share_parts(struct share_request *request, struct share_session *session)
{
    /* a renewal lists only some of the session's partitions */
    uint32_t unusable_count = request->is_renewal ? session->unusable_count : 0;

    for (uint32_t i = 0; i < request->part_count; i++) {
        if (!begin_share_part(request, &request->parts[i], session->group))
            unusable_count++;
    }
    return !request->is_fetch || share_session_set_unusable(session, unusable_count);
}

static void share_request_arrived(struct mail *mail)
{
    struct share_request *request = CONTAINER_OF(mail, struct share_request, mail);
    struct share_session *session = NULL;

    request->open_count = 1;
    share_timer_init(&request->timer, share_wait_timed_out);
    request->error =
        request->shares->is_stopped ? KAFKA_SHARE_SESSION_NOT_FOUND : check_share_request(request);
    if (request->error == KAFKA_NONE)
        request->error = enter_share_session(request, &session);
    if (request->error != KAFKA_NONE) { /* at the limit, the client would try again at once */
        limit_share_wait(request, request->error == KAFKA_SHARE_SESSION_LIMIT_REACHED ? SHORT_WAIT_MS : 0);
        return;
    }
    served_group_refresh(session->group);
    request->lock_duration_ms = session->group->config.lock_duration_ms;
    if (!begin_share_parts(request, session)) {
        /* The client gets the partitions' errors, and opens another session. */
        share_session_close(session);
        limit_share_wait(request, SHORT_WAIT_MS);
        return;
    }
    if (request->session_epoch == SESSION_EPOCH_CLOSE)
        share_session_close(session);
    if (request->is_fetch && !request->is_renewal && request->records_max > 0 &&
        request->session_epoch != SESSION_EPOCH_CLOSE)
        begin_share_fetch(request, session);
    else
        close_share_step(request);
}

/* ---- requests by receipt ---- */

static void receipt_session_expired(struct share_timer *timer)
{
    struct share_session *session = CONTAINER_OF(timer, struct share_session, expiry);

    share_request_unpark(session);
    share_session_close(session);
}

/* The session holds no records. It keeps the share partitions loaded, and counts toward the limits. */
static struct share_session *enter_receipt_session(struct share_request *request)
{
    struct shares *shares = request->shares;
    struct share_session *session = share_session_find(shares, request->group_id, request->member_id);

    if (session == NULL)
        session = open_share_session(request);
    if (session == NULL)
        return NULL;
    session->expiry.expired = receipt_session_expired;
    if (!share_timer_set(shares, &session->expiry, shares_time_ms(shares) + RECEIPT_SESSION_MS)) {
        receipt_session_expired(&session->expiry);
        return NULL;
    }
    if (request->wait_ms > 0 || request->records_max <= 0)
        share_request_unpark(session);
    if (request->wait_ms > 0 && request->sessions != NULL) { /* the wait ends with its connection */
        list_remove(&session->link);
        list_push_back(request->sessions, &session->link);
    }
    return session;
}

static void begin_receipt_parts(struct share_request *request, struct served_group *group)
{
    served_group_refresh(group);
    request->lock_duration_ms =
        request->options.lock_ms > 0 ? request->options.lock_ms : group->config.lock_duration_ms;
    for (uint32_t i = 0; i < request->part_count; i++) {
        request->parts[i].is_fetched = request->is_fetch;
        begin_share_part(request, &request->parts[i], group);
    }
}

static void fetch_by_receipt(struct share_request *request)
{
    struct share_session *session = enter_receipt_session(request);

    request->order = arena_array(request->arena, request->part_count, sizeof(struct share_part *));
    request->error = session == NULL || request->order == NULL ? KAFKA_SHARE_SESSION_LIMIT_REACHED
                                                               : check_share_request(request);
    if (request->error != KAFKA_NONE || request->records_max <= 0) {
        close_share_step(request);
        return;
    }
    request->lock_owner |= RECEIPT_OWNER_BIT;
    begin_receipt_parts(request, session->group);
    begin_share_fetch(request, request->wait_ms > 0 ? session : NULL);
}

static void acknowledge_by_receipt(struct share_request *request)
{
    struct served_group *group = served_group_get(request->shares, request->group_id);

    if (group == NULL) {
        request->error = KAFKA_UNKNOWN_SERVER_ERROR;
    } else {
        begin_receipt_parts(request, group);
        served_group_unref(group);
    }
    close_share_step(request);
}

static void receipt_request_arrived(struct mail *mail)
{
    struct share_request *request = CONTAINER_OF(mail, struct share_request, mail);

    request->open_count = 1;
    share_timer_init(&request->timer, share_wait_timed_out);
    if (request->shares->is_stopped) {
        request->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        close_share_step(request);
    } else if (request->is_fetch) {
        fetch_by_receipt(request);
    } else {
        acknowledge_by_receipt(request);
    }
}

/* ---- for other modules ---- */

void share_request_submit(struct shares *shares, struct share_request *request)
{
    request->shares = shares;
    request->mail.deliver = request->by_receipt ? receipt_request_arrived : share_request_arrived;
    if (shares_post(shares, &request->mail))
        return;
    request->error = request->by_receipt ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_SHARE_SESSION_NOT_FOUND;
    request->done(request);
}

void share_request_hurry(struct share_session *session)
{
    if (session->parked != NULL)
        limit_share_wait(session->parked, SHORT_WAIT_MS);
}
