/* Finds the records that a plan lets the brokers delete. */
#include "common/buf.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/text/disk_limit.h"
#include "common/text/properties.h"
#include "common/text/units.h"
#include "protocol/api.h"
#include "protocol/health_report.h"
#include "protocol/ops/settings/plan_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NO_LIMIT           INT64_MAX
#define LIMIT_LIST_BYTES   3000
#define LIMIT_TOPICS_SHOWN 10

/* ---- what a topic keeps on one broker ---- */

static bool is_true_value(struct setting_value value)
{
    return str_is_word(properties_trim(value.text), "true");
}

struct keeping {
    struct setting_value value[RULE_COUNT];
    int64_t limit[RULE_COUNT]; /* of the rules that are numbers */
    bool deletes, compacts, is_tiered;
    bool counts_from_arrival; /* the built-in retention also keeps records with old timestamps */
    bool is_spared;           /* by the disk limit */
};

static struct keeping keeping_of(const struct survey *survey, const struct surveyed_broker *broker,
                                 const struct surveyed_topic *topic, bool is_after)
{
    struct keeping it;

    for (int i = 0; i < RULE_COUNT; i++) {
        it.value[i] = survey_setting(survey, broker, topic, keep_rule_names[i], is_after);
        if (!str_parse_i64(properties_trim(it.value[i].text), &it.limit[i]) || it.limit[i] < (i == RULE_TTL))
            it.limit[i] = NO_LIMIT;
    }
    it.counts_from_arrival = it.value[RULE_AGE].source == FROM_DEFAULT;
    it.deletes = str_list_has(it.value[RULE_POLICY].text, STR_LITERAL("delete"));
    it.compacts = str_list_has(it.value[RULE_POLICY].text, STR_LITERAL("compact"));
    it.is_tiered = is_true_value(it.value[RULE_TIERING]) && !it.compacts;
    it.is_spared = it.is_tiered || it.compacts || !it.deletes || is_true_value(it.value[RULE_DEAD_LETTERS]) ||
                   disk_limit_spares(it.limit[RULE_AGE], it.limit[RULE_SIZE]) || topic->layout->is_internal ||
                   (topic->is_promoted && !is_after);
    return it;
}

/* ---- the disks, and what a new limit deletes ---- */

static int compare_surveyed_name(const void *name, const void *topic)
{
    return str_compare(*(const struct str *)name, ((const struct surveyed_topic *)topic)->layout->name);
}

static void note_replica_sizes(struct survey *survey, const struct describe_log_dirs_response_topic *listed)
{
    struct surveyed_topic *topic =
        bsearch(&listed->name, survey->topics, survey->topic_count, sizeof *topic, compare_surveyed_name);

    for (int32_t i = 0; i < listed->partitions_count; i++) {
        int32_t index = listed->partitions[i].partition_index;
        int64_t bytes = listed->partitions[i].partition_size;

        if (topic == NULL)
            survey->lacks_topics |=
                bytes > 0 && survey->plan->change_count > 0 && !str_starts_with(listed->name, "__");
        else if (index >= 0 && index < topic->layout->partitions_count && bytes < INT64_MAX)
            topic->bytes[index] = max_i64(topic->bytes[index], bytes + 1);
    }
}

static int compare_dir_topics(const void *a, const void *b)
{
    const struct describe_log_dirs_response_topic *left = a, *right = b;

    return str_compare(left->name, right->name);
}

/* The directory's topics are sorted. */
static void note_dir_sizes(struct survey *survey, const struct describe_log_dirs_response_result *dir)
{
    if (survey->level != FROM_TOPIC) {
        for (int32_t i = 0; i < dir->topics_count; i++)
            note_replica_sizes(survey, &dir->topics[i]);
    } else if (dir->topics_count > 0) {
        const struct describe_log_dirs_response_topic wanted = {.name = survey->plan->name};
        const struct describe_log_dirs_response_topic *found =
            bsearch(&wanted, dir->topics, (size_t)dir->topics_count, sizeof wanted, compare_dir_topics);

        if (found != NULL)
            note_replica_sizes(survey, found);
    }
}

