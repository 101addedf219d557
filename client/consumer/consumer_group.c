/* The application's side of a consumer group: subscribing, assignment changes, commits and leaving. */
#include "client/consumer/consumer.h"
#include "client/consumer/group_client.h"
#include "client/core/call.h"
#include "client/core/result.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static pst_err_t check_group(const struct pst_consumer *consumer, struct pst_error *error)
{
    if (consumer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer must be given");
    if (consumer->group == NULL)
        return error_set(error, PST_ERR_INVALID_CONFIG, "group.id is not set");
    if (consumer->closed)
        return error_set(error, PST_ERR_CLOSED, "the consumer is closed");
    return client_check(consumer->client, error);
}

pst_err_t consumer_check_blocking(const struct pst_consumer *consumer, struct pst_error *error)
{
    pst_err_t code = check_group(consumer, error);

    return code != PST_ERR_NONE ? code : client_check_blocking(consumer->client, error);
}

void consumer_signal_events(struct pst_consumer *consumer)
{
    consumer->has_events = true;
    consumer_notify(consumer);
}

/* ---- the assignment ---- */

/* Returns false if memory runs out. */
static bool list_assigned(struct pst_consumer *consumer, struct partition_list *ret)
{
    bool listed = true;

    pthread_mutex_lock(&consumer->lock);
    LIST_FOR_EACH (link, &consumer->cursors) {
        const struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);

        listed = listed && partition_list_add(ret, cursor->topic->name, cursor->partition);
    }
    pthread_mutex_unlock(&consumer->lock);
    partition_list_sort(ret);
    return listed;
}

static void add_fresh_partitions(struct pst_consumer *consumer, const struct partition_list *fresh)
{
    for (size_t i = 0; i < fresh->count; i++) {
        struct cursor *cursor = cursor_new(consumer, fresh->items[i].topic, fresh->items[i].partition);

        if (cursor == NULL)
            continue; /* out of memory: the partition stays unread until the next rebalance */
        cursor->was_paused =
            partition_list_has(&consumer->paused, fresh->items[i].topic, fresh->items[i].partition);
        /* An application with a callback may forget its pauses there.  One without cannot pause again. */
        cursor->paused = cursor->was_paused && consumer->on_rebalance == NULL;
        pthread_mutex_lock(&consumer->lock);
        if (cursors_reserve(consumer, 1))
            cursor_assign(consumer, cursor, PST_OFFSET_STORED);
        else
            cursor_drop(cursor);
        pthread_mutex_unlock(&consumer->lock);
    }
}

pst_err_t pst_consumer_assignment(struct pst_consumer *consumer, const struct pst_partitions **ret,
                                  struct pst_error *error)
{
    struct partition_list list = {0};
    struct pst_partition_name *copies = NULL;
    struct pst_partitions *result = NULL;
    struct arena *arena;
    pst_err_t code;

