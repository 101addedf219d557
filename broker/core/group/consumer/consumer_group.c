#include "broker/core/group/consumer/consumer_group.h"

#include "broker/core/metadata/image/image.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static void check_group_change(struct shard *shard, enum pst_status status)
{
    if (status != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

/* ---- subscribed topics, with the number of members and patterns for each ---- */

/* The map's values are the counts themselves. */
static void count_topic(struct shard *shard, struct consumer_group *consumer, struct str name, int change)
{
    uintptr_t count = (uintptr_t)hashmap_get(consumer->topics, name) + (uintptr_t)(intptr_t)change;

    if (count == 0)
        hashmap_remove(consumer->topics, name);
    else
        check_group_change(shard, hashmap_put(consumer->topics, name, (void *)count));
}

static void count_topics(struct shard *shard, struct consumer_group *consumer, const struct name_set *topics,
                         int change)
{
    for (uint32_t i = 0; i < topics->count; i++)
        count_topic(shard, consumer, topics->names[i], change);
}

bool consumer_group_subscribes(const struct consumer_group *consumer, struct str topic)
{
    return hashmap_get(consumer->topics, topic) != NULL;
}

bool consumer_member_subscribes(const struct consumer_member *member, struct str topic)
{
    return name_set_has(&member->topics, topic) ||
           (member->pattern != NULL && name_set_has(&member->pattern->topics, topic));
}

const struct metadata_topic **consumer_group_topics(const struct consumer_group *consumer,
                                                    const struct metadata_image *image, struct arena *arena,
                                                    uint32_t *ret_count)
{
    const struct metadata_topic **topics =
        arena_array(arena, hashmap_count(consumer->topics), sizeof(struct metadata_topic *));
    size_t cursor = 0;
    struct str name;
    void *value;

    *ret_count = 0;
    while (topics != NULL && image != NULL && hashmap_next(consumer->topics, &cursor, &name, &value)) {
        const struct metadata_topic *topic = metadata_topic_find(image, name);

        if (topic != NULL)
            topics[(*ret_count)++] = topic;
    }
    if (*ret_count > 1)
        qsort(topics, *ret_count, sizeof *topics, metadata_compare_topics);
    return topics;
}

/* ---- patterns ---- */

struct consumer_pattern *consumer_pattern_find(const struct consumer_group *consumer, struct str text)
{
    return hashmap_get(consumer->patterns, text);
}

static void pattern_free(struct consumer_pattern *pattern)
{
    name_set_free(&pattern->topics);
    free((char *)pattern->text.at);
    free(pattern);
}

struct consumer_pattern *consumer_pattern_get(struct shard *shard, struct consumer_group *consumer,
                                              struct str text)
{
    struct consumer_pattern *pattern = consumer_pattern_find(consumer, text);

    if (pattern != NULL)
        return pattern;
    pattern = calloc(1, sizeof *pattern);
    if (pattern == NULL || group_set_text(&pattern->text, text) != PST_OK ||
        hashmap_put(consumer->patterns, text, pattern) != PST_OK) {
        if (pattern != NULL)
            pattern_free(pattern);
        check_group_change(shard, PST_NOMEM);
        return NULL;
    }
    consumer->patterns_changed = true;
    return pattern;
}

void consumer_pattern_forget(struct shard *shard, struct consumer_group *consumer, struct str text)
{
    struct consumer_pattern *pattern = consumer_pattern_find(consumer, text);

    if (pattern == NULL)
        return;
    count_topics(shard, consumer, &pattern->topics, -1);
    name_set_free(&pattern->topics);
    pattern->resolved_ms = 0;
    if (pattern->member_count > 0)
        return;
    hashmap_remove(consumer->patterns, text);
    pattern_free(pattern);
    if (hashmap_count(consumer->patterns) == 0)
        consumer->patterns_ms = 0;
}

static struct str unused_pattern(const struct consumer_group *consumer)
{
    size_t cursor = 0;
    struct str text;
    void *pattern;

    while (hashmap_next(consumer->patterns, &cursor, &text, &pattern))
        if (((const struct consumer_pattern *)pattern)->member_count == 0)
            return ((const struct consumer_pattern *)pattern)->text;
    return str_null();
}

void consumer_patterns_prune(struct shard *shard, struct consumer_group *consumer)
{
    struct str text = unused_pattern(consumer);

    for (; !str_is_null(text); text = unused_pattern(consumer))
        consumer_pattern_forget(shard, consumer, text);
}

void consumer_member_set_pattern(struct shard *shard, struct consumer_member *member, struct str text)
{
    struct consumer_group *consumer = member->group->consumer;
    struct consumer_pattern *before = member->pattern;

    member->pattern = text.length == 0 ? NULL : consumer_pattern_get(shard, consumer, text);
    if (member->pattern != NULL)
        member->pattern->member_count++;
    if (before != NULL && --before->member_count == 0)
        consumer_pattern_forget(shard, consumer, before->text);
}

bool consumer_pattern_resolve(struct shard *shard, struct consumer_group *consumer,
                              struct consumer_pattern *pattern, const struct str *topics, uint32_t count)
{
    struct name_set matched = {NULL, 0};

    check_group_change(shard, name_set_assign(&matched, topics, count));
    if (name_set_equal(&matched, &pattern->topics)) {
        name_set_free(&matched);
        return false;
    }
    count_topics(shard, consumer, &matched, 1);
    count_topics(shard, consumer, &pattern->topics, -1);
    name_set_free(&pattern->topics);
    pattern->topics = matched;
    return true;
}

/* ---- owners of partitions ---- */

/* The key is the topic id and the index, without the epoch. */
static struct str owner_key_of(const struct owned_partition *partition)
{
    return str_of_bytes(partition, offsetof(struct owned_partition, epoch));
}

struct consumer_member *consumer_owner(const struct consumer_group *consumer,
                                       const struct owned_partition *partition)
{
    return hashmap_get(consumer->owners, owner_key_of(partition));
}

static void own_partitions(struct shard *shard, struct consumer_member *member,
                           const struct partition_set *set)
{
    for (size_t i = 0; i < set->count; i++)
        check_group_change(
            shard, hashmap_put(member->group->consumer->owners, owner_key_of(&set->items[i]), member));
}

/* During replay, the record of a partition's next owner may come before the record that takes it from the
 * previous owner. */
static void disown(struct consumer_member *member, const struct partition_set *set)
{
    struct consumer_group *consumer = member->group->consumer;

    for (size_t i = 0; i < set->count; i++)
        if (consumer_owner(consumer, &set->items[i]) == member)
            hashmap_remove(consumer->owners, owner_key_of(&set->items[i]));
}

void consumer_member_set_partitions(struct shard *shard, struct consumer_member *member,
                                    const struct partition_set *assigned,
                                    const struct partition_set *revoking)
{
    disown(member, &member->assigned);
    disown(member, &member->revoking);
    store_partition_set(shard, &member->assigned, assigned);
    store_partition_set(shard, &member->revoking, revoking);
    own_partitions(shard, member, &member->assigned);
    own_partitions(shard, member, &member->revoking);
}

/* ---- members ---- */

struct consumer_member *consumer_member_find(const struct consumer_group *consumer, struct str id)
{
    return hashmap_get(consumer->by_id, id);
}

struct consumer_member *consumer_member_find_static(const struct consumer_group *consumer,
                                                    struct str instance_id)
{
    return hashmap_get(consumer->by_instance, instance_id);
}

static void consumer_member_free(struct consumer_member *member)
{
    free((char *)member->id.at);
    free((char *)member->instance_id.at);
    free((char *)member->rack_id.at);
    free((char *)member->client_id.at);
    free((char *)member->client_host.at);
    free((char *)member->assignor.at);
    name_set_free(&member->topics);
    partition_set_free(&member->assigned);
    partition_set_free(&member->revoking);
    partition_set_free(&member->target);
    free(member->offers);
    free(member);
}

struct consumer_member *consumer_member_add(struct shard *shard, struct group *group, struct str id)
{
    struct consumer_group *consumer = group->consumer;
    struct consumer_member *member = calloc(1, sizeof *member);

    if (member == NULL || group_set_text(&member->id, id) != PST_OK ||
        group_set_text(&member->client_id, STR_LITERAL("")) != PST_OK ||
        group_set_text(&member->client_host, STR_LITERAL("")) != PST_OK ||
        hashmap_put(consumer->by_id, id, member) != PST_OK) {
        if (member != NULL)
            consumer_member_free(member);
        check_group_change(shard, PST_NOMEM);
        return NULL;
    }
    member->group = group;
    member->previous_epoch = CONSUMER_EPOCH_LEFT;
    member->rebalance_timeout_ms = -1;
    list_push_back(&consumer->members, &member->link);
    consumer->member_count++;
    return member;
}

void consumer_member_remove(struct shard *shard, struct consumer_member *member)
{
    struct consumer_group *consumer = member->group->consumer;

    shard_timer_stop(shard, &member->session);
    shard_timer_stop(shard, &member->rebalance);
    shard_timer_stop(shard, &member->sync);
    disown(member, &member->assigned);
    disown(member, &member->revoking);
    consumer_member_set_pattern(shard, member, str_null());
    count_topics(shard, consumer, &member->topics, -1);
    if (member->classic)
        consumer->classic_count--;
    consumer_member_set_instance(shard, member, str_null());
    hashmap_remove(consumer->by_id, member->id);
    list_remove(&member->link);
    consumer->member_count--;
    consumer_member_free(member);
}

void consumer_member_rename(struct shard *shard, struct consumer_member *member, struct str id)
{
    struct hashmap *by_id = member->group->consumer->by_id;

    if (str_equal(member->id, id))
        return;
    check_group_change(shard, hashmap_put(by_id, id, member));
    hashmap_remove(by_id, member->id);
    store_member_text(shard, &member->id, id);
}

void consumer_member_set_instance(struct shard *shard, struct consumer_member *member, struct str instance_id)
{
    struct hashmap *by_instance = member->group->consumer->by_instance;

    if (!str_is_null(member->instance_id) && hashmap_get(by_instance, member->instance_id) == member)
        hashmap_remove(by_instance, member->instance_id);
    if (!str_is_null(instance_id))
        check_group_change(shard, hashmap_put(by_instance, instance_id, member));
    store_member_text(shard, &member->instance_id, instance_id);
}

void consumer_member_set_topics(struct shard *shard, struct consumer_member *member, const struct str *names,
                                uint32_t count)
{
    struct consumer_group *consumer = member->group->consumer;

    count_topics(shard, consumer, &member->topics, -1);
    check_group_change(shard, name_set_assign(&member->topics, names, count));
    count_topics(shard, consumer, &member->topics, 1);
}

void consumer_member_set_offers(struct shard *shard, struct consumer_member *member,
                                const struct classic_offer *offers, int32_t count)
{
    struct classic_offer *copy = NULL;

    if (offers != NULL) {
        copy = classic_offers_copy(offers, count, &count);
        if (copy == NULL)
            check_group_change(shard, PST_NOMEM);
    }
    free(member->offers);
    member->offers = copy;
    member->offer_count = copy == NULL ? 0 : count;
    if (member->classic)
        member->group->consumer->classic_count--;
    member->classic = copy != NULL;
    if (member->classic)
        member->group->consumer->classic_count++;
}

/* ---- the group ---- */

struct consumer_group *consumer_group_new(struct shard *shard, struct group *group)
{
    struct consumer_group *consumer = calloc(1, sizeof *consumer);

    if (consumer == NULL) {
        check_group_change(shard, PST_NOMEM);
        return NULL;
    }
    consumer->group = group;
    list_init(&consumer->members);
    consumer->by_id = hashmap_new();
    consumer->by_instance = hashmap_new();
    consumer->patterns = hashmap_new();
    consumer->topics = hashmap_new();
    consumer->owners = hashmap_new();
    if (consumer->by_id == NULL || consumer->by_instance == NULL || consumer->patterns == NULL ||
        consumer->topics == NULL || consumer->owners == NULL) {
        check_group_change(shard, PST_NOMEM);
        consumer_group_free(shard, consumer);
        return NULL;
    }
    consumer->epochs.group = 1;
    consumer->epochs.hashed_offset = consumer->matched_offset = -1;
    return consumer;
}

void consumer_group_free(struct shard *shard, struct consumer_group *consumer)
{
    LIST_FOR_EACH (link, &consumer->members)
        consumer_member_remove(shard, CONSUMER_MEMBER(link));
    if (consumer->patterns != NULL)
        consumer_patterns_prune(shard, consumer);
    hashmap_free(consumer->by_id);
    hashmap_free(consumer->by_instance);
    hashmap_free(consumer->patterns);
    hashmap_free(consumer->topics);
    hashmap_free(consumer->owners);
    free(consumer);
}