/* Appends a line for each topic that loses records at once, or with `is_later` once the limit can be met. */
static void list_limit_deletions(struct survey *survey, const struct describe_log_dirs_response_result *dir,
                                 bool is_later, struct buf *to)
{
    char size[UNITS_TEXT_BYTES];
    int count = 0;

    buf_reset(to);
    for (int32_t i = 0; i < dir->planned_deletions_count; i++) {
        const struct describe_log_dirs_response_deletion *it = &dir->planned_deletions[i];
        int64_t bytes = is_later ? it->later_bytes : it->size_bytes;

        if (bytes == 0)
            continue;
        survey->digest ^= plan_digest_add((uint32_t)is_later, it->topic, bytes); /* in any order */
        if (count++ < LIMIT_TOPICS_SHOWN)
            buf_printf(to, "\n  %s of %.*s%s", units_format_size(bytes, size), STR_FORMAT(it->topic),
                       it->is_tiered           ? ", whose records stay in the bucket"
                       : it->loses_remote_part ? ", and its older records that are only in the bucket"
                                               : "");
    }
    if (count > LIMIT_TOPICS_SHOWN)
        buf_printf(to, "\n  and records of %d more topics", count - LIMIT_TOPICS_SHOWN);
}

static void warn_of_dir_limit(struct survey *survey, const struct surveyed_broker *broker,
                              const struct describe_log_dirs_response_result *dir)
{
    bool deletes = false, needs_plan;
    char size[UNITS_TEXT_BYTES];
    struct buf list;

    for (int32_t i = 0; i < dir->planned_deletions_count; i++)
        deletes |= dir->planned_deletions[i].size_bytes > 0;
    needs_plan = disk_limit_needs_plan(dir->limit_bytes, dir->planned_limit_bytes, deletes);
    survey->plan->needs_consent |= needs_plan || (broker->resumes && deletes);
    if (dir->total_bytes > 0 && dir->planned_limit_bytes >= dir->total_bytes)
        survey_warn(survey, dir->log_dir, 0,
                    "on broker %" PRId32
                    ", the disk of %.*s has only %s, so it fills before it reaches the limit",
                    broker->id, STR_FORMAT(dir->log_dir), units_format_size(dir->total_bytes, size));
    if (!needs_plan && !broker->resumes)
        return;
    buf_init(&list, LIMIT_LIST_BYTES);
    list_limit_deletions(survey, dir, false, &list);
    survey_warn(survey, dir->log_dir, 0, "on broker %" PRId32 ", a limit of %s for %.*s deletes %s%.*s",
                broker->id, units_format_size(dir->planned_limit_bytes, size), STR_FORMAT(dir->log_dir),
                deletes ? "at once:" : "nothing now", STR_FORMAT(buf_view(&list)))
        ->is_limit_plan = true;
    if (dir->planned_obstacle.length > 0)
        survey_warn(survey, dir->log_dir, 0, "%.*s", STR_FORMAT(dir->planned_obstacle));
    list_limit_deletions(survey, dir, true, &list);
    if (list.length > 0)
        survey_warn(survey, dir->log_dir, 0,
                    "as soon as the limit can be met, which may be within seconds, it deletes up to:%.*s",
                    STR_FORMAT(buf_view(&list)));
    buf_free(&list);
}

static bool changes_disk_limit(const struct survey *survey)
{
    return survey->level != FROM_TOPIC && survey_change_of(survey->plan, STR_LITERAL(DISK_LIMIT_KEY)) != NULL;
}

/* Returns NULL if the broker does not tell. */
static const struct describe_log_dirs_response *
describe_broker_dirs(struct request_sender *sender, struct arena *arena, int32_t broker,
                     struct describe_log_dirs_request *request)
{
    struct describe_log_dirs_response *response = arena_alloc_zero(arena, sizeof *response);

    if (response == NULL ||
        sender->send(sender, &(struct outgoing_request){broker, API_DESCRIBE_LOG_DIRS, 4, request, response,
                                                        arena, 1}) != KAFKA_NONE)
        return NULL;
    for (int32_t i = 0; i < response->results_count; i++)
        if (response->results[i].topics_count > 1)
            qsort(response->results[i].topics, (size_t)response->results[i].topics_count,
                  sizeof *response->results[i].topics, compare_dir_topics);
    return response->results_count > 0 ? response : NULL;
}