    if (consumer == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and ret must be given");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    if (list_assigned(consumer, &list))
        result = result_new(sizeof *result, &arena);
    if (result != NULL)
        copies = arena_array(arena, list.count, sizeof *copies);
    for (size_t i = 0; copies != NULL && i < list.count; i++)
        copies[i] = (struct pst_partition_name){arena_str_dup(arena, str_of(list.items[i].topic)),
                                                list.items[i].partition};
    if (copies == NULL) {
        partition_list_free(&list);
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    *result = (struct pst_partitions){copies, list.count};
    partition_list_free(&list);
    /* An application that resumes its assignment during a rebalance would miss the revoked partitions. */
    partition_list_free(&consumer->paused);
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- commits ---- */

struct commit_start {
    struct group_client *group;
    struct pending_commit *pending;
};

static void start_commit(void *arg)
{
    struct commit_start *start = arg;

    start->pending->losses = start->group->membership.losses;
    start->group->last_commits += start->pending->is_last;
    list_push_back(&start->group->commits, &start->pending->link);
    group_client_pump(start->group);
}

static void begin_commit(struct pst_consumer *consumer, struct pending_commit *pending, int64_t deadline_us)
{
    struct commit_start start = {consumer->group, pending};

    pending->deadline_us = deadline_us;
    reactor_run(&consumer->client->reactor, start_commit, &start);
}

/* The reactor enforces the deadline. */
static pst_err_t commit_and_wait(struct pst_consumer *consumer, struct pending_commit *pending,
                                 int64_t deadline_us, struct pst_error *error)
{
    if (pending->count == 0)
        return PST_ERR_NONE;
    pending->waited_for = true;
    begin_commit(consumer, pending, deadline_us);
    pthread_mutex_lock(&consumer->lock);
    while (!pending->settled)
        pthread_cond_wait(&consumer->arrived, &consumer->lock);
    pthread_mutex_unlock(&consumer->lock);
    for (const struct pst_commit *it = pending->commits; it < pending->commits + pending->count; it++)
        if (it->outcome.code != PST_ERR_NONE)
            return error_set(error, it->outcome.code, "%.100s-%d: %.100s", it->topic, it->partition,
                             it->outcome.text);
    return PST_ERR_NONE;
}

static pst_err_t check_commits(const struct pst_commit *commits, size_t count, struct pst_error *error)
{
    for (size_t i = 0; i < count; i++)
        if (commits[i].topic == NULL || commits[i].partition < 0 || commits[i].offset < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "commit %zu has an invalid topic, partition or offset", i);
    return PST_ERR_NONE;
}

/* The application is about to commit what it has polled so far. */
static void forget_polled(struct pst_consumer *consumer)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < consumer->cursor_count; i++)
        consumer->sorted[i]->is_polled = false;
    pthread_mutex_unlock(&consumer->lock);
}

/* Checks and copies what the application wants to commit.  Sets *ret only on success. */
static pst_err_t prepare_commit(struct pst_consumer *consumer, const struct pst_commit *commits, size_t count,
                                struct pending_commit **ret, struct pst_error *error)
{
    pst_err_t code = check_group(consumer, error);

