/* Resolves a group's regular expressions to topics.
 *
 * A worker does the matching after the heartbeat that requires it, so that no other group has to wait. As
 * in Kafka, members learn of the topics in a later heartbeat. The time is limited per name (regex.h) and
 * per group, and a group pauses between two runs. */
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/security/authorizer.h"
#include "common/os/logger.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define PAUSE_MS          10000   /* minimum time between two runs for a group */
#define INTERVAL_MS       600000  /* patterns are matched again after this time, even without new topics */
#define GROUP_US_MAX      1000000 /* for all patterns of a group; 100,000 topics take a tenth of it */
#define RESULTS_BYTES_MAX (64u << 20) /* for the text and matches of all patterns of a group */

/* A pattern and the topics that it matches. The names point into the image. */
struct match {
    struct str text;
    struct str *topics;
    uint32_t count;
    bool known; /* matching finished within the limits */
};

struct matching {
    struct shard_task task;
    const struct clock *clock;
    const struct metadata_image *image; /* held */
    struct arena *arena;
    struct str group_id;
    struct principal *principal; /* referenced; matching authorizes as this principal */
    const struct authorizer *authorizer;
    int64_t begun_ms; /* wall clock */
    struct match *matches;
    uint32_t count;

    /* for the current pattern */
    struct regex *regex;
    struct str *names; /* room for every topic */
    uint32_t name_count;
    int64_t end_us;
    unsigned given_up; /* names that were too expensive to match */
    bool late;
};

/* ---- on a worker ---- */

static bool match_topic(void *arg, const struct metadata_topic *topic)
{
    struct matching *matching = arg;
    struct str name = metadata_topic_name(topic);
    enum pst_status status = regex_match(matching->regex, name);

    if (status == PST_OK &&
        authorize(matching->authorizer, matching->principal, ACL_DESCRIBE, ACL_TOPIC, name))
        matching->names[matching->name_count++] = name;
    if (status == PST_FULL)
        matching->given_up++;
    matching->late = clock_monotonic_us(matching->clock) > matching->end_us;
    return !matching->late;
}

static void match_all(struct matching *matching, struct match *match)
{
    char error[REGEX_ERROR_BYTES];

    matching->name_count = matching->given_up = 0;
    matching->late = false;
    if (regex_new(match->text, &matching->regex, error) != PST_OK) {
        LOG_WARN("group.pattern", "group=\"%.*s\" pattern=\"%.*s\" reason=\"%s\"",
                 STR_FORMAT(matching->group_id), STR_FORMAT(match->text), error);
        match->known = true;
        return;
    }
    metadata_topic_each(matching->image, match_topic, matching);
    regex_free(matching->regex);
    if (!matching->late)
        match->topics = arena_array(matching->arena, matching->name_count, sizeof *match->topics);
    match->known = match->topics != NULL;
    if (match->known && matching->name_count > 0)
        memcpy(match->topics, matching->names, matching->name_count * sizeof *match->topics);
    match->count = match->known ? matching->name_count : 0;
    if (!match->known || matching->given_up > 0)
        LOG_WARN("group.pattern", "group=\"%.*s\" pattern=\"%.*s\" reason=\"too expensive\"",
                 STR_FORMAT(matching->group_id), STR_FORMAT(match->text));
}

static void run_matching(struct shard_task *task)
{
    struct matching *matching = CONTAINER_OF(task, struct matching, task);

    matching->names = calloc(metadata_topic_count(matching->image) + 1, sizeof(struct str));
    for (uint32_t i = 0; i < matching->count && matching->names != NULL; i++) {
        matching->end_us = clock_monotonic_us(matching->clock) + GROUP_US_MAX / matching->count;
        match_all(matching, &matching->matches[i]);
    }
    free(matching->names);
}

/* ---- on the shard's thread ---- */

static void matching_free(struct matching *matching)
{
    metadata_release(matching->image);
    principal_unref(matching->principal);
    arena_free(matching->arena);
    free(matching);
}