struct broker_disks {
    int32_t id;
    const struct describe_log_dirs_response *dirs;
    struct broker_disks *next;
};

static const struct describe_log_dirs_response *describe_shared_dirs(const struct settings_plan *plan,
                                                                     int32_t broker)
{
    struct shared_disks *disks = plan->disks;
    struct broker_disks *it = disks->first;

    while (it != NULL && it->id != broker)
        it = it->next;
    if (it == NULL && (it = arena_alloc(disks->arena, sizeof *it)) != NULL) {
        struct describe_log_dirs_request request = {.topics_count = -1};

        *it = (struct broker_disks){
            broker, describe_broker_dirs(plan->client.sender, disks->arena, broker, &request), disks->first};
        disks->first = it;
    }
    return it == NULL ? NULL : it->dirs;
}

static void describe_surveyed_dirs(struct survey *survey, struct surveyed_broker *broker, struct str limit)
{
    const struct records_client *client = &survey->plan->client;
    int32_t count = survey->level == FROM_TOPIC ? survey->topics->layout->partitions_count : 0;
    struct describe_log_dirs_request_describable_log_dir_topic topic = {
        .topic = survey->plan->name,
        .partitions = arena_array(client->arena, (size_t)count, sizeof(int32_t)),
        .partitions_count = count};
    struct describe_log_dirs_request request = {
        .topics = &topic, .topics_count = survey->level == FROM_TOPIC ? 1 : -1, .planned_limit = limit};

    for (int32_t i = 0; topic.partitions != NULL && i < count; i++)
        topic.partitions[i] = i;
    if (survey->plan->disks != NULL)
        broker->dirs = describe_shared_dirs(survey->plan, broker->id);
    else if (topic.partitions != NULL)
        broker->dirs = describe_broker_dirs(client->sender, client->arena, broker->id, &request);
}

/* A broker visits all its partitions to describe its disks. */
static bool needs_surveyed_dirs(const struct survey *survey, const struct surveyed_broker *broker)
{
    struct keeping after;

    if (survey->level != FROM_TOPIC)
        return true;
    after = keeping_of(survey, broker, survey->topics, true);
    return after.limit[RULE_SIZE] != NO_LIMIT ||
           (keeping_of(survey, broker, survey->topics, false).is_spared && !after.is_spared);
}

void survey_disks(struct survey *survey, struct surveyed_broker *broker)
{
    struct str value = survey_option(survey, broker, STR_LITERAL(DISK_LIMIT_KEY), true).text;
    struct disk_limit limit;
    bool is_planned, is_known;

    broker->resumes = is_true_value(survey_option(survey, broker, STR_LITERAL(CLEANUP_PAUSED_KEY), false)) &&
                      !is_true_value(survey_option(survey, broker, STR_LITERAL(CLEANUP_PAUSED_KEY), true));
    survey->plan->resumes_cleanup |= broker->resumes;
    is_planned = (changes_disk_limit(survey) || broker->resumes) && disk_limit_parse(value, &limit) &&
                 disk_limit_is_set(limit);
    if (needs_surveyed_dirs(survey, broker))
        describe_surveyed_dirs(survey, broker, is_planned ? value : str_null());
    is_known = broker->dirs != NULL;
    for (int32_t i = 0; broker->dirs != NULL && i < broker->dirs->results_count; i++) {
        const struct describe_log_dirs_response_result *dir = &broker->dirs->results[i];

        note_dir_sizes(survey, dir);
        is_known &= dir->planned_limit_bytes > 0;
        if (dir->planned_limit_bytes > 0)
            warn_of_dir_limit(survey, broker, dir);
    }
    if (is_known || !(is_planned || (changes_disk_limit(survey) && broker->settings == NULL)))
        return;
    survey->plan->needs_consent = true;
    survey_warn(survey, str_null(), broker->id,
                "broker %" PRId32
                " does not say what the limit deletes; it must respond and have working disks, "
                "and you need DESCRIBE on the cluster",
                broker->id);
}