    if (code == PST_ERR_NONE && commits != NULL)
        code = check_commits(commits, count, error);
    if (code != PST_ERR_NONE)
        return code;
    consumer_finish_committed(consumer, commits, count);
    forget_polled(consumer);
    consumer->has_stale_offsets = false;
    pthread_mutex_lock(&consumer->lock);
    if (!consumer->has_transactions) /* the application need not mark the records of revoked partitions */
        consumer_drop_revoked(consumer);
    pthread_mutex_unlock(&consumer->lock);
    *ret = commits == NULL ? pending_commit_of_progress(consumer) : pending_commit_new(commits, count);
    if (*ret == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; commits != NULL && i < count; i++) /* the application's epochs may not be exact */
        (*ret)->commits[i].leader_epoch = cluster_commit_epoch(&consumer->client->cluster, &commits[i]);
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_commit(struct pst_consumer *consumer, struct pst_commit *commits, size_t count,
                              int64_t timeout_ms, struct pst_error *error)
{
    struct pending_commit *pending = NULL;
    pst_err_t code = consumer_check_blocking(consumer, error), seek_code = PST_ERR_NONE;
    int64_t deadline_us;

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(consumer->client, timeout_ms);
    if (commits == NULL)
        seek_code = consumer_await_seeks(consumer, deadline_us, error);
    code = prepare_commit(consumer, commits, count, &pending, error);
    if (pending == NULL)
        return code;
    code = commit_and_wait(consumer, pending, deadline_us, error);
    for (size_t i = 0; commits != NULL && i < count; i++)
        commits[i].outcome = pending->commits[i].outcome;
    pending_commit_free(pending);
    return code != PST_ERR_NONE ? code : seek_code;
}

pst_err_t pst_consumer_commit_async(struct pst_consumer *consumer, const struct pst_commit *commits,
                                    size_t count, pst_commit_fn on_commit, void *arg, struct pst_error *error)
{
    struct pending_commit *pending = NULL;
    pst_err_t code = check_group(consumer, error);
    bool omits_seek;

    if (code != PST_ERR_NONE)
        return code;
    omits_seek = commits == NULL && consumer_await_seeks(consumer, 0, NULL) != PST_ERR_NONE;
    code = prepare_commit(consumer, commits, count, &pending, error);
    if (pending == NULL)
        return code;
    pending->omits_seek = omits_seek;
    pending->emits_failure = on_commit == NULL;
    pending->once = true;
    pending->on_commit = on_commit;
    pending->arg = arg;
    begin_commit(consumer, pending,
                 client_now_us(consumer->client) +
                     client_option(consumer->client, OPTION_REQUEST_TIMEOUT) * 1000);
    return PST_ERR_NONE;
}

pst_err_t consumer_commit_last(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_error *error)
{
    int64_t deadline_us = call_deadline_us(consumer->client, timeout_ms);
    struct pending_commit *pending;
    pst_err_t code = PST_ERR_NONE, seek_code;

    if (consumer->group == NULL || !client_option(consumer->client, OPTION_AUTO_COMMIT))
        return PST_ERR_NONE;
    seek_code = consumer_await_seeks(consumer, deadline_us, error);
    pending = pending_commit_of_progress(consumer);
    if (pending == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    pending->emits_failure = pending->is_new;
    if (timeout_ms <= 0 && timeout_ms != PST_TIMEOUT_INFINITE && pending->count > 0) {
        pending->is_last = true;
        pending->is_of_member = consumer->is_member;
        begin_commit(
            consumer, pending,
            call_deadline_us(consumer->client, client_option(consumer->client, OPTION_REQUEST_TIMEOUT)));
        return seek_code;
    }
    if (pending->is_new)
        code = commit_and_wait(consumer, pending, deadline_us, error);
    else /* it keeps the offsets from expiring, and follows any commit that is in flight */
        commit_and_wait(consumer, pending, deadline_us, NULL);
    pending_commit_free(pending);
    return code != PST_ERR_NONE ? code : seek_code;
}

/* ---- assignment changes ---- */

static void call_rebalance(struct pst_consumer *consumer, enum pst_rebalance event,
                           const struct partition_list *list)
{
    static const char *const verbs[] = {"assigned", "revoked", "lost"};

    if (!consumer->subscribed)
        return;
    events_emit(&consumer->client->events, (struct pst_event){.type = PST_EVENT_GROUP},
                "group %s: %zu partition%s %s", consumer->group->group_id, list->count,
                list->count == 1 ? "" : "s", verbs[event]);
    if (consumer->on_rebalance == NULL)
        return;
    consumer->in_callback = true;
    consumer->on_rebalance(consumer, event, list->items, list->count, consumer->on_rebalance_arg);
    consumer->in_callback = false;
}

/* An application without a rebalance callback does not learn that a rebalance has taken the records that it
 * is processing.  The coordinator would accept their offsets with the consumer's next generation, although
 * the records are read again.  So pst_consumer_membership marks its result as stale. */
static void note_stale_offsets(struct pst_consumer *consumer)
{
    if (consumer->on_rebalance != NULL || !consumer->subscribed ||
        client_option(consumer->client, OPTION_AUTO_COMMIT))
        return;
    consumer->has_stale_offsets = true;
    consumer->stale_at_polls = 0;
}

/* Records what must outlast the cursors of these partitions. */
static void remember_revoked(struct pst_consumer *consumer, const struct partition_list *gone)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < gone->count; i++) {
        const struct cursor *cursor = cursor_find(consumer, gone->items[i].topic, gone->items[i].partition);

        if (cursor != NULL && cursor->is_polled)
            note_stale_offsets(consumer);
        if (cursor != NULL && cursor->paused) /* if memory runs out, the pause ends */
            partition_list_add(&consumer->paused, cursor->topic->name, cursor->partition);
    }
    pthread_mutex_unlock(&consumer->lock);
    partition_list_sort(&consumer->paused);
}

/* Returns the error of the last commit.  If the partitions are lost, that commit fails at once, and so
 * reports that records will be read again. */
static pst_err_t give_up_partitions(struct pst_consumer *consumer, const struct partition_list *gone,
                                    bool are_lost, int64_t timeout_ms, struct pst_error *error)
{
    /* The callback may commit offsets of its own, or wait for marks. */
    bool commits_first = client_option(consumer->client, OPTION_AUTO_STORE) != 0;
    pst_err_t code = PST_ERR_NONE;

    if (gone->count == 0)
        return PST_ERR_NONE;
    consumer->is_rebalancing = true;
    consumer_finish_committed(consumer, NULL, 0);
    if (commits_first)
        code = consumer_commit_last(consumer, timeout_ms, error);
    call_rebalance(consumer, are_lost ? PST_REBALANCE_LOST : PST_REBALANCE_REVOKED, gone);
    if (!commits_first)
        code = consumer_commit_last(consumer, timeout_ms, error);
    remember_revoked(consumer, gone);
    consumer_unassign(consumer, gone->items, gone->count);
    consumer->is_rebalancing = false;
    return code;
}

/* The application may expect the opposite, and would then stall or get records that it has no room for. */
static void report_earlier_pauses(struct pst_consumer *consumer, const struct partition_list *fresh)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < fresh->count; i++) {
        const struct cursor *cursor = cursor_find(consumer, fresh->items[i].topic, fresh->items[i].partition);

        if (cursor == NULL || !cursor->was_paused)
            continue;
        if (cursor->paused)
            events_emit(
                &consumer->client->events, cursor_event(cursor, PST_EVENT_STILL_PAUSED, PST_ERR_NONE, -1, -1),
                "%s-%d is still paused after a rebalance, and is not read until the application calls "
                "pst_consumer_resume",
                cursor->topic->name, cursor->partition);
        else
            events_emit(&consumer->client->events,
                        cursor_event(cursor, PST_EVENT_PAUSE_ENDED, PST_ERR_NONE, -1, -1),
                        "a rebalance has ended the pause of %s-%d; to keep it, call pst_consumer_pause in "
                        "the rebalance callback",
                        cursor->topic->name, cursor->partition);
    }
    pthread_mutex_unlock(&consumer->lock);
}

