/* The consumer's subscription, and changes of its topics. */
#include "client/consumer/group_client.h"

#include "msg/metadata.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

#define TOPIC_CREATION_US 1000000 /* a topic that is being created is unknown for a moment */

/* ---- the list of topics ---- */

static int compare_topic_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Takes ownership of the array.  Returns true if the list has changed. */
static bool replace_topics(struct group_client *group, const char **topics, size_t count)
{
    size_t kept = 0;
    bool same;

    if (count > 1)
        qsort(topics, count, sizeof(const char *), compare_topic_names);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || topics[kept - 1] != topics[i])
            topics[kept++] = topics[i];
    same = kept == group->topic_count &&
           (kept == 0 || memcmp(topics, group->topics, kept * sizeof(const char *)) == 0);
    if (same) {
        free(topics);
        return false;
    }
    free(group->topic_errors);
    group->topic_errors = NULL;
    group->checked_responses = 0;
    free(group->topics);
    group->topics = topics;
    group->topic_count = kept;
    return true;
}

/* Returns false if memory runs out. */
static bool intern_names(struct cluster *cluster, const char *const *names, size_t count, const char **ret)
{
    for (size_t i = 0; i < count; i++) {
        const struct topic *topic = cluster_topic(cluster, names[i], true);

        if (topic == NULL)
            return false;
        ret[i] = topic->name;
    }
    return true;
}

static pst_err_t subscribe_names(struct subscribe_args *it)
{
    const char **topics = calloc(it->count + 1, sizeof(const char *));

    if (topics == NULL || !intern_names(&it->group->client->cluster, it->topics, it->count, topics)) {
        free(topics);
        return PST_ERR_NO_MEMORY;
    }
    group_client_forget_pattern(it->group);
    replace_topics(it->group, topics, it->count);
    return PST_ERR_NONE;
}

void group_client_forget_pattern(struct group_client *group)
{
    regex_free(group->regex);
    group->regex = NULL;
    free(group->pattern);
    group->pattern = NULL;
}

static pst_err_t subscribe_pattern(struct subscribe_args *it)
{
    struct group_client *group = it->group;
    struct regex *regex = NULL;
    char why[REGEX_ERROR_BYTES];
    enum pst_status status = PST_OK;
    char *pattern;

    if (group->membership.config.classic) /* otherwise the coordinator validates the pattern */
        status = regex_new(str_of(it->pattern), &regex, why);
    if (status == PST_INVALID) {
        snprintf(it->text, sizeof it->text, "%s", why);
        return PST_ERR_INVALID_ARGUMENT;
    }
    pattern = status == PST_OK ? strdup(it->pattern) : NULL;
    if (pattern == NULL) {
        regex_free(regex);
        return PST_ERR_NO_MEMORY;
    }
    group_client_forget_pattern(group);
    group->regex = regex;
    group->pattern = pattern;
    group->pattern_is_new = true;
    group->list_at_us = 0;
    return PST_ERR_NONE;
}

void group_client_subscribe(void *arg)
{
    struct subscribe_args *it = arg;
    struct group_client *group = it->group;

    it->code = it->pattern != NULL ? subscribe_pattern(it) : subscribe_names(it);
    if (it->code != PST_ERR_NONE)
        return;
    if (group->pattern == NULL)
        membership_subscribe(&group->membership, group->topics, group->topic_count);
    else if (!group->membership.config.classic) /* the coordinator matches the topics */
        membership_subscribe(&group->membership, NULL, 0);
    group_client_pump(group);
}

void group_client_unsubscribe(void *arg)
{
    struct group_client *group = arg;

    group_client_forget_pattern(group);
    group->watched_count = 0;
    group->wanted_count = 0;
    group->wanted_unknown = false;
    membership_leave(&group->membership);
    group_client_pump(group);
}

/* ---- listing all topics for a pattern ---- */

struct topic_list_request {
    struct request request;
    struct group_client *group;
};

static bool fill_listing(struct request *request, int16_t version, struct arena *arena, void *message)
{
    struct metadata_request *it = message;

    (void)request;
    (void)arena;
    it->topics = NULL;
    it->topics_count = version == 0 ? 0 : -1;
    it->allow_auto_topic_creation = version < 4;
    return true;
}

static bool is_wanted_topic(const struct group_client *group, const struct metadata_response_topic *topic)
{
    if (topic->error_code != 0 || str_is_null(topic->name))
        return false;
    if (group->regex != NULL)
        return !topic->is_internal && regex_match(group->regex, topic->name) == PST_OK;
    for (size_t i = 0; i < group->wanted_count; i++)
        if (uuid_equal(&group->wanted[i].topic, &topic->topic_id))
            return true;
    return false;
}

static void take_listing(struct group_client *group, const struct metadata_response *response)
{
    struct cluster *cluster = &group->client->cluster;
    size_t total = response->topics_count < 0 ? 0 : (size_t)response->topics_count, count = 0;
    const char **topics = calloc(total + 1, sizeof(const char *));

    for (size_t i = 0; topics != NULL && i < total; i++) {
        struct topic *topic;
        char *name;

        if (!is_wanted_topic(group, &response->topics[i]))
            continue;
        name = str_dup(response->topics[i].name);
        topic = name == NULL ? NULL : cluster_topic(cluster, name, false);
        free(name);
        if (topic != NULL)
            topics[count++] = topic->name;
    }
    if (topics == NULL || !group->membership.config.classic)
        free(topics); /* the coordinator does the matching */
    else if (replace_topics(group, topics, count) || group->pattern_is_new)
        membership_subscribe(&group->membership, group->topics, group->topic_count);
    group->pattern_is_new = false;
}