/* ---- what a topic loses ---- */

/* The other causes of a loss follow the rules. */
enum { CAUSE_RESUMING = RULE_COUNT, CAUSE_LIMIT };

/* What one cause takes from one topic, on the broker where it takes the most. */
struct topic_loss {
    int64_t time_ms; /* the older records go; -1: none */
    int64_t bytes;   /* that each partition keeps */
    bool takes_any;  /* any record may go; only the records themselves show which */
    bool is_bound, is_unknown;
    const struct surveyed_broker *broker; /* NULL: the topic loses nothing */
    int64_t count, total;                 /* of the lost records, and of all */
};

static void lose_by_age(struct topic_loss *loss, int64_t age_ms)
{
    if (age_ms != NO_LIMIT)
        loss->time_ms = max_i64(loss->time_ms, max_i64(clock_wall_ms(&real_clock) - age_ms, 0));
}

static void lose_by_retention(struct topic_loss *loss, const struct keeping *after, int cause)
{
    if (after->deletes && cause != RULE_SIZE)
        lose_by_age(loss, after->limit[RULE_AGE]);
    if (after->deletes && cause != RULE_AGE)
        loss->bytes = min_i64(loss->bytes, after->limit[RULE_SIZE]);
    loss->takes_any |=
        after->is_tiered && loss->bytes != NO_LIMIT; /* no offset shows the size of such a log */
    loss->is_bound |= cause == CAUSE_RESUMING && after->counts_from_arrival;
}

/* The records that are older than the others that the limit may take go first. Returns false if the broker is
 * known to have no limit. */
static bool lose_by_disk_limit(struct topic_loss *loss, const struct surveyed_broker *broker)
{
    bool has_limit = broker->dirs == NULL;

    for (int32_t i = 0; broker->dirs != NULL && i < broker->dirs->results_count; i++) {
        has_limit |= broker->dirs->results[i].limit_bytes > 0;
        if (broker->dirs->results[i].limit_bytes > 0 && broker->dirs->results[i].history_from_ms > 0)
            loss->time_ms = max_i64(loss->time_ms, broker->dirs->results[i].history_from_ms);
    }
    loss->takes_any |= has_limit;
    return has_limit;
}

static void find_topic_loss(const struct survey *survey, const struct surveyed_broker *broker,
                            const struct surveyed_topic *topic, int cause, struct topic_loss *loss)
{
    struct keeping before = keeping_of(survey, broker, topic, false),
                   after = keeping_of(survey, broker, topic, true);
    struct topic_loss old = *loss;
    bool is_lower = cause < RULE_COUNT && after.limit[cause] < before.limit[cause];

    is_lower |= cause == RULE_AGE && before.counts_from_arrival && !after.counts_from_arrival;
    if ((is_lower && cause <= RULE_SIZE) || (cause == RULE_POLICY && !before.deletes) ||
        (cause == CAUSE_RESUMING && broker->resumes))
        lose_by_retention(loss, &after, cause);
    if (is_lower && (cause == RULE_TTL || (cause > RULE_SIZE && after.compacts)))
        lose_by_age(loss, after.limit[cause]);
    loss->takes_any |= (cause == RULE_POLICY && after.compacts && !before.compacts) ||
                       (cause == RULE_TIERING && before.is_tiered && !is_true_value(after.value[cause]));
    loss->is_bound |= cause == RULE_TOMBSTONES || cause == RULE_LAG;
    loss->is_unknown |=
        cause < RULE_COUNT && str_is_null(after.value[cause].text) && !str_is_null(before.value[cause].text);
    if ((cause == CAUSE_LIMIT && before.is_spared && !after.is_spared && lose_by_disk_limit(loss, broker) &&
         (old.broker == NULL || old.broker->dirs == NULL)) ||
        (cause != CAUSE_LIMIT &&
         (loss->time_ms > old.time_ms || loss->bytes < old.bytes || loss->takes_any > old.takes_any)))
        loss->broker = broker;
}

/* ---- counting ---- */

