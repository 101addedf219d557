/* Follows the source's metadata. A listing of all topics finds new ones. Between listings, requests for
 * single topics keep a change of leader cheap. */
#include "broker/services/mirror/source_internal.h"

#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/access/topic_name.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/link/backoff.h"
#include "protocol/message_array.h"

#include <stdio.h>
#include <stdlib.h>

#define LIST_EVERY_US       5000000
#define LIST_PER_TOPIC_US   2000 /* so 10,000 topics are listed every 25 seconds */
#define PAUSE_US            100000
#define PAUSE_PER_TOPIC_US  200
#define RETRY_MAX_US        3000000
#define METADATA_TIMEOUT_MS 10000
#define REQUEST_ARENA_BYTES ((size_t)64 << 20)

struct known_topic {
    struct source_topic topic;
    uint64_t listing; /* the latest one that had it */
    bool is_needed;   /* source_refresh has named it, so its absence needs a reason */
    struct source_partition partitions[];
    /* The name follows. */
};

void source_watch(struct mirror_source *source, struct source_watcher *watcher)
{
    list_push_back(&source->watchers, &watcher->link);
}

const char *source_cluster_id(const struct mirror_source *source)
{
    return source->cluster_id;
}

uint64_t source_listing(const struct mirror_source *source)
{
    return source->listing_count;
}

const char *source_problem(const struct mirror_source *source)
{
    return source->problem[0] == '\0' ? NULL : source->problem;
}

const struct source_topic *source_find_topic(const struct mirror_source *source, struct str name)
{
    return hashmap_get(source->topics, name);
}

const struct source_topic *source_next_topic(const struct mirror_source *source, size_t *cursor)
{
    struct str name;
    void *topic;

    return hashmap_next(source->topics, cursor, &name, &topic) ? topic : NULL;
}

/* ---- when to ask ---- */

static void plan_source_metadata(struct mirror_source *source)
{
    int64_t due_us = hashmap_count(source->wanted) > 0 ? 0 : source->list_at_us;

    if (!source->is_asking && !source->is_stopped && source->own_cluster_id[0] != '\0')
        reactor_arm(source->reactor, &source->metadata_timer, max_i64(due_us, source->not_before_us));
}

void source_refresh(struct mirror_source *source, struct str name)
{
    if (str_is_null(name) || hashmap_put(source->wanted, name, source) != PST_OK)
        source->list_at_us = 0;
    plan_source_metadata(source);
}

/* Moves the wanted names into the request. Returns false if memory runs out. */
static bool name_topics_in_request(struct mirror_source *source)
{
    struct metadata_request *body = &source->body;
    size_t cursor = 0;
    struct str name;
    void *unused;

    if (!MESSAGE_ARRAY(source->arena, body->topics, hashmap_count(source->wanted)))
        return false;
    for (int32_t i = 0; hashmap_next(source->wanted, &cursor, &name, &unused); i++) {
        body->topics[i].name = str_of(arena_str_dup(source->arena, name));
        if (str_is_null(body->topics[i].name))
            return false;
    }
    for (int32_t i = 0; i < body->topics_count; i++)
        hashmap_remove(source->wanted, body->topics[i].name);
    return true;
}

static void ask_source_metadata(struct timer *timer)
{
    struct mirror_source *source = CONTAINER_OF(timer, struct mirror_source, metadata_timer);
    /* Listings and named topics take turns, so that neither starves the other. */
    bool lists = hashmap_count(source->wanted) == 0 ||
                 (source->body.topics_count >= 0 && reactor_now_us(source->reactor) >= source->list_at_us);

    arena_clear(source->arena);
    message_init(&metadata_request_schema, &source->body);
    source->body.allow_auto_topic_creation = false;
    if (lists || !name_topics_in_request(source)) {
        source->body.topics = NULL;
        source->body.topics_count = -1;
    }
    source->is_asking = true;
    source->asked_us = reactor_now_us(source->reactor);
    source->request.timeout_ms = min_i64(METADATA_TIMEOUT_MS, source->file.settings.request_us / 1000);
    source_send(source, SOURCE_ANY_BROKER, &source->request);
}

