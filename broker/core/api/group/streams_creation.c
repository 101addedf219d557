#include "broker/core/api/group/streams_creation.h"

#include "broker/core/request/call_access.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/session.h"
#include "protocol/api.h"

#include <pthread.h>
#include <stdlib.h>

#define ATTEMPT_TIMEOUT_MS   30000
#define ATTEMPT_PAUSE_US     1000000
#define ATTEMPT_KEPT_US      60000000 /* several heartbeats */
#define ATTEMPTS_KEPT_MAX    1024
#define RUNNING_PER_USER_MAX 16
#define FAILURES_NAMED_MAX   3 /* as in Kafka */
#define DENIALS_NAMED_MAX    20
#define REASON_BYTES_MAX     1000

/* One user's latest attempt to create one set of topics. */
struct creation_attempt {
    struct list link;
    struct principal *user; /* a reference */
    uint64_t topics_hash;
    const struct clock *clock;
    const struct call *running; /* NULL once the attempt has ended */
    int64_t ended_us;           /* monotonic */
    char *failure;              /* or NULL; it stays while the next attempt runs */
};

/* Only heartbeats of groups that lack topics take the lock. */
static pthread_mutex_t attempts_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list creation_attempts = {.next = &creation_attempts,
                                        .previous = &creation_attempts}; /* oldest first */

/* ---- sentences for the status ---- */

struct shortened_list {
    const char *text; /* NULL while it is empty */
    int32_t named;
    int32_t count;
};

static void add_to_shortened(struct arena *arena, struct shortened_list *list, const char *item)
{
    if (item != NULL)
        list->text = list->text == NULL ? item : arena_printf(arena, "%s, %s", list->text, item);
    list->named++;
}

static const char *sentence_with(struct arena *arena, const char *start, struct shortened_list list)
{
    if (list.text == NULL)
        return NULL;
    if (list.count == list.named)
        return arena_printf(arena, "%s %s.", start, list.text);
    return arena_printf(arena, "%s %s and %d more.", start, list.text, list.count - list.named);
}

