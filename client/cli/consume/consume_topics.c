/* penstock consume: finds the topics and partitions that the command line names, also those that appear
 * later. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/print.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define TOPIC_CHECK_MS     5000
#define PATTERN_CHECK_MS   30000 /* a pattern needs the metadata of all topics */
#define RECHECK_TIMEOUT_MS 2000
#define TOPIC_BYTES_MAX    256

struct consumed_partition *consume_part(struct consume *consume, const char *topic, int32_t partition)
{
    size_t length = strnlen(topic, TOPIC_BYTES_MAX);
    char bytes[sizeof partition + TOPIC_BYTES_MAX];
    struct consumed_partition *part;
    struct str key;

    memcpy(bytes, &partition, sizeof partition);
    memcpy(bytes + sizeof partition, topic, length);
    key = str_of_bytes(bytes, sizeof partition + length);
    part = hashmap_get(consume->parts, key);
    if (part != NULL)
        return part;
    part = calloc(1, sizeof *part + length + 1);
    if (part == NULL || hashmap_put(consume->parts, key, part) != PST_OK) {
        cli_error(&consume->cli, "out of memory");
        free(part);
        return NULL;
    }
    part->partition = partition;
    part->stop = INT64_MAX;
    part->first = part->next = part->earlier_next = -1;
    memcpy(part->topic, topic, length);
    return part;
}

void consume_set_part(struct consume *consume, struct consumed_partition *part, bool assigned, bool ended)
{
    consume->assigned_count = consume->assigned_count + assigned - part->assigned;
    consume->ended_count = consume->ended_count + ended - part->ended;
    part->assigned = assigned;
    part->ended = ended;
}

struct consumed_partition *consume_next_part(const struct consume *consume, size_t *cursor)
{
    struct str key;
    void *part;

    return consume->parts != NULL && hashmap_next(consume->parts, cursor, &key, &part) ? part : NULL;
}

static bool names_this_topic(const struct consumed_name *name, const char *topic, bool internal)
{
    if (name->pattern == NULL)
        return str_equal_text(str_of(topic), name->text);
    return topic != NULL && !internal && regex_match(name->pattern, str_of(topic)) == PST_OK;
}

bool consume_wants_topic(const struct consume *consume, const char *topic, bool internal)
{
    for (size_t i = 0; i < consume->name_count; i++)
        if (names_this_topic(&consume->names[i], topic, internal))
            return true;
    return false;
}

static bool joins_a_group(const struct consume *consume)
{
    return consume->group != NULL || consume->share != NULL;
}

/* ---- the names ---- */

/* In kcat and grep, a pattern may match only the start of a name. */
static void warn_of_partial_match(const struct consume *consume, const char *pattern,
                                  const struct pst_topics *found)
{
    char reason[REGEX_ERROR_BYTES];
    struct regex *search;

    if (consume->cli.syntax->is_kafka_tool || regex_new_search(str_of(pattern), &search, reason) != PST_OK)
        return;
    for (size_t i = 0; i < found->count; i++) {
        const char *topic = found->topics[i].name;

        if (topic == NULL || found->topics[i].internal || consume_wants_topic(consume, topic, false) ||
            regex_search(search, str_of(topic), NULL) != PST_OK)
            continue;
        cli_error(&consume->cli,
                  "%s does not match %s, because a pattern must match the whole name; end it with .* or $",
                  pattern, topic);
        break;
    }
    regex_free(search);
}

/* Returns the first topic that has the name or matches it, or NULL without a message. */
static const struct pst_topic_info *find_named_topic(const struct pst_topics *found,
                                                     const struct consumed_name *name)
{
    for (size_t i = 0; i < found->count; i++)
        if (found->topics[i].code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
            names_this_topic(name, found->topics[i].name, found->topics[i].internal))
            return &found->topics[i];
    return NULL;
}

static bool check_chosen_topic(const struct consume *consume, const char *name,
                               const struct pst_topic_info *topic)
{
    if (topic == NULL || topic->code != 0) {
        cli_report_code(&consume->cli, topic == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : topic->code, NULL,
                        "%s", name);
        return false;
    }
    for (size_t i = 0; i < consume->range_count; i++) {
        if (consume->ranges[i].last >= (int64_t)topic->partition_count) {
            cli_error(&consume->cli, "%s has %zu partition%s, numbered from 0", name, topic->partition_count,
                      cli_plural(topic->partition_count));
            return false;
        }
    }
    return true;
}

/* Returns false if the subscription is going to create the topic. */
static bool report_missing_name(const struct consume *consume, const struct consumed_name *name,
                                bool is_first)
{
    const struct cli *cli = &consume->cli;
    const char *waiting = consume->exit_at_end ? ""
                          : is_first           ? " yet; waiting for one"
                                               : "; waiting for a new one";

    if (is_first && !consume->has_pattern && cli_auto_creates_topics(cli)) {
        cli_error(cli,
                  "the topic %s does not exist; subscribing creates it, unless you give -X "
                  "allow.auto.create.topics=false",
                  name->text);
        return false;
    }
    if (cli->quiet && !consume->exit_at_end)
        return true;
    if (name->pattern != NULL)
        cli_error(cli, "no topic matches %s%s", name->text, waiting);
    else
        cli_error(cli, is_first ? "there is no topic %s%s" : "the topic %s was deleted%s", name->text,
                  waiting);
    return true;
}

