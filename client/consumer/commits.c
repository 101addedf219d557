/* Commits the group's offsets, and fetches them to find where partitions start. */
#include "client/consumer/group_client.h"
#include "client/core/missing.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define AUTO_COMMIT_MS_MIN 10
#define RECOMMIT_US        5000000 /* without commits, the offsets of a manual assignment expire */

/* ---- committing ---- */

struct pending_commit *pending_commit_new(const struct pst_commit *commits, size_t count)
{
    struct pending_commit *pending = calloc(1, sizeof *pending);
    size_t bytes = count * sizeof *commits;
    char *text;

    for (size_t i = 0; i < count; i++)
        bytes += strlen(commits[i].topic) + 1 +
                 (commits[i].metadata == NULL ? 0 : strlen(commits[i].metadata) + 1);
    if (pending != NULL)
        pending->commits = malloc(bytes + 1);
    if (pending == NULL || pending->commits == NULL) {
        free(pending);
        return NULL;
    }
    list_init(&pending->link);
    pending->count = count;
    text = (char *)(pending->commits + count);
    for (size_t i = 0; i < count; i++) {
        pending->commits[i] = commits[i];
        pending->commits[i].topic = text;
        text = stpcpy(text, commits[i].topic) + 1;
        if (commits[i].metadata == NULL)
            continue;
        pending->commits[i].metadata = text;
        text = stpcpy(text, commits[i].metadata) + 1;
    }
    return pending;
}

struct pending_commit *pending_commit_of_progress(struct pst_consumer *consumer)
{
    struct consumer_progress progress;
    struct pending_commit *pending;

    if (!consumer_list_progress(consumer, &progress))
        return NULL;
    pending = pending_commit_new(progress.commits, progress.count);
    if (pending != NULL)
        pending->is_new = progress.is_new;
    free(progress.commits);
    return pending;
}

void pending_commit_free(struct pending_commit *pending)
{
    if (pending != NULL)
        free(pending->commits);
    free(pending);
}

static bool is_rebalance_error(pst_err_t code)
{
    return code == KAFKA_REBALANCE_IN_PROGRESS || code == KAFKA_ILLEGAL_GENERATION ||
           code == KAFKA_STALE_MEMBER_EPOCH;
}

static void note_commit_result(struct group_client *group, const struct pending_commit *pending)
{
    struct pst_consumer *consumer = group->consumer;
    const struct pst_commit *failed = NULL;

    pthread_mutex_lock(&consumer->lock);
    for (const struct pst_commit *it = pending->commits; it < pending->commits + pending->count; it++) {
        struct cursor *cursor = cursor_find(consumer, it->topic, it->partition);

        if (it->outcome.code != PST_ERR_NONE && failed == NULL)
            failed = it;
        if (it->outcome.code == PST_ERR_NONE && cursor != NULL)
            cursor->committed = it->offset;
    }
    if (failed != NULL && pending->is_last && pending->is_new)
        error_set(&consumer->last_commit_error, failed->outcome.code, "%.100s-%d: %.100s", failed->topic,
                  failed->partition, failed->outcome.text);
    consumer->stats.commits += failed == NULL;
    consumer->stats.failed_commits += failed != NULL;
    pthread_mutex_unlock(&consumer->lock);
    if (failed == NULL || !pending->emits_failure ||
        (pending->is_periodic && is_rebalance_error(failed->outcome.code)))
        return;
    events_emit(&group->client->events,
                (struct pst_event){.type = PST_EVENT_COMMIT_FAILED,
                                   .code = failed->outcome.code,
                                   .topic = failed->topic,
                                   .partition = failed->partition,
                                   .offset = failed->offset},
                "group %s: cannot commit offset %lld of %s-%d: %s", group->group_id,
                (long long)failed->offset, failed->topic, failed->partition, failed->outcome.text);
}

/* Completes the commit and hands it to the application's thread, or frees it if nothing waits for the
 * result. */