/* ---- responses ---- */

static bool store_source_topic(struct mirror_source *source, const struct metadata_response_topic *from,
                               bool is_named)
{
    size_t count = from->error_code == KAFKA_NONE ? (size_t)max_i64(from->partitions_count, 0) : 0;
    struct known_topic *old = hashmap_get(source->topics, from->name);
    struct known_topic *known = malloc(sizeof *known + count * sizeof *known->partitions + from->name.length);

    if (known == NULL)
        return false;
    known->topic = (struct source_topic){
        .name = str_of_bytes(memcpy(known->partitions + count, from->name.at, from->name.length),
                             from->name.length),
        .id = from->topic_id,
        .error = from->error_code,
        .asked_us = source->asked_us,
        .is_internal = from->is_internal,
        .partition_count = (int32_t)count,
        .partitions = known->partitions};
    known->listing = source->listing_count;
    known->is_needed = is_named || (old != NULL && old->is_needed);
    for (size_t i = 0; i < count; i++)
        known->partitions[i] = (struct source_partition){.leader = -1, .leader_epoch = -1};
    for (size_t i = 0; i < count; i++) {
        const struct metadata_response_partition *partition = &from->partitions[i];

        if (partition->partition_index >= 0 && (size_t)partition->partition_index < count)
            known->partitions[partition->partition_index] = (struct source_partition){
                .leader = partition->leader_id, .leader_epoch = partition->leader_epoch};
    }
    if (hashmap_put(source->topics, from->name, known) != PST_OK) {
        free(known);
        return false;
    }
    free(old);
    return true;
}

/* A listing leaves out both deleted and forbidden topics. Only a request by name tells them apart. */
static void drop_unlisted_topics(struct mirror_source *source, bool keeps_needed)
{
    struct known_topic **unlisted = malloc((hashmap_count(source->topics) + 1) * sizeof *unlisted);
    size_t cursor = 0, count = 0;
    struct str name;
    void *value;

    while (unlisted != NULL && hashmap_next(source->topics, &cursor, &name, &value)) {
        struct known_topic *known = value;

        if (known->listing == source->listing_count)
            continue;
        if (!keeps_needed || !known->is_needed || hashmap_put(source->wanted, name, source) != PST_OK)
            unlisted[count++] = known;
    }
    for (size_t i = 0; i < count; i++)
        free(hashmap_remove(source->topics, unlisted[i]->topic.name));
    free(unlisted);
}

static void forget_source_cluster(struct mirror_source *source)
{
    source->listing_count++;
    drop_unlisted_topics(source, false);
    for (size_t i = 0; i < source->broker_count; i++)
        source->brokers[i]->is_live = false;
    free(source->cluster_id);
    source->cluster_id = NULL;
    source->list_at_us = 0;
}