static bool check_consumed_names(struct consume *consume, const struct pst_topics *found, bool is_first)
{
    size_t missing = 0;

    for (size_t i = 0; i < consume->name_count; i++) {
        struct consumed_name *name = &consume->names[i];
        const struct pst_topic_info *topic = find_named_topic(found, name);
        bool is_refused = topic != NULL && topic->code != 0 && !pst_err_is_retriable(topic->code);

        if (is_first && name->pattern != NULL)
            warn_of_partial_match(consume, name->text, found);
        else if (is_first && (!joins_a_group(consume) || (is_refused && consume->exit_at_end)) &&
                 !check_chosen_topic(consume, name->text, topic))
            return false;
        name->is_missing =
            topic == NULL && (name->is_missing || report_missing_name(consume, name, is_first));
        missing += name->is_missing;
    }
    return missing < consume->name_count || !consume->exit_at_end;
}

/* ---- the partitions ---- */

struct unread_partitions {
    struct pst_assignment *items;
    size_t count, capacity;
};

static bool is_chosen_partition(const struct consume *consume, int32_t partition)
{
    for (size_t i = 0; i < consume->range_count; i++)
        if (consume->ranges[i].first <= partition && partition <= consume->ranges[i].last)
            return true;
    return consume->range_count == 0;
}

static bool list_unread_partitions(struct consume *consume, const struct pst_topic_info *topic,
                                   struct unread_partitions *list)
{
    for (int32_t partition = 0; partition < (int32_t)topic->partition_count; partition++) {
        const struct consumed_partition *part = consume_part(consume, topic->name, partition);

        if (part == NULL)
            return false;
        if (part->assigned || !is_chosen_partition(consume, partition))
            continue;
        if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1)) {
            cli_error(&consume->cli, "out of memory");
            return false;
        }
        list->items[list->count++] = (struct pst_assignment){part->topic, partition, PST_OFFSET_BEGINNING};
    }
    return true;
}

static bool note_existing_partitions(struct consume *consume, const struct pst_topic_info *topic)
{
    consume->knows_topics &= topic->code == 0 || topic->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    for (int32_t partition = 0; partition < (int32_t)topic->partition_count; partition++) {
        struct consumed_partition *part = consume_part(consume, topic->name, partition);

        if (part == NULL)
            return false;
        part->existed = true;
    }
    return true;
}

static bool take_found_partitions(struct consume *consume, const struct pst_topics *found, bool is_first)
{
    /* With an end in time, only the records that exist at the start are read. */
    bool assigns = !joins_a_group(consume) && (is_first || consume->until != UNTIL_TIME);
    struct unread_partitions list = {0};
    bool ok = true;

    consume->partition_total = 0;
    consume->knows_topics |= is_first;
    for (size_t i = 0; ok && i < found->count; i++) {
        const struct pst_topic_info *topic = &found->topics[i];

        if (!consume_wants_topic(consume, topic->name, topic->internal))
            continue;
        consume->partition_total += topic->partition_count;
        if (assigns)
            ok = list_unread_partitions(consume, topic, &list);
        else if (is_first && consume->group != NULL)
            ok = note_existing_partitions(consume, topic);
    }
    if (ok && assigns && is_first && list.count == 0 && consume->partition_total > 0) {
        cli_error(&consume->cli, "no matching topic has the partitions that -p names");
        ok = false;
    }
    ok = ok && (list.count == 0 || consume_assign(consume, list.items, list.count, !is_first));
    free(list.items);
    return ok;
}

bool consume_check_topics(struct consume *consume)
{
    int64_t interval_ms = consume->has_pattern ? PATTERN_CHECK_MS : TOPIC_CHECK_MS;
    bool is_first = consume->topic_check_us == 0, ok = !is_first || joins_a_group(consume);
    const struct pst_topics *found;
    struct pst_error error;
    pst_err_t code = pst_describe_topics(consume->cli.client, consume->texts,
                                         consume->has_pattern ? 0 : consume->name_count,
                                         is_first ? CLI_TIMEOUT_MS : RECHECK_TIMEOUT_MS, &found, &error);

    consume_note_response(consume, code, &error);
    if (code == 0) {
        ok =
            check_consumed_names(consume, found, is_first) && take_found_partitions(consume, found, is_first);
        pst_result_free(found);
    } else if (!ok || code == PST_ERR_INVALID_ARGUMENT) {
        ok = false;
        cli_report_error(&consume->cli, consume->texts[0], &error);
    }
    if (cli_has_setting(&consume->cli, "metadata.max.age.ms"))
        interval_ms = cli_setting_number(&consume->cli, "metadata.max.age.ms");
    consume->topic_check_us =
        cli_now_us() + (interval_ms > CONSUME_POLL_MS ? interval_ms : CONSUME_POLL_MS) * 1000;
    return ok;
}