struct change_end {
    struct group_client *group;
    uint64_t number;
};

static void end_change(void *arg)
{
    struct change_end *end = arg;

    end->group->applied_change = end->number;
    group_client_pump(end->group);
}

/* Changes the application's assignment to `owned`, and runs the rebalance callbacks. */
static void apply_assignment_change(struct pst_consumer *consumer, enum membership_change change,
                                    const struct partition_list *owned)
{
    struct partition_list assigned = {0}, gone = {0}, fresh = {0};

    if (list_assigned(consumer, &assigned) && partition_list_add_rest(&gone, &assigned, owned) &&
        partition_list_add_rest(&fresh, owned, &assigned)) {
        give_up_partitions(consumer, &gone, change == CHANGE_LOSE, consumer_last_commit_ms(consumer), NULL);
        if (change == CHANGE_TAKE) {
            consumer->is_rebalancing = true;
            add_fresh_partitions(consumer, &fresh);
            if (owned->count > 0) /* a member that joins again may first get an empty assignment */
                partition_list_free(&consumer->paused);
            call_rebalance(consumer, PST_REBALANCE_ASSIGNED, &fresh);
            report_earlier_pauses(consumer, &fresh);
            consumer->is_rebalancing = false;
        }
    }
    partition_list_free(&assigned);
    partition_list_free(&gone);
    partition_list_free(&fresh);
}