static void on_topic_list_response(struct request *request, pst_err_t code, const char *text,
                                   const void *response)
{
    struct group_client *group = CONTAINER_OF(request, struct topic_list_request, request)->group;
    bool is_regular = code == PST_ERR_NONE && group->membership.config.classic;
    int64_t pause_ms = client_option(group->client, is_regular ? OPTION_METADATA_AGE : OPTION_RETRY);

    (void)text;
    group->listing = false;
    group->list_at_us = client_now_us(group->client) + pause_ms * 1000;
    if (code == PST_ERR_NONE && group->pattern != NULL)
        take_listing(group, response);
    group_client_pump(group);
}

static void free_listing(struct request *request)
{
    free(CONTAINER_OF(request, struct topic_list_request, request));
}

static void list_wanted_topics(struct group_client *group)
{
    struct cluster *cluster = &group->client->cluster;
    struct topic_list_request *listing = calloc(1, sizeof *listing);

    if (listing == NULL)
        return;
    listing->group = group;
    listing->request = (struct request){.api_key = API_METADATA,
                                        .version_min = 1,
                                        .version_max = 12,
                                        .fill = fill_listing,
                                        .on_response = on_topic_list_response,
                                        .free_request = free_listing};
    group->listing = true;
    request_send(group->client, &listing->request,
                 cluster_channel(cluster, cluster_any_node(cluster), CHANNEL_CONTROL), &group->in_flight,
                 client_option(group->client, OPTION_REQUEST_TIMEOUT));
}

/* ---- changes ---- */

/* Returns true if a topic's partition count or racks have changed since this leader assigned it. */
static bool has_changed(const struct group_client *group)
{
    for (size_t i = 0; i < group->watched_count; i++) {
        const struct watched_topic *watched = &group->watched[i];

        if (watched->topic->partition_count != watched->partition_count ||
            watched->topic->racks != watched->racks)
            return true;
    }
    return false;
}

/* Returns false if the error must be reported later. */
static bool report_subscribed_topic(struct group_client *group, const struct topic *topic, int64_t now_us)
{
    struct pst_event event = {
        .type = PST_EVENT_REFUSED, .code = topic->error, .topic = topic->name, .partition = -1};
    char text[PST_ERROR_TEXT_BYTES];

    if (topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        if (topic->lacking_since_us == 0 || now_us - topic->lacking_since_us < TOPIC_CREATION_US)
            return false;
        events_emit(&group->client->events, event, "topic %s does not exist; the consumer waits for it",
                    topic->name);
    }
    if (topic->error == PST_ERR_NONE || consumer_error_may_pass(topic->error))
        return true;
    snprintf(text, sizeof text, "%.100s: %s", topic->name, pst_err_text(topic->error));
    return consumer_queue_failure(group->consumer, topic->error, topic->name,
                                  text); /* the cache emits the event */
}

/* A forbidden or missing topic is never assigned, so no cursor reports it. */
static void check_subscribed_topics(struct group_client *group, int64_t now_us)
{
    struct cluster *cluster = &group->client->cluster;

    if (group->pattern != NULL || group->checked_responses == cluster->response_count)
        return;
    group->checked_responses = cluster->response_count;
    if (group->topic_errors == NULL)
        group->topic_errors = calloc(group->topic_count + 1, sizeof *group->topic_errors);
    for (size_t i = 0; group->topic_errors != NULL && i < group->topic_count; i++) {
        const struct topic *topic = cluster_topic(cluster, group->topics[i], false);

        if (topic->error != group->topic_errors[i] && report_subscribed_topic(group, topic, now_us))
            group->topic_errors[i] = topic->error;
    }
}

int64_t group_client_watch_topics(struct group_client *group, int64_t now_us)
{
    struct partition_list target = {0};

    check_subscribed_topics(group, now_us);
    if (has_changed(group)) {
        group->watched_count = 0; /* the next group leader starts to watch again */
        membership_request_rebalance(&group->membership);
    }
    if (group->wanted_unknown && group_client_resolve(group, &target))
        membership_retarget(&group->membership, &target);
    if (group->pattern == NULL || (!group->membership.config.classic && !group->wanted_unknown))
        return INT64_MAX;
    if (!group->listing && now_us >= group->list_at_us)
        list_wanted_topics(group);
    return group->listing ? INT64_MAX : group->list_at_us;
}

bool group_client_resolve(struct group_client *group, struct partition_list *ret)
{
    struct cluster *cluster = &group->client->cluster;
    const struct uuid *last = NULL;
    const struct topic *topic = NULL;

    group->wanted_unknown = false;
    for (size_t i = 0; i < group->wanted_count; i++) {
        const struct wanted_partition *wanted = &group->wanted[i];

        if (last == NULL || !uuid_equal(last, &wanted->topic))
            topic = cluster_topic_by_id(cluster, &wanted->topic);
        last = &wanted->topic;
        if (topic == NULL) {
            group->wanted_unknown = true;
        } else if (topic->internal && group->pattern != NULL) {
            continue; /* the coordinator's pattern also matches internal topics; do not read them */
        } else if (!partition_list_add(ret, topic->name, wanted->partition)) {
            partition_list_free(ret);
            return false;
        }
    }
    partition_list_sort(ret);
    group->membership.knows_target = !group->wanted_unknown;
    if (group->wanted_unknown && group->pattern == NULL)
        cluster_refresh(cluster);
    return true;
}