/* A limit on the size takes all records to be of equal size. */
static int64_t count_lost_in(const struct topic_loss *loss, const struct record_range *range, int64_t bytes)
{
    int64_t all = range_count(range, range->end),
            count = loss->time_ms < 0 ? 0 : range_count(range, range->cut);

    if (all <= 0 || loss->takes_any || loss->bytes == NO_LIMIT)
        return all < 0 ? all : count;
    if (bytes < 0)
        return RECORDS_UNKNOWN;
    return bytes <= loss->bytes
               ? count
               : max_i64(count, all - (int64_t)((double)all * (double)loss->bytes / (double)bytes));
}

/* Returns one loss for each topic, or NULL if out of memory. */
static struct topic_loss *count_losses(const struct survey *survey, int cause)
{
    struct arena *arena = survey->plan->client.arena;
    struct topic_loss *losses = arena_array(arena, survey->topic_count, sizeof *losses);
    struct record_range *ranges, *range;
    size_t count = 0;

    for (size_t i = 0; losses != NULL && i < survey->topic_count; i++) {
        const struct surveyed_topic *topic = &survey->topics[i];
        bool is_hidden = topic->layout->error_code != KAFKA_NONE;

        losses[i] =
            (struct topic_loss){.time_ms = -1, .bytes = NO_LIMIT, .is_unknown = topic->settings == NULL};
        for (size_t k = 0; topic->settings != NULL && k < survey->broker_count; k++)
            if (!survey->brokers[k].is_stopped &&
                (is_hidden || topic_has_replica_on(topic->layout, survey->brokers[k].id)))
                find_topic_loss(survey, &survey->brokers[k], topic, cause, &losses[i]);
        if (is_hidden && losses[i].broker != NULL)
            losses[i].count = losses[i].total = RECORDS_UNKNOWN;
        count += losses[i].broker != NULL ? (size_t)topic->layout->partitions_count : 0;
    }
    range = ranges = arena_array(arena, count, sizeof *ranges);
    if (losses == NULL || ranges == NULL)
        return NULL;
    for (size_t i = 0; i < survey->topic_count; i++)
        for (int32_t k = 0; losses[i].broker != NULL && k < survey->topics[i].layout->partitions_count; k++)
            *range++ = range_of_partition(survey->topics[i].layout, k, losses[i].time_ms);
    ranges_list(&survey->plan->client, ranges, count);
    for (size_t i = 0; i < survey->topic_count; i++) {
        for (int32_t k = 0; losses[i].broker != NULL && k < survey->topics[i].layout->partitions_count;
             k++, ranges++) {
            losses[i].total = records_sum(losses[i].total, range_count(ranges, ranges->end));
            losses[i].count = records_sum(losses[i].count,
                                          count_lost_in(&losses[i], ranges, survey->topics[i].bytes[k] - 1));
        }
    }
    return losses;
}

/* ---- the warnings ---- */

static void warn_of_lost_protection(struct survey *survey, struct str topic, const struct topic_loss *loss,
                                    const char *amount)
{
    const char *first =
        loss->count <= 0
            ? ""
            : arena_printf(survey->plan->client.arena,
                           "; about %" PRId64 " are older than the other topics reach back, and go first",
                           loss->count);

    survey->plan->needs_consent = true;
    if (loss->broker->dirs == NULL)
        survey_warn(survey, topic, loss->total,
                    "if broker %" PRId32
                    " has a disk limit, that may then delete %s of %.*s; the broker does not "
                    "respond, or you lack DESCRIBE on the cluster",
                    loss->broker->id, amount, STR_FORMAT(topic));
    else
        survey_warn(survey, topic, loss->total,
                    "the disk limit then no longer spares %.*s, and may delete %s, also at once%s",
                    STR_FORMAT(topic), amount, first != NULL ? first : "");
}