/* Runs the callbacks of finished commits. */
static void run_commit_callbacks(struct pst_consumer *consumer, struct list *commits)
{
    while (!list_is_empty(commits)) {
        struct pending_commit *pending = CONTAINER_OF(commits->next, struct pending_commit, link);

        list_remove(&pending->link);
        pending->on_commit(consumer, pending->code, pending->commits, pending->count, pending->arg);
        pending_commit_free(pending);
    }
}

static void take_commits(struct pst_consumer *consumer, struct list *ret)
{
    list_init(ret);
    while (!list_is_empty(&consumer->events.commits)) {
        struct list *link = consumer->events.commits.next;

        list_remove(link);
        list_push_back(ret, link);
    }
}

pst_err_t consumer_handle_events(struct pst_consumer *consumer, const char **ret_topic,
                                 struct pst_error *error)
{
    struct change_end end = {consumer->group, 0};
    struct list commits;
    struct consumer_events events;

    pthread_mutex_lock(&consumer->lock);
    events = consumer->events;
    take_commits(consumer, &commits);
    consumer->events.has_change = false;
    consumer->events.owned = (struct partition_list){0};
    if (!events.is_fatal)
        consumer->events.failure.code = PST_ERR_NONE;
    consumer->has_events = events.is_fatal;
    consumer->stats.rebalances += events.has_change && events.change == CHANGE_TAKE;
    pthread_mutex_unlock(&consumer->lock);
    run_commit_callbacks(consumer, &commits);
    if (events.has_change) {
        apply_assignment_change(consumer, events.change, &events.owned);
        partition_list_free(&events.owned);
        end.number = events.change_number;
        reactor_run(&consumer->client->reactor, end_change, &end);
        consumer_wake(consumer);
    }
    if (events.failure.code == PST_ERR_NONE)
        return PST_ERR_NONE;
    *ret_topic = events.failed_topic;
    return error_set(error, events.failure.code, "%s", events.failure.text);
}

void consumer_drop_events(struct pst_consumer *consumer)
{
    while (!list_is_empty(&consumer->events.commits)) {
        struct pending_commit *pending =
            CONTAINER_OF(consumer->events.commits.next, struct pending_commit, link);

        list_remove(&pending->link);
        pending_commit_free(pending);
    }
    partition_list_free(&consumer->events.owned);
}

/* ---- subscribing and leaving ---- */

/* Starts to leave the group.  Returns the error of the last commit. */
static pst_err_t give_up_all(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_error *error)
{
    struct partition_list all = {0};
    pst_err_t code;
    bool are_lost;

    pthread_mutex_lock(&consumer->lock);
    are_lost = consumer->events.has_change && consumer->events.change == CHANGE_LOSE;
    pthread_mutex_unlock(&consumer->lock);
    code = list_assigned(consumer, &all) ? give_up_partitions(consumer, &all, are_lost, timeout_ms, error)
                                         : error_set_code(error, PST_ERR_NO_MEMORY);
    partition_list_free(&all);
    if (consumer->group != NULL)
        reactor_run(&consumer->client->reactor, group_client_unsubscribe, consumer->group);
    pthread_mutex_lock(&consumer->lock);
    consumer->events.has_change = false; /* it belongs to the membership that has just ended */
    partition_list_free(&consumer->events.owned);
    pthread_mutex_unlock(&consumer->lock);
    partition_list_free(&consumer->paused);
    consumer->subscribed = false;
    return code;
}

