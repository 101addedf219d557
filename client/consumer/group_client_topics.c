/* The consumer's subscription, and changes of its topics. */
#include "client/consumer/group_client.h"

#include "msg/metadata.h"
#include "protocol/api.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- the list of topics ---- */

static int compare_topic_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Takes ownership of the array.  Returns true if the list has changed. */
static bool replace_topics(struct enrolment *enrolment, const char **topics, size_t count)
{
    size_t kept = 0;
    bool same;

    if (count > 1)
        qsort(topics, count, sizeof(const char *), compare_topic_names);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || topics[kept - 1] != topics[i])
            topics[kept++] = topics[i];
    same = kept == enrolment->topic_count &&
           (kept == 0 || memcmp(topics, enrolment->topics, kept * sizeof(const char *)) == 0);
    if (same) {
        free(topics);
        return false;
    }
    free(enrolment->topics);
    enrolment->topics = topics;
    enrolment->topic_count = kept;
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

static pst_err_t subscribe_names(struct subscribing *it)
{
    const char **topics = calloc(it->count + 1, sizeof(const char *));

    if (topics == NULL || !intern_names(&it->enrolment->client->cluster, it->topics, it->count, topics)) {
        free(topics);
        return PST_ERR_NO_MEMORY;
    }
    enrolment_forget_pattern(it->enrolment);
    replace_topics(it->enrolment, topics, it->count);
    return PST_ERR_NONE;
}

void enrolment_forget_pattern(struct enrolment *enrolment)
{
    regex_free(enrolment->regex);
    enrolment->regex = NULL;
    free(enrolment->pattern);
    enrolment->pattern = NULL;
}

static pst_err_t subscribe_pattern(struct subscribing *it)
{
    struct enrolment *enrolment = it->enrolment;
    struct regex *regex = NULL;
    char why[REGEX_ERROR_BYTES];
    enum pst_status status = PST_OK;
    char *pattern;

    if (enrolment->membership.config.classic) /* otherwise the coordinator validates the pattern */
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
    enrolment_forget_pattern(enrolment);
    enrolment->regex = regex;
    enrolment->pattern = pattern;
    enrolment->pattern_is_new = true;
    enrolment->list_at_us = 0;
    return PST_ERR_NONE;
}

void enrolment_subscribe(void *arg)
{
    struct subscribing *it = arg;
    struct enrolment *enrolment = it->enrolment;

    it->code = it->pattern != NULL ? subscribe_pattern(it) : subscribe_names(it);
    if (it->code != PST_ERR_NONE)
        return;
    if (enrolment->pattern == NULL)
        membership_subscribe(&enrolment->membership, enrolment->topics, enrolment->topic_count);
    else if (!enrolment->membership.config.classic) /* the coordinator matches the topics */
        membership_subscribe(&enrolment->membership, NULL, 0);
    enrolment_pump(enrolment);
}

void enrolment_unsubscribe(void *arg)
{
    struct enrolment *enrolment = arg;

    enrolment_forget_pattern(enrolment);
    enrolment->watched_count = 0;
    enrolment->wanted_count = 0;
    enrolment->wanted_unknown = false;
    membership_leave(&enrolment->membership);
    enrolment_pump(enrolment);
}

/* ---- listing all topics for a pattern ---- */