/* Returns NULL, or why the response is of no use. */
static const char *store_source_metadata(struct mirror_source *source,
                                         const struct metadata_response *response)
{
    bool is_listing = source->body.topics_count < 0;

    if (response->error_code != KAFKA_NONE)
        return kafka_error_text(response->error_code);
    if (response->cluster_id.length == 0 || response->brokers_count <= 0)
        return "the source reports no cluster id or no broker";
    if (!str_equal_text(response->cluster_id, source->cluster_id)) {
        forget_source_cluster(source);
        if (str_equal_text(response->cluster_id, source->own_cluster_id))
            return "the source has the id of this very cluster; set bootstrap.servers in the file "
                   "penstock.mirror.source to another cluster";
        source->cluster_id = str_dup(response->cluster_id);
        if (source->cluster_id == NULL)
            return "out of memory";
    }
    for (size_t i = 0; i < source->broker_count; i++)
        source->brokers[i]->is_live = false;
    for (int32_t i = 0; i < response->brokers_count; i++) {
        const struct metadata_response_broker *from = &response->brokers[i];
        struct source_broker *broker = source_note_broker(source, from->node_id, from->host, from->port);

        if (broker != NULL)
            broker->is_live = true;
    }
    source->listing_count += is_listing;
    for (int32_t i = 0; i < response->topics_count; i++) {
        if (topic_name_is_valid(response->topics[i].name) &&
            !store_source_topic(source, &response->topics[i], !is_listing))
            return "out of memory";
    }
    if (is_listing) {
        drop_unlisted_topics(source, true);
        source->list_at_us = reactor_now_us(source->reactor) +
                             min_i64(source->file.config->number[OPTION_METADATA_AGE] * 1000,
                                     LIST_EVERY_US + LIST_PER_TOPIC_US * (int64_t)response->topics_count);
    }
    return NULL;
}

static void note_source_failure(struct mirror_source *source, const char *fault)
{
    /* Each address may fail in its own words, so only a part of the attempts is logged. */
    if (source->failures % 100 == 0)
        LOG_WARN("mirror.source_failed", "reason=\"%s\"", fault);
    snprintf(source->problem, sizeof source->problem, "%s", fault);
    source->not_before_us =
        reactor_now_us(source->reactor) +
        backoff_us(PAUSE_US, RETRY_MAX_US, source->failures++ / (unsigned)source->broker_count);
    source->list_at_us = 0;
    source_prefer_next(source);
}

static void take_source_metadata(struct source_request *request, link_err_t error, const char *text,
                                 const void *body)
{
    struct mirror_source *source = CONTAINER_OF(request, struct mirror_source, request);
    const struct metadata_response *response = body;
    bool was_connected = source->cluster_id != NULL && source->failures == 0;
    const char *fault;

    source->is_asking = false;
    if (source->is_stopped)
        return;
    fault = error != LINK_ERR_NONE ? text : store_source_metadata(source, response);
    if (fault != NULL) {
        note_source_failure(source, fault);
    } else {
        if (!was_connected)
            LOG_INFO("mirror.source_connected", "address=%s cluster_id=%s", source_address(source),
                     source->cluster_id);
        source->problem[0] = '\0';
        source->failures = 0;
        source->not_before_us =
            reactor_now_us(source->reactor) + PAUSE_US + PAUSE_PER_TOPIC_US * (int64_t)response->topics_count;
    }
    plan_source_metadata(source);
    LIST_FOR_EACH (link, &source->watchers) {
        struct source_watcher *watcher = CONTAINER_OF(link, struct source_watcher, link);

        watcher->on_metadata(watcher);
    }
}

/* ---- the start and the end ---- */

bool source_metadata_init(struct mirror_source *source)
{
    list_init(&source->watchers);
    timer_init(&source->metadata_timer, ask_source_metadata);
    source->request = (struct source_request){.api_key = API_METADATA,
                                              .version_min = SOURCE_METADATA_VERSION_MIN,
                                              .version_max = message_version_max(&metadata_request_schema),
                                              .body = &source->body,
                                              .on_response = take_source_metadata};
    source->topics = hashmap_new();
    source->wanted = hashmap_new();
    source->arena = arena_new(REQUEST_ARENA_BYTES);
    return source->topics != NULL && source->wanted != NULL && source->arena != NULL;
}

void source_start(struct mirror_source *source, const char *own_cluster_id)
{
    snprintf(source->own_cluster_id, sizeof source->own_cluster_id, "%s", own_cluster_id);
    plan_source_metadata(source);
}

void source_metadata_free(struct mirror_source *source)
{
    hashmap_free_with_values(source->topics);
    hashmap_free(source->wanted);
    arena_free(source->arena);
    free(source->cluster_id);
}