/* As in Kafka, no topic is created unless the user may create all. */
static const char *explain_denied_creation(const struct call *call,
                                           const struct create_topics_request *request)
{
    struct shortened_list denied = {0};

    if (call_may(call, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return NULL;
    for (int32_t i = 0; i < request->topics_count; i++) {
        struct str name = request->topics[i].name;

        if (call_authorize(call, ACL_CREATE, ACL_TOPIC, name) != KAFKA_NONE &&
            denied.count++ < DENIALS_NAMED_MAX)
            add_to_shortened(call->arena, &denied, arena_str_dup(call->arena, name));
    }
    return sentence_with(call->arena, "Unauthorized to CREATE on topics", denied);
}

static const char *explain_failed_creation(struct arena *arena, const struct create_topics_response *response)
{
    struct shortened_list failed = {0};

    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct create_topics_response_creatable_topic_result *topic = &response->topics[i];
        struct str reason = topic->error_message;

        if (topic->error_code == KAFKA_NONE || topic->error_code == KAFKA_TOPIC_ALREADY_EXISTS ||
            failed.count++ >= FAILURES_NAMED_MAX)
            continue;
        if (reason.length == 0 || reason.length > REASON_BYTES_MAX)
            reason = str_of(kafka_error_text(topic->error_code));
        add_to_shortened(arena, &failed,
                         arena_printf(arena, "%.*s (%.*s)", STR_FORMAT(topic->name), STR_FORMAT(reason)));
    }
    return sentence_with(arena, "Creation failed:", failed);
}

/* ---- the list of attempts; the caller holds the lock ---- */

static void forget_creation_attempt(struct creation_attempt *attempt)
{
    list_remove(&attempt->link);
    principal_unref(attempt->user);
    free(attempt->failure);
    free(attempt);
}

/* Forgets old attempts. Returns false if there is no room for another. */
static bool make_room_for_attempt(int64_t now_us)
{
    struct creation_attempt *oldest_ended = NULL;
    unsigned count = 0;

    LIST_FOR_EACH (link, &creation_attempts) {
        struct creation_attempt *attempt = CONTAINER_OF(link, struct creation_attempt, link);

        if (attempt->running == NULL && now_us - attempt->ended_us > ATTEMPT_KEPT_US) {
            forget_creation_attempt(attempt);
            continue;
        }
        if (attempt->running == NULL && oldest_ended == NULL)
            oldest_ended = attempt;
        count++;
    }
    if (count < ATTEMPTS_KEPT_MAX)
        return true;
    if (oldest_ended == NULL)
        return false;
    forget_creation_attempt(oldest_ended);
    return true;
}

static struct creation_attempt *find_or_add_attempt(const struct call *call, uint64_t topics_hash,
                                                    int64_t now_us)
{
    struct creation_attempt *attempt;

    LIST_FOR_EACH (link, &creation_attempts) {
        attempt = CONTAINER_OF(link, struct creation_attempt, link);
        if (attempt->topics_hash == topics_hash && str_equal(attempt->user->name, call->principal->name))
            return attempt;
    }
    attempt = make_room_for_attempt(now_us) ? malloc(sizeof *attempt) : NULL;
    if (attempt == NULL)
        return NULL;
    *attempt = (struct creation_attempt){.user = principal_ref(call->principal),
                                         .topics_hash = topics_hash,
                                         .clock = call->env->clock,
                                         .ended_us = now_us - ATTEMPT_PAUSE_US};
    list_push_back(&creation_attempts, &attempt->link);
    return attempt;
}

static bool is_creation_due(const struct creation_attempt *attempt, int64_t now_us)
{
    unsigned running = 0;

    if (attempt->running != NULL || now_us - attempt->ended_us < ATTEMPT_PAUSE_US)
        return false;
    LIST_FOR_EACH (link, &creation_attempts) {
        const struct creation_attempt *other = CONTAINER_OF(link, struct creation_attempt, link);

        running += other->running != NULL && str_equal(other->user->name, attempt->user->name);
    }
    return running < RUNNING_PER_USER_MAX;
}

/* ---- the CreateTopics call ---- */

static void on_internal_topics_created(const struct call *creation, const void *response)
{
    const char *failure = explain_failed_creation(creation->arena, response);

    change_log_response(creation, response);
    pthread_mutex_lock(&attempts_lock);
    LIST_FOR_EACH (link, &creation_attempts) {
        struct creation_attempt *attempt = CONTAINER_OF(link, struct creation_attempt, link);

        if (attempt->running == creation) {
            free(attempt->failure);
            attempt->failure = failure == NULL ? NULL : str_dup(str_of(failure));
        }
    }
    pthread_mutex_unlock(&attempts_lock);
}

/* A cleanup of the call's arena, because a call can end without a response. */
static void end_creation_attempt(void *arg)
{
    struct creation_attempt *attempt = arg;

    pthread_mutex_lock(&attempts_lock);
    attempt->running = NULL;
    attempt->ended_us = clock_monotonic_us(attempt->clock);
    pthread_mutex_unlock(&attempts_lock);
}

static void run_creation_attempt(struct creation_attempt *attempt, struct call *creation,
                                 const struct create_topics_request *topics)
{
    struct create_topics_request *request = arena_alloc(creation->arena, sizeof *request);

    if (request == NULL ||
        message_copy(&create_topics_request_schema, STREAMS_CREATION_VERSION, topics, creation->arena,
                     request) != PST_OK ||
        arena_on_clear(creation->arena, end_creation_attempt, attempt) != PST_OK) {
        end_creation_attempt(attempt);
        call_discard(creation);
        return;
    }
    request->timeout_ms = ATTEMPT_TIMEOUT_MS;
    creation->request = request;
    creation->version = STREAMS_CREATION_VERSION;
    creation->on_response = on_internal_topics_created;
    creation->env->dispatch(creation);
}

static uint64_t hash_creatable_names(const struct create_topics_request *request)
{
    uint64_t hash = 0;

    for (int32_t i = 0; i < request->topics_count; i++)
        hash = hash * 31 + str_hash(request->topics[i].name);
    return hash;
}

const char *streams_create_topics(struct call *call, const struct create_topics_request *topics)
{
    const char *failure = explain_denied_creation(call, topics);
    int64_t now_us = clock_monotonic_us(call->env->clock);
    uint64_t topics_hash = hash_creatable_names(topics);
    struct creation_attempt *attempt;
    struct call *creation = NULL;

    if (failure != NULL || call->session == NULL)
        return failure;
    pthread_mutex_lock(&attempts_lock);
    attempt = find_or_add_attempt(call, topics_hash, now_us);
    if (attempt != NULL) {
        failure = arena_str_dup(call->arena, str_of(attempt->failure));
        if (is_creation_due(attempt, now_us))
            attempt->running = creation = call_new_detached(call, call->env->find_row(API_CREATE_TOPICS));
    }
    pthread_mutex_unlock(&attempts_lock);
    if (creation != NULL)
        run_creation_attempt(attempt, creation, topics);
    return failure;
}