/* `change` is NULL for CAUSE_LIMIT. */
static void warn_of_topic_loss(struct survey *survey, const struct surveyed_topic *topic, int cause,
                               const setting_change *change, const struct topic_loss *loss)
{
    struct keeping after = keeping_of(survey, loss->broker, topic, true);
    int64_t count = loss->takes_any ? loss->total : loss->count;
    bool is_bound = loss->is_bound || loss->takes_any;
    bool reaches_store = cause != RULE_TTL && keeping_of(survey, loss->broker, topic, false).is_tiered;
    struct str name = topic->layout->name;
    char amount[64] = "an unknown number of records";
    struct setting_value old;
    struct plan_warning *warning;

    if (count > 0)
        snprintf(amount, sizeof amount, "%s %" PRId64 " record%s", is_bound ? "up to" : "about", count,
                 count == 1 ? "" : "s");
    if (cause == CAUSE_LIMIT) {
        warn_of_lost_protection(survey, name, loss, amount);
        return;
    }
    if (cause == CAUSE_RESUMING)
        warning = survey_warn(
            survey, name, count,
            "resuming the cleanup deletes %s of %.*s, which has retention.ms=%.*s and retention.bytes=%.*s",
            amount, STR_FORMAT(name), STR_FORMAT(after.value[RULE_AGE].text),
            STR_FORMAT(after.value[RULE_SIZE].text));
    else
        warning = survey_warn(survey, name, count, "%.*s=%.*s %s %s of %.*s%s%s", STR_FORMAT(change->name),
                              STR_FORMAT(after.value[cause].text),
                              cause == RULE_TTL ? "makes consumers skip" : "lets the next cleanup delete",
                              amount, STR_FORMAT(name), reaches_store ? ", also from the object store" : "",
                              cause == RULE_POLICY && loss->takes_any && after.compacts
                                  ? ": it keeps the last record of each key, and none without a key"
                              : count > 1 && count == loss->total && !is_bound ? ": that is all of them"
                                                                               : "");
    old = survey->level == FROM_TOPIC
              ? survey_setting(survey, loss->broker, topic, keep_rule_names[cause], false)
              : survey_option(survey, survey->level == FROM_BROKER ? &survey->named : loss->broker,
                              change->name, false);
    warning->cause = change;
    warning->undo_value = old.source == survey->level ? old.text : str_null();
}

static void warn_of_cause(struct survey *survey, int cause, const setting_change *change)
{
    const struct topic_loss *losses = count_losses(survey, cause);
    bool is_unknown = losses == NULL || survey->lacks_topics;

    for (size_t i = 0; losses != NULL && i < survey->topic_count; i++) {
        is_unknown |= losses[i].is_unknown;
        if ((losses[i].takes_any ? losses[i].total : losses[i].count) != 0)
            warn_of_topic_loss(survey, &survey->topics[i], cause, change, &losses[i]);
    }
    for (size_t i = 0; survey->level != FROM_TOPIC && i < survey->broker_count; i++)
        is_unknown |= !survey->brokers[i].is_stopped &&
                      (survey->brokers[i].settings == NULL || survey->brokers[i].dirs == NULL);
    if (is_unknown && change != NULL)
        survey_warn(survey, change->name, 0, "changing %.*s may delete records that could not be counted",
                    STR_FORMAT(change->name));
}

void survey_losses(struct survey *survey)
{
    const struct settings_plan *plan = survey->plan;
    const setting_change *change;

    for (int rule = 0; rule < RULE_COUNT; rule++) {
        const struct keep_rule_name *name = &keep_rule_names[rule];

        change = survey_change_of(plan, str_of(survey->level == FROM_TOPIC ? name->setting : name->option));
        if (change != NULL)
            warn_of_cause(survey, rule, change);
    }
    if (plan->resumes_cleanup)
        warn_of_cause(survey, CAUSE_RESUMING, survey_change_of(plan, STR_LITERAL(CLEANUP_PAUSED_KEY)));
    warn_of_cause(survey, CAUSE_LIMIT, NULL);
    for (size_t i = 0; i < survey->broker_count; i++) {
        if (!survey->brokers[i].is_stopped)
            continue;
        survey->plan->needs_consent |= changes_disk_limit(survey);
        survey_warn(survey, str_null(), 0,
                    "broker %" PRId32 " is not running, so the plan lacks what it deletes after its start",
                    survey->brokers[i].id);
    }
}
