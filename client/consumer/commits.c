/* Commits the group's offsets, and fetches them to find where partitions start. */
#include "client/consumer/group_client.h"
#include "client/core/missing.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* ---- committing ---- */

struct committing *committing_new(const struct pst_commit *commits, size_t count)
{
    struct committing *committing = calloc(1, sizeof *committing);
    size_t bytes = count * sizeof *commits;
    char *text;

    for (size_t i = 0; i < count; i++)
        bytes += strlen(commits[i].topic) + 1 +
                 (commits[i].metadata == NULL ? 0 : strlen(commits[i].metadata) + 1);
    if (committing != NULL)
        committing->commits = malloc(bytes + 1);
    if (committing == NULL || committing->commits == NULL) {
        free(committing);
        return NULL;
    }
    list_init(&committing->link);
    committing->count = count;
    text = (char *)(committing->commits + count);
    for (size_t i = 0; i < count; i++) {
        committing->commits[i] = commits[i];
        committing->commits[i].topic = text;
        text = stpcpy(text, commits[i].topic) + 1;
        if (commits[i].metadata == NULL)
            continue;
        committing->commits[i].metadata = text;
        text = stpcpy(text, commits[i].metadata) + 1;
    }
    return committing;
}

void committing_free(struct committing *committing)
{
    if (committing != NULL)
        free(committing->commits);
    free(committing);
}

/* Completes the commit and hands it to the application's thread, or frees it if nothing waits for the
 * result. */
