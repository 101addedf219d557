#include "broker/services/mirror/groups.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/core/table.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/security/audit.h"
#include "broker/services/mirror/groups_internal.h"
#include "broker/services/mirror/source.h"
#include "common/array.h"
#include "common/os/completion.h"
#include "common/os/logger.h"
#include "common/os/ticker.h"
#include "protocol/message_array.h"

#include "msg/describe_log_dirs.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUND_PAUSE_US     5000000
#define ROUND_PAUSE_MIN_US 100000 /* before a round that a command has asked for */
#define ROUND_PAUSE_FACTOR 10     /* a long round is followed by a pause that is this much longer */
#define FAILURES_TO_REPORT 2

typedef struct describe_log_dirs_response_mirror_group group_row;

/* A group that has offsets in a copy. */
struct known_group {
    uint64_t round; /* the last one that has dealt with it */
    bool is_share;
    bool has_source_members;
    size_t count;
    struct offset_history offsets[]; /* sorted */
};

/* The result of a round. */
struct groups_report {
    struct arena *arena; /* for the rows' strings */
    group_row *rows;     /* malloc'ed */
    size_t count;
    size_t capacity;
    int32_t listed;
    bool may_be_hidden;
};

struct mirror_groups {
    struct mirror *mirror;
    struct ticker ticker;
    _Atomic bool is_stopping; /* set under the lock */
    struct completion stopped;

    /* These belong to the rounds' thread. */
    struct hashmap *known;  /* by id: a malloc'ed struct known_group */
    struct hashmap *copies; /* of the last round */
    int64_t looked_ms;      /* the wall clock before `copies` was listed */
    uint64_t round;

    pthread_mutex_t lock; /* guards the rest; times are those of real_clock */
    struct groups_report report;
    int64_t complete_us;    /* when the last round without a failure began; -1: there was none */
    int64_t complete_epoch; /* coordinators_epoch() of that round */
    int64_t earliest_us;    /* for the next round; INT64_MAX during a round */
    bool is_wanted;         /* a command has asked for a round since the last one began */
    unsigned failures;      /* of rounds, in a row */
    char problem[GROUPS_PROBLEM_BYTES];
};

void group_round_fail(struct group_round *round, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    if (round->problem[0] == '\0')
        vsnprintf(round->problem, sizeof round->problem, format, arguments);
    va_end(arguments);
}

void group_round_add(struct group_round *round, struct copied_group group)
{
    group.id.at = arena_str_dup(round->arena, group.id);
    if (group.id.at != NULL && ARRAY_RESERVE(round->groups, round->capacity, round->count + 1))
        round->groups[round->count++] = group;
    else
        group_round_fail(round, "out of memory");
}

/* ---- the copies ---- */

struct copy_listing {
    const struct mirror_groups *groups;
    const struct metadata_image *image;
    struct hashmap *copies;
    bool has_failed;
};

static bool add_listed_copy(void *arg, const struct metadata_topic *topic)
{
    struct copy_listing *listing = arg;
    struct str name = metadata_topic_name(topic);
    const struct round_copy *before;
    struct round_copy *copy;

    if (!topic_is_mirror_copy(listing->image, name))
        return true;
    before = listing->groups->copies == NULL ? NULL : hashmap_get(listing->groups->copies, name);
    copy = calloc(1, sizeof *copy + (size_t)topic->partition_count * sizeof *copy->positions);
    listing->has_failed = copy == NULL || hashmap_put(listing->copies, name, copy) != PST_OK;
    if (listing->has_failed)
        free(copy);
    else
        copy->since_ms = before != NULL ? before->since_ms : listing->groups->looked_ms;
    return !listing->has_failed;
}

/* Replaces groups->copies, and returns the image that it has used. Returns NULL if memory runs out. */
static const struct metadata_image *list_current_copies(struct mirror_groups *groups)
{
    int64_t now_ms = clock_wall_ms(groups->mirror->api->clock);
    struct copy_listing listing = {groups, metadata_acquire(groups->mirror->api->metadata), hashmap_new()};

    if (listing.copies != NULL)
        metadata_topic_each(listing.image, add_listed_copy, &listing);
    if (listing.copies == NULL || listing.has_failed) {
        hashmap_free_with_values(listing.copies);
        metadata_release(listing.image);
        return NULL;
    }
    hashmap_free_with_values(groups->copies);
    groups->copies = listing.copies;
    groups->looked_ms = now_ms;
    return listing.image;
}

/* ---- this broker's groups ---- */

static void signal_offsets_topic(void *completion)
{
    completion_signal(completion);
}