static pst_err_t subscribe(struct pst_consumer *consumer, struct subscribe_args *args,
                           pst_rebalance_fn on_rebalance, void *arg, struct pst_error *error)
{
    if (consumer->in_callback || (!consumer->subscribed && consumer->cursor_count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "cannot subscribe after pst_consumer_assign or from a rebalance callback");
    consumer_forget_failure(consumer);
    consumer->polls += 2; /* max.poll.interval.ms also limits the time to the first poll */
    args->group = consumer->group;
    reactor_run(&consumer->client->reactor, group_client_subscribe, args);
    if (args->code != PST_ERR_NONE)
        return error_set(error, args->code, "%s",
                         args->text[0] != '\0' ? args->text : pst_err_text(args->code));
    consumer->on_rebalance = on_rebalance;
    consumer->on_rebalance_arg = arg;
    consumer->subscribed = true;
    consumer->is_member = true;
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_subscribe(struct pst_consumer *consumer, const char *const *topics, size_t count,
                                 pst_rebalance_fn on_rebalance, void *arg, struct pst_error *error)
{
    struct subscribe_args args = {.topics = topics, .count = count};
    pst_err_t code = check_group(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    for (size_t i = 0; i < count; i++)
        if (topics == NULL || topics[i] == NULL || topics[i][0] == '\0')
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "topic %zu has no name", i);
    if (count > 0)
        return subscribe(consumer, &args, on_rebalance, arg, error);
    if (!consumer->subscribed)
        return PST_ERR_NONE;
    code = client_check_blocking(consumer->client, error);
    if (code == PST_ERR_NONE)
        give_up_all(consumer, consumer_last_commit_ms(consumer), NULL);
    return code;
}

pst_err_t pst_consumer_subscribe_pattern(struct pst_consumer *consumer, const char *pattern,
                                         pst_rebalance_fn on_rebalance, void *arg, struct pst_error *error)
{
    struct subscribe_args args = {.pattern = pattern};
    pst_err_t code = check_group(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (pattern == NULL || pattern[0] == '\0')
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "the pattern is empty");
    return subscribe(consumer, &args, on_rebalance, arg, error);
}

/* Returns false if the deadline passes first.  *ret is the error of the last commit. */
static bool await_leave(struct pst_consumer *consumer, int64_t deadline_us, struct pst_error *ret)
{
    bool has_left;

    pthread_mutex_lock(&consumer->lock);
    while (!consumer->has_left && client_now_us(consumer->client) < deadline_us)
        monotonic_cond_wait(&consumer->arrived, &consumer->lock, deadline_us);
    has_left = consumer->has_left;
    ready_fd_set(&consumer->ready, false);
    *ret = consumer->last_commit_error;
    pthread_mutex_unlock(&consumer->lock);
    return has_left;
}

static void set_last_commit_error(struct pst_consumer *consumer, const struct pst_error *error)
{
    pthread_mutex_lock(&consumer->lock);
    consumer->last_commit_error = *error;
    pthread_mutex_unlock(&consumer->lock);
}

pst_err_t pst_consumer_close(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_error *error)
{
    struct pst_error first = {0}, last = {0};
    int64_t deadline_us;
    struct list commits;
    bool left = true;
    pst_err_t code;

    if (consumer == NULL || consumer->in_callback)
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "the consumer is NULL, or the call comes from its rebalance callback");
    code = client_check_blocking(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(consumer->client, timeout_ms);
    if (!consumer->closed) {
        consumer_drop_kept(consumer);
        set_last_commit_error(consumer, &first);
        if (give_up_all(consumer, timeout_ms, &first) != PST_ERR_NONE)
            set_last_commit_error(consumer, &first);
    }
    if (consumer->group != NULL) {
        left = await_leave(consumer, deadline_us, &last);
        pthread_mutex_lock(&consumer->lock);
        take_commits(consumer, &commits);
        pthread_mutex_unlock(&consumer->lock);
        run_commit_callbacks(consumer, &commits);
    }
    consumer->closed = true;
    if (first.code != PST_ERR_NONE)
        return error_set(error, first.code, "%s", first.text);
    if (!left)
        return error_set(error, PST_ERR_TIMED_OUT,
                         "timed out leaving the group; the coordinator removes the member when its "
                         "session expires");
    if (last.code == PST_ERR_NONE)
        return PST_ERR_NONE;
    /* PST_ERR_TIMED_OUT would ask for another repeat. */
    return error_set(error, last.code == PST_ERR_TIMED_OUT ? KAFKA_REQUEST_TIMED_OUT : last.code, "%s",
                     last.text);
}

/* ---- queries ---- */

pst_err_t pst_consumer_committed(struct pst_consumer *consumer, const struct pst_partition_name *partitions,
                                 size_t count, int64_t timeout_ms, const struct pst_group_offsets **ret,
                                 struct pst_error *error)
{
    struct partition_list assigned = {0};
    pst_err_t code = check_group(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (partitions == NULL) {
        if (!list_assigned(consumer, &assigned)) {
            partition_list_free(&assigned);
            return error_set_code(error, PST_ERR_NO_MEMORY);
        }
        partitions = assigned.items;
        count = assigned.count;
    }
    code = pst_group_offsets(consumer->client, consumer->group->group_id,
                             partitions != NULL ? partitions : &(struct pst_partition_name){0}, count,
                             timeout_ms, ret, error);
    partition_list_free(&assigned);
    return code;
}

/* What the library allocates for a struct pst_membership.  The public struct cannot grow, because
 * applications also fill it in themselves.  Its group_id points to the end of this one, which tells the two
 * apart. */
struct membership_result {
    struct pst_membership identity;
    uint32_t mark; /* STALE_MARK or 0 */
    char group_id[];
};

#define STALE_MARK 0xf57a1e0fu

bool consumer_membership_is_stale(const struct pst_membership *group)
{
    return (uintptr_t)group->group_id == (uintptr_t)group + offsetof(struct membership_result, group_id) &&
           ((const struct membership_result *)group)->mark == STALE_MARK;
}

struct identity_query {
    const struct group_client *group;
    struct arena *arena;
    struct membership_result *result;
};

static void copy_group_identity(void *arg)
{
    struct identity_query *query = arg;
    struct group_identity identity = group_client_identity(query->group, query->group->consumer->is_member);

    query->result->identity =
        (struct pst_membership){.group_id = query->result->group_id,
                                .member_id = arena_str_dup(query->arena, str_of(identity.member_id)),
                                .instance_id = arena_str_dup(query->arena, str_of(query->group->instance_id)),
                                .generation = identity.generation};
}

pst_err_t consumer_membership(struct pst_consumer *consumer, struct pst_membership **ret,
                              struct pst_error *error)
{
    size_t id_bytes = strlen(consumer->group->group_id) + 1;
    struct identity_query query;

    query.group = consumer->group;
    query.result = result_new(sizeof *query.result + id_bytes, &query.arena);
    if (query.result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    memcpy(query.result->group_id, consumer->group->group_id, id_bytes);
    reactor_run(&consumer->client->reactor, copy_group_identity, &query);
    *ret = &query.result->identity;
    return PST_ERR_NONE;
}

/* An application may ask again in order to repeat a call, so the offsets stay stale until its next poll. */
static bool report_stale_offsets(struct pst_consumer *consumer)
{
    if (consumer->stale_at_polls != 0 && consumer->stale_at_polls != consumer->polls)
        consumer->has_stale_offsets = false;
    consumer->stale_at_polls = consumer->polls;
    return consumer->has_stale_offsets && consumer->subscribed;
}

pst_err_t pst_consumer_membership(struct pst_consumer *consumer, const struct pst_membership **ret,
                                  struct pst_error *error)
{
    struct pst_membership *membership = NULL;
    pst_err_t code = check_group(consumer, error);

    if (code == PST_ERR_NONE)
        code = consumer_membership(consumer, &membership, error);
    if (membership == NULL)
        return code;
    forget_polled(consumer);
    if (report_stale_offsets(consumer))
        CONTAINER_OF(membership, struct membership_result, identity)->mark = STALE_MARK;
    *ret = membership;
    return PST_ERR_NONE;
}