static void settle_commit(struct enrolment *enrolment, struct committing *committing, pst_err_t code)
{
    struct pst_consumer *consumer = enrolment->consumer;
    bool forgotten = !committing->waited_for && committing->on_commit == NULL;

    list_remove(&committing->link);
    committing->code = code;
    if (forgotten) {
        committing_free(committing);
        return;
    }
    pthread_mutex_lock(&consumer->lock);
    if (!committing->waited_for)
        list_push_back(&consumer->news.commits, &committing->link);
    committing->settled = true;
    consumer_tell_news(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

static void settle_all(struct enrolment *enrolment, struct committing *committing, pst_err_t code,
                       const char *text)
{
    for (size_t i = 0; i < committing->count; i++)
        outcome_set(&committing->commits[i].outcome, code, str_of(text));
    settle_commit(enrolment, committing, code);
}

void enrolment_settle_commits(struct enrolment *enrolment)
{
    while (!list_is_empty(&enrolment->commits))
        settle_all(enrolment, CONTAINER_OF(enrolment->commits.next, struct committing, link), PST_ERR_CLOSED,
                   "the consumer was closed");
}

struct commit_request {
    struct request request;
    struct enrolment *enrolment;
    struct committing *committing;
};

static bool fill_commit(struct request *base, int16_t version, struct arena *arena, void *message)
{
    const struct commit_request *request = CONTAINER_OF(base, struct commit_request, request);
    struct group_identity identity = enrolment_identity(request->enrolment);

    if (version < 7)
        identity.instance_id = NULL;
    return offset_commit_fill(message, arena, &identity, request->committing->commits,
                              request->committing->count);
}

static pst_err_t first_failure(const struct committing *committing)
{
    for (size_t i = 0; i < committing->count; i++)
        if (committing->commits[i].outcome.code != PST_ERR_NONE)
            return committing->commits[i].outcome.code;
    return PST_ERR_NONE;
}

static void commit_later(struct enrolment *enrolment, struct committing *committing)
{
    int64_t pause_ms = client_option(enrolment->client, OPTION_RETRY);

    for (unsigned i = 0;
         i < committing->failures && pause_ms < client_option(enrolment->client, OPTION_RETRY_MAX); i++)
        pause_ms *= 2;
    committing->failures++;
    committing->not_before_us = client_now_us(enrolment->client) + pause_ms * 1000;
}

static bool may_pass(struct enrolment *enrolment, const struct pst_commit *commit)
{
    pst_err_t code = commit->outcome.code;

    switch (code) {
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        return !partition_is_missing(&enrolment->client->cluster, commit->topic, commit->partition);
    case KAFKA_REBALANCE_IN_PROGRESS: /* a rebalance came first; its result decides the commit */
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_STALE_MEMBER_EPOCH:
        return true;
    default:
        return cursor_trouble_passes(code);
    }
}

/* Returns true if a retry may commit an offset that failed in this attempt. */
static bool is_worth_trying(struct enrolment *enrolment, const struct committing *committing)
{
    for (size_t i = 0; i < committing->count; i++)
        if (committing->commits[i].outcome.code != PST_ERR_NONE &&
            may_pass(enrolment, &committing->commits[i]))
            return true;
    return false;
}

static void commit_answered(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct commit_request *request = CONTAINER_OF(base, struct commit_request, request);
    struct enrolment *enrolment = request->enrolment;
    struct committing *committing = request->committing;

    committing->under_way = false;
    if (response != NULL) {
        offset_commit_take(response, committing->commits, committing->count);
        code = first_failure(committing);
    }
    if (coordinator_is_to_blame(code))
        enrolment_lose_coordinator(enrolment);
    if (code != PST_ERR_NONE && !committing->once &&
        (response == NULL ? cursor_trouble_passes(code) : is_worth_trying(enrolment, committing)))
        commit_later(enrolment, committing);
    else if (response != NULL)
        settle_commit(enrolment, committing, code);
    else
        settle_all(enrolment, committing, code, text);
    enrolment_pump(enrolment);
}

static void free_commit(struct request *request)
{
    free(CONTAINER_OF(request, struct commit_request, request));
}

static void send_commit(struct enrolment *enrolment, struct committing *committing, int64_t now_us)
{
    struct commit_request *request = calloc(1, sizeof *request);
    int64_t left_ms = (committing->deadline_us - now_us) / 1000 + 1;
    int64_t timeout_ms = client_option(enrolment->client, OPTION_REQUEST_TIMEOUT);

    if (request == NULL) {
        settle_all(enrolment, committing, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
        return;
    }
    request->enrolment = enrolment;
    request->committing = committing;
    request->request = (struct request){.api_key = API_OFFSET_COMMIT,
                                        .version_min = 2,
                                        .version_max = OFFSET_COMMIT_VERSION_MAX,
                                        .schema = &offset_commit_request_schema,
                                        .response_schema = &offset_commit_response_schema,
                                        .fill = fill_commit,
                                        .answered = commit_answered,
                                        .free_request = free_commit};
    committing->under_way = true;
    request_send(enrolment->client, &request->request,
                 cluster_channel(&enrolment->client->cluster, enrolment->coordinator.node, CHANNEL_CONTROL),
                 &enrolment->under_way, left_ms < timeout_ms ? left_ms : timeout_ms);
}

enum standing {
    MAY_COMMIT,
    WILL_JOIN,  /* the consumer has not joined yet, so the commit waits */
    HAS_LOST_IT /* other members may own the partitions and may have committed since */
};

static enum standing standing_of(const struct enrolment *enrolment, const struct committing *committing)
{
    const struct membership *membership = &enrolment->membership;

    if (!enrolment->consumer->is_enrolled)
        return MAY_COMMIT;
    if (committing->losses == membership->losses && membership_is_in(membership))
        return MAY_COMMIT;
    return membership->losses == 0 && membership->wanted ? WILL_JOIN : HAS_LOST_IT;
}

/* Sends commits in order.  A commit that must be retried blocks later ones, or offsets could move
 * backwards. */
int64_t enrolment_pump_commits(struct enrolment *enrolment, int64_t now_us)
{
    LIST_FOR_EACH (link, &enrolment->commits) {
        struct committing *committing = CONTAINER_OF(link, struct committing, link);

        if (committing->under_way)
            continue;
        if (standing_of(enrolment, committing) == HAS_LOST_IT) {
            settle_all(enrolment, committing, KAFKA_UNKNOWN_MEMBER_ID,
                       "the consumer is no longer a group member, and other members may own its partitions");
            continue;
        }
        if (now_us >= committing->deadline_us) {
            settle_all(enrolment, committing, PST_ERR_TIMED_OUT,
                       "the commit timed out waiting for the group coordinator");
            continue;
        }
        if (standing_of(enrolment, committing) == WILL_JOIN)
            return committing->deadline_us;
        if (now_us < committing->not_before_us)
            return committing->not_before_us;
        if (enrolment->coordinator.node == NULL) {
            enrolment->needs_coordinator = true;
            return committing->deadline_us;
        }
        send_commit(enrolment, committing, now_us);
    }
    return INT64_MAX;
}

/* ---- fetching committed offsets ---- */

struct recall {
    struct request request;
    struct enrolment *enrolment;
    struct parts parts;
    size_t hint;
};

static bool fill_recall(struct request *base, int16_t version, struct arena *arena, void *message)
{
    const struct recall *recall = CONTAINER_OF(base, struct recall, request);
    struct group_identity identity = enrolment_identity(recall->enrolment);
    struct pst_partition_name *names = arena_array(arena, recall->parts.count, sizeof *names);

    if (names == NULL)
        return false;
    for (size_t i = 0; i < recall->parts.count; i++)
        names[i] = (struct pst_partition_name){recall->parts.items[i].cursor->topic->name,
                                               recall->parts.items[i].cursor->partition};
    return offset_fetch_fill(message, version, arena, &identity, names, recall->parts.count, true);
}

/* The caller holds the consumer's lock. */
static void begin_at(struct pst_consumer *consumer, struct part *part, pst_err_t code, int64_t offset,
                     int32_t epoch)
{
    struct cursor *cursor = part->cursor;

    if (part_is_current(part) && cursor->state == CURSOR_RECALLING) {
        cursor->state = CURSOR_RECALL;
        if (code == PST_ERR_NONE && offset >= 0) {
            cursor_place(cursor, offset, epoch); /* the log may have been truncated since the commit */
        } else if (code == PST_ERR_NONE) {
            cursor_reset(consumer, cursor, PST_ERR_NO_OFFSET);
        } else if (cursor_trouble_passes(code) || code == KAFKA_UNKNOWN_MEMBER_ID ||
                   code == KAFKA_STALE_MEMBER_EPOCH || code == KAFKA_ILLEGAL_GENERATION) {
            cursor_back_off(consumer, cursor); /* a rebalance will resolve membership errors */
        } else {
            cursor_stop(consumer, cursor, code, -1, NULL);
        }
    }
    part_done(part);
}

static void recalled(void *arg, const struct pst_group_offset *found, struct str topic, struct str metadata)
{
    struct recall *recall = arg;
    struct part *part = parts_find(&recall->parts, &recall->hint, topic, NULL, found->partition);

    (void)metadata;
    if (part != NULL)
        begin_at(recall->enrolment->consumer, part, found->code, found->offset, found->leader_epoch);
}

static void recall_answered(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct recall *recall = CONTAINER_OF(base, struct recall, request);
    struct enrolment *enrolment = recall->enrolment;
    struct pst_consumer *consumer = enrolment->consumer;

    (void)text;
    enrolment->recall = NULL;
    pthread_mutex_lock(&consumer->lock);
    if (code == PST_ERR_NONE)
        code = offset_fetch_each(response, base->exchange.version, recalled, recall);
    for (size_t i = 0; i < recall->parts.count; i++)
        if (recall->parts.items[i].cursor != NULL)
            begin_at(consumer, &recall->parts.items[i], code == PST_ERR_NONE ? PST_ERR_BAD_RESPONSE : code,
                     -1, -1);
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
    if (coordinator_is_to_blame(code))
        enrolment_lose_coordinator(enrolment);
    enrolment_pump(enrolment);
    consumer_pump(consumer);
}

static void free_recall(struct request *request)
{
    struct recall *recall = CONTAINER_OF(request, struct recall, request);

    free(recall->parts.items);
    free(recall);
}

/* The caller holds the consumer's lock.  Returns NULL if no cursor needs its offset now.  Lowers
 * *ret_next_us to the next retry time. */
static struct recall *collect_recall(struct enrolment *enrolment, int64_t now_us, int64_t *ret_next_us)
{
    struct pst_consumer *consumer = enrolment->consumer;
    struct recall *recall = NULL;

    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);

        if (cursor->state != CURSOR_RECALL)
            continue;
        if (cursor->retry_at_us > now_us) {
            if (cursor->retry_at_us < *ret_next_us)
                *ret_next_us = cursor->retry_at_us;
            continue;
        }
        if (enrolment->coordinator.node == NULL) {
            enrolment->needs_coordinator = true;
            break;
        }
        if (recall == NULL)
            recall = calloc(1, sizeof *recall);
        if (recall == NULL || !parts_add(&recall->parts, cursor, -1, -1))
            break;
        cursor->state = CURSOR_RECALLING;
    }
    return recall;
}

void enrolment_forget_recall(struct enrolment *enrolment)
{
    if (enrolment->recall == NULL)
        return;
    parts_free(enrolment->consumer, &enrolment->recall->parts);
    request_withdraw(&enrolment->recall->request);
    enrolment->recall = NULL;
}

int64_t enrolment_recall(struct enrolment *enrolment, int64_t now_us)
{
    struct pst_consumer *consumer = enrolment->consumer;
    int64_t next_us = INT64_MAX;
    struct recall *recall;

    if (enrolment->recall != NULL)
        return INT64_MAX;
    pthread_mutex_lock(&consumer->lock);
    recall = collect_recall(enrolment, now_us, &next_us);
    pthread_mutex_unlock(&consumer->lock);
    if (recall == NULL)
        return next_us;
    enrolment->recall = recall;
    recall->enrolment = enrolment;
    recall->request = (struct request){.api_key = API_OFFSET_FETCH,
                                       .version_min = 1,
                                       .version_max = OFFSET_FETCH_VERSION_MAX,
                                       .schema = &offset_fetch_request_schema,
                                       .response_schema = &offset_fetch_response_schema,
                                       .fill = fill_recall,
                                       .answered = recall_answered,
                                       .free_request = free_recall};
    request_send(enrolment->client, &recall->request,
                 cluster_channel(&enrolment->client->cluster, enrolment->coordinator.node, CHANNEL_CONTROL),
                 &enrolment->under_way, client_option(enrolment->client, OPTION_REQUEST_TIMEOUT));
    return next_us;
}