static void create_offsets_topic(struct group_round *round)
{
    const struct api_env *api = round->mirror->api;
    struct completion done;
    const struct own_topic topic = {
        OWN_TOPIC_OFFSETS, STR_LITERAL(OFFSETS_TOPIC), api->metadata, api->options,
        api->control,      signal_offsets_topic,       &done};

    completion_init(&done);
    if (own_topic_create(&topic))
        completion_wait(&done);
    group_round_fail(round, "the topic " OFFSETS_TOPIC " does not exist here yet");
}

/* Returns a number that rises whenever a group gets another coordinator. If the rounds of all brokers have
 * the same one, no group was left out by both its old and its new coordinator. */
static int64_t coordinators_epoch(const struct metadata_image *image)
{
    const struct metadata_topic *topic = metadata_topic_find(image, STR_LITERAL(OFFSETS_TOPIC));
    int64_t sum = 0;

    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++)
        sum += topic->partitions[i]->leader_epoch + 1;
    return sum;
}

/* A group that changes its coordinator at the source can be missing from all lists. So a known group is asked
 * for until it has no offsets. */
static void add_unlisted_groups(struct mirror_groups *groups, struct group_round *round)
{
    struct str id;
    void *value;

    for (size_t i = 0; i < round->count; i++) {
        struct known_group *known = hashmap_get(groups->known, round->groups[i].id);

        if (known != NULL)
            known->round = groups->round;
    }
    for (size_t cursor = 0; hashmap_next(groups->known, &cursor, &id, &value);) {
        const struct known_group *known = value;

        if (known->round != groups->round)
            group_round_add(round, (struct copied_group){.id = id,
                                                         .source_broker = -1,
                                                         .is_share = known->is_share,
                                                         .has_source_members = known->has_source_members});
    }
}

static void keep_own_groups(struct mirror_groups *groups, struct group_round *round)
{
    const struct api_env *api = round->mirror->api;
    const struct metadata_topic *topic = metadata_topic_find(round->image, STR_LITERAL(OFFSETS_TOPIC));
    size_t kept = 0;

    if (topic == NULL && round->count > 0)
        create_offsets_topic(round);
    for (size_t i = 0; topic != NULL && i < round->count; i++) {
        struct str id = round->groups[i].id;
        int32_t leader =
            metadata_is_standalone(api->metadata)
                ? api->node_id
                : topic->partitions[coordinator_partition_among(id, topic->partition_count)]->leader;

        if (leader == api->node_id)
            round->groups[kept++] = round->groups[i];
        else
            free(hashmap_remove(groups->known, id));
        if (leader < 0)
            group_round_fail(round, "the group %.*s has no coordinator here", STR_FORMAT(id));
    }
    round->count = kept;
}

/* ---- what one round leaves for the next ---- */