/* Returns true if the pattern's topics have changed. */
static bool take_match(struct shard *shard, struct consumer_group *consumer, const struct matching *matching,
                       const struct match *match)
{
    struct consumer_pattern *pattern = consumer_pattern_find(consumer, match->text);
    bool first, changed;

    if (!match->known) /* its previous matches stay */
        consumer->patterns_changed = true;
    if (!match->known || pattern == NULL)
        return false;
    first = pattern->resolved_ms == 0;
    pattern->version = metadata_image_offset(matching->image);
    pattern->resolved_ms = matching->begun_ms;
    changed = consumer_pattern_resolve(shard, consumer, pattern, match->topics, match->count);
    if (changed || first)
        consumer_write_pattern(shard, consumer, pattern);
    return changed;
}

static void matching_done(struct shard *shard, struct shard_task *task)
{
    struct matching *matching = CONTAINER_OF(task, struct matching, task);
    struct group *group = shard == NULL ? NULL : group_find(shard, matching->group_id);
    bool changed = false;

    if (group != NULL && group->protocol == &consumer_protocol) {
        for (uint32_t i = 0; i < matching->count; i++)
            changed |= take_match(shard, group->consumer, matching, &matching->matches[i]);
        consumer_update_epoch(shard, group->consumer, changed);
        group->consumer->resolving = false;
        arena_clear(shard->scratch);
    }
    matching_free(matching);
}

/* Returns NULL if memory runs out; the next heartbeat tries again. */
static struct matching *matching_new(const struct shard *shard, const struct consumer_group *consumer,
                                     const struct shard_request *request)
{
    struct matching *matching = calloc(1, sizeof *matching);
    struct str id = group_id(consumer->group);
    size_t cursor = 0;
    struct str text;
    void *pattern;

    if (matching == NULL)
        return NULL;
    matching->task.run = run_matching;
    matching->task.done = matching_done;
    matching->clock = shard->env->clock;
    matching->image = shard->image;
    metadata_hold(matching->image);
    matching->begun_ms = shard_now_ms(shard);
    matching->authorizer = request->authorizer;
    matching->principal = request->authorizer == NULL ? NULL : principal_ref(request->principal);
    matching->arena = arena_new(RESULTS_BYTES_MAX);
    if (matching->arena == NULL)
        goto fail;
    matching->group_id = str_of_bytes(arena_str_dup(matching->arena, id), id.length);
    matching->matches =
        arena_array(matching->arena, hashmap_count(consumer->patterns), sizeof *matching->matches);
    if (str_is_null(matching->group_id) || matching->matches == NULL)
        goto fail;
    while (hashmap_next(consumer->patterns, &cursor, &text, &pattern)) {
        struct str copy = str_of_bytes(arena_str_dup(matching->arena, text), text.length);

        if (str_is_null(copy))
            goto fail;
        matching->matches[matching->count++].text = copy;
    }
    return matching;

fail:
    matching_free(matching);
    return NULL;
}

void consumer_resolve_if_due(struct shard *shard, struct consumer_group *consumer,
                             const struct shard_request *request)
{
    int64_t age_ms = shard_now_ms(shard) - consumer->patterns_ms;
    struct matching *matching;
    bool changed;

    if (hashmap_count(consumer->patterns) == 0 || consumer->resolving || shard->image == NULL)
        return;
    changed = consumer->patterns_changed || consumer->matched_offset != metadata_image_offset(shard->image);
    /* A negative age means that the clock was set back. */
    if (age_ms >= 0 && age_ms <= (changed ? PAUSE_MS : INTERVAL_MS))
        return;
    matching = matching_new(shard, consumer, request);
    if (matching == NULL)
        return;
    consumer->resolving = true;
    consumer->patterns_changed = false;
    consumer->matched_offset = metadata_image_offset(matching->image);
    consumer->patterns_ms = matching->begun_ms;
    shard->env->start_task(shard->env->arg, shard->partition, &matching->task);
}