struct listing {
    struct request request;
    struct enrolment *enrolment;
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

static bool is_wanted_topic(const struct enrolment *enrolment, const struct metadata_response_topic *topic)
{
    if (topic->error_code != 0 || str_is_null(topic->name))
        return false;
    if (enrolment->regex != NULL)
        return !topic->is_internal && regex_match(enrolment->regex, topic->name) == PST_OK;
    for (size_t i = 0; i < enrolment->wanted_count; i++)
        if (uuid_equal(&enrolment->wanted[i].topic, &topic->topic_id))
            return true;
    return false;
}

static void take_listing(struct enrolment *enrolment, const struct metadata_response *response)
{
    struct cluster *cluster = &enrolment->client->cluster;
    size_t total = response->topics_count < 0 ? 0 : (size_t)response->topics_count, count = 0;
    const char **topics = calloc(total + 1, sizeof(const char *));

    for (size_t i = 0; topics != NULL && i < total; i++) {
        struct topic *topic;
        char *name;

        if (!is_wanted_topic(enrolment, &response->topics[i]))
            continue;
        name = str_dup(response->topics[i].name);
        topic = name == NULL ? NULL : cluster_topic(cluster, name, false);
        free(name);
        if (topic != NULL)
            topics[count++] = topic->name;
    }
    if (topics == NULL || !enrolment->membership.config.classic)
        free(topics); /* the coordinator does the matching */
    else if (replace_topics(enrolment, topics, count) || enrolment->pattern_is_new)
        membership_subscribe(&enrolment->membership, enrolment->topics, enrolment->topic_count);
    enrolment->pattern_is_new = false;
}

static void listing_answered(struct request *request, pst_err_t code, const char *text, const void *response)
{
    struct enrolment *enrolment = CONTAINER_OF(request, struct listing, request)->enrolment;
    bool is_regular = code == PST_ERR_NONE && enrolment->membership.config.classic;
    int64_t pause_ms = client_option(enrolment->client, is_regular ? OPTION_METADATA_AGE : OPTION_RETRY);

    (void)text;
    enrolment->listing = false;
    enrolment->list_at_us = client_now_us(enrolment->client) + pause_ms * 1000;
    if (code == PST_ERR_NONE && enrolment->pattern != NULL)
        take_listing(enrolment, response);
    enrolment_pump(enrolment);
}

static void free_listing(struct request *request)
{
    free(CONTAINER_OF(request, struct listing, request));
}

static void list_wanted_topics(struct enrolment *enrolment)
{
    struct cluster *cluster = &enrolment->client->cluster;
    struct listing *listing = calloc(1, sizeof *listing);

    if (listing == NULL)
        return;
    listing->enrolment = enrolment;
    listing->request = (struct request){.api_key = API_METADATA,
                                        .version_min = 1,
                                        .version_max = 12,
                                        .schema = &metadata_request_schema,
                                        .response_schema = &metadata_response_schema,
                                        .fill = fill_listing,
                                        .answered = listing_answered,
                                        .free_request = free_listing};
    enrolment->listing = true;
    request_send(enrolment->client, &listing->request,
                 cluster_channel(cluster, cluster_any_node(cluster), CHANNEL_CONTROL), &enrolment->under_way,
                 client_option(enrolment->client, OPTION_REQUEST_TIMEOUT));
}

/* ---- changes ---- */

/* Returns true if a topic's partition count or racks have changed since this leader assigned it. */
static bool has_changed(const struct enrolment *enrolment)
{
    for (size_t i = 0; i < enrolment->watched_count; i++) {
        const struct watched_topic *watched = &enrolment->watched[i];

        if (watched->topic->partition_count != watched->partition_count ||
            watched->topic->racks != watched->racks)
            return true;
    }
    return false;
}

int64_t enrolment_watch_topics(struct enrolment *enrolment, int64_t now_us)
{
    struct partition_list target = {0};

    if (has_changed(enrolment)) {
        enrolment->watched_count = 0; /* the next group leader starts to watch again */
        membership_ask_rebalance(&enrolment->membership);
    }
    if (enrolment->wanted_unknown && enrolment_resolve(enrolment, &target))
        membership_retarget(&enrolment->membership, &target);
    if (enrolment->pattern == NULL || (!enrolment->membership.config.classic && !enrolment->wanted_unknown))
        return INT64_MAX;
    if (!enrolment->listing && now_us >= enrolment->list_at_us)
        list_wanted_topics(enrolment);
    return enrolment->listing ? INT64_MAX : enrolment->list_at_us;
}

bool enrolment_resolve(struct enrolment *enrolment, struct partition_list *ret)
{
    struct cluster *cluster = &enrolment->client->cluster;
    const struct uuid *last = NULL;
    const struct topic *topic = NULL;

    enrolment->wanted_unknown = false;
    for (size_t i = 0; i < enrolment->wanted_count; i++) {
        const struct wanted_partition *wanted = &enrolment->wanted[i];

        if (last == NULL || !uuid_equal(last, &wanted->topic))
            topic = cluster_topic_by_id(cluster, &wanted->topic);
        last = &wanted->topic;
        if (topic == NULL) {
            enrolment->wanted_unknown = true;
        } else if (topic->internal && enrolment->pattern != NULL) {
            continue; /* the coordinator's pattern also matches internal topics; do not read them */
        } else if (!partition_list_add(ret, topic->name, wanted->partition)) {
            partition_list_free(ret);
            return false;
        }
    }
    partition_list_sort(ret);
    if (enrolment->wanted_unknown && enrolment->pattern == NULL)
        cluster_refresh(cluster);
    return true;
}