static int compare_offset_histories(const void *a, const void *b)
{
    const struct offset_history *left = a, *right = b;
    int order = memcmp(&left->topic_id, &right->topic_id, sizeof left->topic_id);

    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

static void recall_group(const struct mirror_groups *groups, struct copied_group *group)
{
    const struct known_group *known = hashmap_get(groups->known, group->id);

    if (group->count > 1)
        qsort(group->offsets, group->count, sizeof *group->offsets, compare_offset_histories);
    for (size_t i = 0; known != NULL && i < group->count; i++) {
        const struct offset_history *found = bsearch(&group->offsets[i].history, known->offsets, known->count,
                                                     sizeof *found, compare_offset_histories);

        if (found != NULL && found->copy_since_ms == group->offsets[i].history.copy_since_ms)
            group->offsets[i].history = *found;
    }
}

/* Returns false if memory runs out. */
static bool remember_group(struct mirror_groups *groups, const struct copied_group *group)
{
    struct known_group *before = hashmap_get(groups->known, group->id), *known;

    if (group->count == 0) {
        free(hashmap_remove(groups->known, group->id));
        return true;
    }
    known = malloc(sizeof *known + group->count * sizeof *known->offsets);
    if (known == NULL || hashmap_put(groups->known, group->id, known) != PST_OK) {
        free(known);
        return false;
    }
    free(before);
    *known = (struct known_group){.round = groups->round,
                                  .is_share = group->is_share,
                                  .has_source_members = group->has_source_members,
                                  .count = group->count};
    for (size_t i = 0; i < group->count; i++)
        known->offsets[i] = group->offsets[i].history;
    return true;
}

/* The offsets of a topic are adjacent. Returns false if memory runs out. */
static bool report_group(struct groups_report *report, const struct copied_group *group)
{
    group_row *row = NULL;

    for (size_t i = 0; i < group->count; i++) {
        const struct copied_offset *offset = &group->offsets[i];

        if (row == NULL || !str_equal(row->topic, offset->topic)) {
            struct str id = str_of_bytes(arena_str_dup(report->arena, group->id), group->id.length);
            struct str topic = str_of(arena_str_dup(report->arena, offset->topic));

            if (id.at == NULL || topic.at == NULL ||
                !ARRAY_RESERVE(report->rows, report->capacity, report->count + 1))
                return false;
            row = &report->rows[report->count++];
            *row =
                (group_row){.group_id = id, .topic = topic, .has_source_members = group->has_source_members};
        }
        row->has_moved |= offset->has_moved;
        row->is_behind |= offset->is_behind && !offset->has_moved;
        row->repeats_records |= offset->is_behind && offset->has_moved;
    }
    return true;
}

static void free_groups_report(struct groups_report *report)
{
    arena_free(report->arena);
    free(report->rows);
}

/* ---- a round ---- */

static void copy_all_groups(struct mirror_groups *groups, struct group_round *round,
                            struct groups_report *report)
{
    list_source_groups(round);
    report->listed = (int32_t)round->count;
    if (round->count == 0 && round->problem[0] != '\0')
        return;
    report->may_be_hidden = round->count == 0 && !source_lists_all_groups(round);
    add_unlisted_groups(groups, round);
    keep_own_groups(groups, round);
    if (round->count > 0)
        find_copy_positions(round);
    for (size_t first = 0, count; first < round->count; first += count) {
        struct copied_group *batch = &round->groups[first];

        if (groups->is_stopping) {
            group_round_fail(round, "the broker is stopping");
            return;
        }
        count = read_source_offsets(round, batch, round->count - first);
        for (size_t i = 0; i < count; i++)
            recall_group(groups, &batch[i]);
        limit_copied_offsets(round, batch, count);
        write_copied_offsets(round, batch, count);
        for (size_t i = 0; i < count; i++)
            if (batch[i].is_read && (!remember_group(groups, &batch[i]) || !report_group(report, &batch[i])))
                group_round_fail(round, "out of memory");
        arena_clear(round->batch_arena);
    }
}

/* Takes over the report. A round that has failed before it had a row leaves the earlier rows. */
static void publish_group_round(struct mirror_groups *groups, const struct group_round *round,
                                struct groups_report *report, int64_t began_us)
{
    bool has_failed = round->problem[0] != '\0';
    struct groups_report old = *report;
    struct audit_text reason;
    unsigned failures;

    pthread_mutex_lock(&groups->lock);
    if (!has_failed || report->count > 0) {
        old = groups->report;
        groups->report = *report;
    }
    if (!has_failed) {
        groups->complete_us = began_us;
        groups->complete_epoch = coordinators_epoch(round->image);
    }
    failures = groups->failures = has_failed ? groups->failures + 1 : 0;
    memcpy(groups->problem, round->problem, sizeof groups->problem);
    pthread_mutex_unlock(&groups->lock);
    free_groups_report(&old);
    if (failures == FAILURES_TO_REPORT && !groups->is_stopping)
        LOG_WARN("mirror.groups.failed", "reason=\"%s\"", audit_escape(str_of(round->problem), &reason));
}

/* Returns how long the round has waited for the copies, which is no load. */
static int64_t run_group_round(struct mirror_groups *groups, int64_t began_us)
{
    struct group_round round = {.mirror = groups->mirror,
                                .stopped = &groups->stopped,
                                .image = list_current_copies(groups),
                                .arena = arena_new(GROUPS_ARENA_BYTES),
                                .batch_arena = arena_new(GROUPS_ARENA_BYTES)};
    struct groups_report report = {.arena = arena_new(GROUPS_ARENA_BYTES)};

    groups->round++;
    round.copies = groups->copies;
    if (round.arena == NULL || round.batch_arena == NULL || round.image == NULL || report.arena == NULL)
        group_round_fail(&round, "out of memory");
    else if (hashmap_count(round.copies) > 0)
        copy_all_groups(groups, &round, &report);
    publish_group_round(groups, &round, &report, began_us);
    free(round.groups);
    arena_free(round.batch_arena);
    arena_free(round.arena);
    metadata_release(round.image);
    return round.waited_us;
}

struct source_readiness {
    const struct mirror_source *source;
    bool is_ready;
};

static void check_source_readiness(void *arg)
{
    struct source_readiness *readiness = arg;

    readiness->is_ready = source_cluster_id(readiness->source) != NULL;
}

static int64_t tick_mirror_groups(void *arg)
{
    struct mirror_groups *groups = arg;
    struct source_readiness readiness = {groups->mirror->source, false};
    int64_t began_us = clock_monotonic_us(&real_clock), now_us, took_us, next_us, waited_us = 0;

    pthread_mutex_lock(&groups->lock);
    groups->is_wanted = false;
    groups->earliest_us = INT64_MAX;
    pthread_mutex_unlock(&groups->lock);
    reactor_run(&groups->mirror->reactor, check_source_readiness, &readiness);
    if (readiness.is_ready)
        waited_us = run_group_round(groups, began_us);
    now_us = clock_monotonic_us(&real_clock);
    took_us = now_us - began_us - waited_us;

    pthread_mutex_lock(&groups->lock);
    if (groups->failures > 0) /* the round may have waited for a timeout, which is no load */
        took_us = 0;
    groups->earliest_us = now_us + ROUND_PAUSE_MIN_US + took_us;
    next_us =
        groups->is_wanted ? groups->earliest_us : now_us + ROUND_PAUSE_US + ROUND_PAUSE_FACTOR * took_us;
    pthread_mutex_unlock(&groups->lock);
    return next_us;
}

/* ---- for other threads ---- */

struct mirror_groups *mirror_groups_new(struct mirror *mirror)
{
    struct mirror_groups *groups = calloc(1, sizeof *groups);
    const struct metadata_image *image;

    if (groups == NULL)
        return NULL;
    groups->mirror = mirror;
    groups->known = hashmap_new();
    groups->complete_us = -1;
    groups->ticker = (struct ticker){.tick = tick_mirror_groups,
                                     .arg = groups,
                                     .due_us = clock_monotonic_us(&real_clock) + ROUND_PAUSE_US};
    completion_init(&groups->stopped);
    pthread_mutex_init(&groups->lock, NULL);
    image = list_current_copies(groups);
    metadata_release(image);
    if (image != NULL && groups->known != NULL && ticker_start(&groups->ticker, "mirror-groups"))
        return groups;
    mirror_groups_free(groups);
    return NULL;
}

void mirror_groups_stop(struct mirror_groups *groups)
{
    if (groups == NULL)
        return;
    pthread_mutex_lock(&groups->lock);
    groups->is_stopping = true;
    pthread_mutex_unlock(&groups->lock);
    completion_signal(&groups->stopped);
    ticker_stop(&groups->ticker);
}

void mirror_groups_free(struct mirror_groups *groups)
{
    if (groups == NULL)
        return;
    ticker_stop(&groups->ticker);
    hashmap_free_with_values(groups->known);
    hashmap_free_with_values(groups->copies);
    free_groups_report(&groups->report);
    pthread_mutex_destroy(&groups->lock);
    free(groups);
}

void mirror_groups_refresh(struct mirror_groups *groups)
{
    pthread_mutex_lock(&groups->lock);
    groups->is_wanted = true;
    if (!groups->is_stopping && groups->earliest_us != INT64_MAX)
        ticker_advance(&groups->ticker, groups->earliest_us);
    pthread_mutex_unlock(&groups->lock);
}

/* One failed round is normal, for example while the topic of the offsets is created or its coordinator loads.
 * The caller holds the lock. */
static bool are_rounds_failing(const struct mirror_groups *groups)
{
    return groups->failures >= FAILURES_TO_REPORT;
}

bool mirror_groups_describe(struct mirror_groups *groups, bool wants_any_failure, struct arena *arena,
                            struct describe_log_dirs_response *response)
{
    const struct groups_report *report = &groups->report;
    bool fits;

    pthread_mutex_lock(&groups->lock);
    response->mirror_groups_age_ms =
        groups->complete_us < 0 ? -1 : (clock_monotonic_us(&real_clock) - groups->complete_us + 999) / 1000;
    response->mirror_groups_epoch = groups->complete_epoch;
    response->mirror_groups_problem = str_of(
        arena_str_dup(arena, str_of(wants_any_failure || are_rounds_failing(groups) ? groups->problem : "")));
    response->mirror_groups_listed = report->listed;
    response->mirror_groups_may_be_hidden = report->may_be_hidden;
    fits = response->mirror_groups_problem.at != NULL &&
           MESSAGE_ARRAY(arena, response->mirror_groups, report->count);
    for (size_t i = 0; fits && i < report->count; i++) {
        group_row *row = &response->mirror_groups[i];

        *row = report->rows[i];
        row->group_id.at = arena_str_dup(arena, row->group_id);
        row->topic.at = arena_str_dup(arena, row->topic);
        fits = row->group_id.at != NULL && row->topic.at != NULL;
    }
    pthread_mutex_unlock(&groups->lock);
    return fits;
}

bool mirror_groups_problem(struct mirror_groups *groups, char *to, size_t size_bytes)
{
    bool has_problem;

    pthread_mutex_lock(&groups->lock);
    has_problem = are_rounds_failing(groups);
    snprintf(to, size_bytes, "%s", has_problem ? groups->problem : "");
    pthread_mutex_unlock(&groups->lock);
    return has_problem;
}