static void settle_commit(struct group_client *group, struct pending_commit *pending, pst_err_t code)
{
    struct pst_consumer *consumer = group->consumer;
    bool forgotten = !pending->waited_for && pending->on_commit == NULL;

    list_remove(&pending->link);
    group->last_commits -= pending->is_last;
    pending->code = code == PST_ERR_NONE && pending->omits_seek ? PST_ERR_NO_OFFSET : code;
    note_commit_result(group, pending);
    if (forgotten) {
        pending_commit_free(pending);
        return;
    }
    pthread_mutex_lock(&consumer->lock);
    if (!pending->waited_for)
        list_push_back(&consumer->events.commits, &pending->link);
    pending->settled = true;
    consumer_signal_events(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

static void settle_all(struct group_client *group, struct pending_commit *pending, pst_err_t code,
                       const char *text)
{
    for (size_t i = 0; i < pending->count; i++)
        outcome_set(&pending->commits[i].outcome, code, str_of(text));
    settle_commit(group, pending, code);
}

void group_client_settle_commits(struct group_client *group, pst_err_t code, const char *text)
{
    LIST_FOR_EACH (link, &group->commits) {
        struct pending_commit *pending = CONTAINER_OF(link, struct pending_commit, link);

        if (!pending->in_flight || group->closing)
            settle_all(group, pending, code, text);
    }
}

struct commit_request {
    struct request request;
    struct group_client *group;
    struct pending_commit *pending;
};

static bool fill_commit(struct request *base, int16_t version, struct arena *arena, void *message)
{
    const struct commit_request *request = CONTAINER_OF(base, struct commit_request, request);
    struct group_identity identity = group_client_identity(
        request->group, request->pending->is_of_member || request->group->consumer->is_member);

    if (version < 7)
        identity.instance_id = NULL;
    return offset_commit_fill(message, arena, &identity, request->pending->commits, request->pending->count);
}

static pst_err_t first_failure(const struct pending_commit *pending)
{
    for (size_t i = 0; i < pending->count; i++)
        if (pending->commits[i].outcome.code != PST_ERR_NONE)
            return pending->commits[i].outcome.code;
    return PST_ERR_NONE;
}

static void commit_later(struct group_client *group, struct pending_commit *pending)
{
    pending->not_before_us =
        client_now_us(group->client) + config_backoff_us(group->client->config, pending->failures++);
}

static bool may_pass(struct group_client *group, const struct pst_commit *commit)
{
    pst_err_t code = commit->outcome.code;

    if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return !partition_is_missing(&group->client->cluster, commit->topic, commit->partition);
    return is_rebalance_error(code) || consumer_error_may_pass(code); /* the rebalance decides the commit */
}

/* Returns true if a retry may commit an offset that failed in this attempt. */
static bool is_worth_trying(struct group_client *group, const struct pending_commit *pending)
{
    for (size_t i = 0; i < pending->count; i++)
        if (pending->commits[i].outcome.code != PST_ERR_NONE && may_pass(group, &pending->commits[i]))
            return true;
    return false;
}

static void on_commit_response(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct commit_request *request = CONTAINER_OF(base, struct commit_request, request);
    struct group_client *group = request->group;
    struct pending_commit *pending = request->pending;

    pending->in_flight = false;
    if (response != NULL) {
        offset_commit_take(response, pending->commits, pending->count);
        code = first_failure(pending);
    }
    if (coordinator_is_lost(code))
        group_client_lose_coordinator(group);
    if (code != PST_ERR_NONE && error_action(code) == ERROR_FATAL)
        group_client_report(group, code, str_null());
    if (code != PST_ERR_NONE && !pending->once &&
        (response == NULL ? consumer_error_may_pass(code) : is_worth_trying(group, pending)))
        commit_later(group, pending);
    else if (response != NULL)
        settle_commit(group, pending, code);
    else
        settle_all(group, pending, code, text);
    group_client_pump(group);
}

static void free_commit(struct request *request)
{
    free(CONTAINER_OF(request, struct commit_request, request));
}

static void send_commit(struct group_client *group, struct pending_commit *pending, int64_t now_us)
{
    struct commit_request *request = calloc(1, sizeof *request);
    int64_t left_ms = (pending->deadline_us - now_us) / 1000 + 1;
    int64_t timeout_ms = client_option(group->client, OPTION_REQUEST_TIMEOUT);

    if (request == NULL) {
        settle_all(group, pending, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
        return;
    }
    request->group = group;
    request->pending = pending;
    request->request = (struct request){.api_key = API_OFFSET_COMMIT,
                                        .version_min = 2,
                                        .version_max = OFFSET_COMMIT_VERSION_MAX,
                                        .fill = fill_commit,
                                        .on_response = on_commit_response,
                                        .free_request = free_commit};
    pending->in_flight = true;
    request_send(group->client, &request->request,
                 cluster_channel(&group->client->cluster, group->coordinator.node, CHANNEL_CONTROL),
                 &group->in_flight, left_ms < timeout_ms ? left_ms : timeout_ms);
}

enum commit_permission {
    MAY_COMMIT,
    WILL_JOIN,      /* the consumer has not joined yet, so the commit waits */
    MEMBERSHIP_LOST /* other members may own the partitions and may have committed since */
};

static enum commit_permission commit_permission_of(const struct group_client *group,
                                                   const struct pending_commit *pending)
{
    const struct membership *membership = &group->membership;

    if (!group->consumer->is_member)
        return MAY_COMMIT;
    if (pending->losses == membership->losses && membership_is_in(membership))
        return MAY_COMMIT;
    return membership->losses == 0 && membership->wanted ? WILL_JOIN : MEMBERSHIP_LOST;
}

int64_t group_client_auto_commit(struct group_client *group, int64_t now_us)
{
    struct pst_consumer *consumer = group->consumer;
    bool is_first = group->auto_commit_at_us == 0;
    struct pending_commit *pending;

    if (!client_option(group->client, OPTION_AUTO_COMMIT))
        return INT64_MAX;
    if (now_us < group->auto_commit_at_us)
        return group->auto_commit_at_us;
    group->auto_commit_at_us =
        now_us +
        max_i64(client_option(group->client, OPTION_AUTO_COMMIT_INTERVAL), AUTO_COMMIT_MS_MIN) * 1000;
    if (is_first || consumer->is_rebalancing || !list_is_empty(&group->commits) ||
        (consumer->is_member && !membership_is_in(&group->membership)))
        return group->auto_commit_at_us;
    pending = pending_commit_of_progress(consumer);
    if (pending == NULL || pending->count == 0 || (!pending->is_new && now_us < group->recommit_at_us)) {
        pending_commit_free(pending);
        return group->auto_commit_at_us;
    }
    group->recommit_at_us = now_us + RECOMMIT_US;
    pending->once = pending->is_periodic = true;
    pending->emits_failure = pending->is_new;
    pending->losses = group->membership.losses;
    pending->deadline_us = now_us + client_option(group->client, OPTION_REQUEST_TIMEOUT) * 1000;
    list_push_back(&group->commits, &pending->link);
    return group->auto_commit_at_us;
}

/* Sends commits in order.  A commit that must be retried blocks later ones, or offsets could move
 * backwards.  Their deadlines still apply. */
int64_t group_client_pump_commits(struct group_client *group, int64_t now_us)
{
    int64_t next_us = INT64_MAX;
    bool blocked = false;

    LIST_FOR_EACH (link, &group->commits) {
        struct pending_commit *pending = CONTAINER_OF(link, struct pending_commit, link);
        enum commit_permission permission = commit_permission_of(group, pending);

        if (pending->in_flight)
            continue;
        if (permission == MEMBERSHIP_LOST) {
            settle_all(group, pending,
                       group->membership.fatal != PST_ERR_NONE ? group->membership.fatal
                                                               : KAFKA_UNKNOWN_MEMBER_ID,
                       "the consumer is no longer a group member, and other members may own its partitions");
            continue;
        }
        if (now_us >= pending->deadline_us) {
            settle_all(group, pending, PST_ERR_TIMED_OUT,
                       "the commit timed out waiting for the group coordinator");
            continue;
        }
        if (now_us < pending->not_before_us)
            next_us = min_i64(next_us, pending->not_before_us);
        else if (group->coordinator.node == NULL)
            group->needs_coordinator = true;
        blocked |=
            permission == WILL_JOIN || now_us < pending->not_before_us || group->coordinator.node == NULL;
        if (blocked)
            next_us = min_i64(next_us, pending->deadline_us);
        else
            send_commit(group, pending, now_us);
    }
    return next_us;
}

/* ---- fetching committed offsets ---- */

struct offset_fetch {
    struct request request;
    struct group_client *group;
    struct parts parts;
    size_t hint;
};

static bool fill_committed_fetch(struct request *base, int16_t version, struct arena *arena, void *message)
{
    const struct offset_fetch *offset_fetch = CONTAINER_OF(base, struct offset_fetch, request);
    struct group_identity identity =
        group_client_identity(offset_fetch->group, offset_fetch->group->consumer->is_member);
    struct pst_partition_name *names = arena_array(arena, offset_fetch->parts.count, sizeof *names);

    if (names == NULL)
        return false;
    for (size_t i = 0; i < offset_fetch->parts.count; i++)
        names[i] = (struct pst_partition_name){offset_fetch->parts.items[i].cursor->topic->name,
                                               offset_fetch->parts.items[i].cursor->partition};
    return offset_fetch_fill(message, version, arena, &identity, names, offset_fetch->parts.count, true);
}

/* The caller holds the consumer's lock. */
static void begin_at(struct pst_consumer *consumer, struct part *part, pst_err_t code, int64_t offset,
                     int32_t epoch)
{
    struct cursor *cursor = part->cursor;

    if (part_is_current(part) && cursor->state == CURSOR_AWAITS_COMMITTED) {
        cursor->state = CURSOR_NEEDS_COMMITTED;
        if (code == PST_ERR_NONE && offset >= 0) {
            cursor_set_offset(cursor, offset, epoch); /* the log may have been truncated since the commit */
            cursor->committed = offset;
        } else if (code == PST_ERR_NONE) {
            cursor_reset(consumer, cursor, PST_ERR_NO_OFFSET);
        } else {
            if (code != KAFKA_UNKNOWN_MEMBER_ID && !is_rebalance_error(code)) /* a rebalance resolves these */
                cursor_report(consumer, cursor, code);
            cursor_back_off(consumer, cursor);
        }
    }
    part_done(part);
}

static void on_committed_offset(void *arg, const struct pst_group_offset *found, struct str topic,
                                struct str metadata)
{
    struct offset_fetch *offset_fetch = arg;
    struct part *part = parts_find(&offset_fetch->parts, &offset_fetch->hint, topic, NULL, found->partition);

    (void)metadata;
    if (coordinator_is_lost(found->code))
        group_client_lose_coordinator(offset_fetch->group);
    if (part != NULL)
        begin_at(offset_fetch->group->consumer, part, found->code, found->offset, found->leader_epoch);
}

static void on_committed_offsets(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct offset_fetch *offset_fetch = CONTAINER_OF(base, struct offset_fetch, request);
    struct group_client *group = offset_fetch->group;
    struct pst_consumer *consumer = group->consumer;

    (void)text;
    group->offset_fetch = NULL;
    pthread_mutex_lock(&consumer->lock);
    if (code == PST_ERR_NONE)
        code = offset_fetch_each(response, base->exchange.version, on_committed_offset, offset_fetch);
    for (size_t i = 0; i < offset_fetch->parts.count; i++)
        if (offset_fetch->parts.items[i].cursor != NULL)
            begin_at(consumer, &offset_fetch->parts.items[i],
                     code == PST_ERR_NONE ? PST_ERR_BAD_RESPONSE : code, -1, -1);
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
    if (coordinator_is_lost(code))
        group_client_lose_coordinator(group);
    if (code != PST_ERR_NONE && error_action(code) == ERROR_FATAL)
        group_client_report(group, code, str_null());
    group_client_pump(group);
    consumer_pump(consumer);
}

static void free_committed_fetch(struct request *request)
{
    struct offset_fetch *offset_fetch = CONTAINER_OF(request, struct offset_fetch, request);

    free(offset_fetch->parts.items);
    free(offset_fetch);
}

/* The caller holds the consumer's lock.  Returns NULL if no cursor needs its offset now.  Lowers
 * *ret_next_us to the next retry time. */
static struct offset_fetch *collect_committed_fetch(struct group_client *group, int64_t now_us,
                                                    int64_t *ret_next_us)
{
    struct pst_consumer *consumer = group->consumer;
    struct offset_fetch *offset_fetch = NULL;

    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);

        if (cursor->state != CURSOR_NEEDS_COMMITTED)
            continue;
        if (cursor->retry_at_us > now_us) {
            if (cursor->retry_at_us < *ret_next_us)
                *ret_next_us = cursor->retry_at_us;
            continue;
        }
        if (group->coordinator.node == NULL) {
            group->needs_coordinator = true;
            break;
        }
        if (offset_fetch == NULL)
            offset_fetch = calloc(1, sizeof *offset_fetch);
        if (offset_fetch == NULL || !parts_add(&offset_fetch->parts, cursor, -1, -1))
            break;
        cursor->state = CURSOR_AWAITS_COMMITTED;
    }
    return offset_fetch;
}

void group_client_cancel_offset_fetch(struct group_client *group)
{
    if (group->offset_fetch == NULL)
        return;
    parts_free(group->consumer, &group->offset_fetch->parts);
    request_withdraw(&group->offset_fetch->request);
    group->offset_fetch = NULL;
}

int64_t group_client_fetch_offsets(struct group_client *group, int64_t now_us)
{
    struct pst_consumer *consumer = group->consumer;
    int64_t next_us = INT64_MAX;
    struct offset_fetch *offset_fetch;

    if (group->offset_fetch != NULL || group->last_commits > 0)
        return INT64_MAX;
    pthread_mutex_lock(&consumer->lock);
    offset_fetch = collect_committed_fetch(group, now_us, &next_us);
    pthread_mutex_unlock(&consumer->lock);
    if (offset_fetch == NULL)
        return next_us;
    group->offset_fetch = offset_fetch;
    offset_fetch->group = group;
    offset_fetch->request = (struct request){.api_key = API_OFFSET_FETCH,
                                             .version_min = 1,
                                             .version_max = OFFSET_FETCH_VERSION_MAX,
                                             .fill = fill_committed_fetch,
                                             .on_response = on_committed_offsets,
                                             .free_request = free_committed_fetch};
    request_send(group->client, &offset_fetch->request,
                 cluster_channel(&group->client->cluster, group->coordinator.node, CHANNEL_CONTROL),
                 &group->in_flight, client_option(group->client, OPTION_REQUEST_TIMEOUT));
    return next_us;
}
