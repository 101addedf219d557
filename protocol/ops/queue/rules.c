#include "protocol/ops/queue/rules.h"

#include "common/json/json_writer.h"
#include "common/text/units.h"

#include <inttypes.h>
#include <stdio.h>

#define WEEK_MS      604800000
#define BACKOFFS_MAX 25

const char *const queue_rule_names[QUEUE_RULE_COUNT] = {
    "max_attempts",          "backoff_ms",        "lock_ms",    "ordered",
    "retention_ms",          "dead_retention_ms", "partitions", "replicas",
    "finished_retention_ms", "max_running"};

const char *const queue_rule_group_keys[QUEUE_RULE_COUNT] = {
    [QUEUE_MAX_ATTEMPTS] = "share.delivery.count.limit",
    [QUEUE_BACKOFF_MS] = "penstock.share.retry.backoff.ms",
    [QUEUE_LOCK_MS] = "penstock.share.lock.ms",
    [QUEUE_FINISHED_RETENTION_MS] = "penstock.queue.finished.retention.ms",
    [QUEUE_MAX_RUNNING] = "share.partition.max.record.locks",
};

static const struct {
    int64_t min, max;
    const char *advice;
} rule_ranges[QUEUE_RULE_COUNT] = {
    [QUEUE_MAX_ATTEMPTS] = {1, 25, "max_attempts must be a number from 1 to 25"},
    [QUEUE_BACKOFF_MS] = {0, WEEK_MS, "backoff_ms must be a list of at most 25 times of up to 7 days"},
    [QUEUE_LOCK_MS] = {1000, WEEK_MS, "lock_ms must be a time from 1000 milliseconds to 7 days"},
    [QUEUE_ORDERED] = {0, 0, "ordered must be true or false"},
    [QUEUE_RETENTION_MS] = {QUEUE_RETENTION_MS_MIN, INT64_MAX,
                            "retention_ms must be at least 60000, or -1 for no limit"},
    [QUEUE_DEAD_RETENTION_MS] = {QUEUE_RETENTION_MS_MIN, INT64_MAX,
                                 "dead_retention_ms must be at least 60000, or -1 for no limit"},
    [QUEUE_PARTITIONS] = {1, 10000, "partitions must be a number from 1 to 10000"},
    [QUEUE_REPLICAS] = {1, INT16_MAX, "replicas must be a number from 1 to 32767"},
    [QUEUE_FINISHED_RETENTION_MS] =
        {0, INT64_MAX / 2,
         "finished_retention_ms must be a time, or -1 to keep finished jobs for the retention"},
    [QUEUE_MAX_RUNNING] = {100, 20000, "max_running must be a number from 100 to 20000"},
};

enum queue_rule queue_rule_find(struct str name)
{
    enum queue_rule rule = QUEUE_MAX_ATTEMPTS;

    while (rule < QUEUE_RULE_COUNT && !str_equal_text(name, queue_rule_names[rule]))
        rule++;
    return rule;
}

static bool is_in_rule_range(enum queue_rule rule, int64_t number)
{
    if (number == -1)
        return rule == QUEUE_RETENTION_MS || rule == QUEUE_DEAD_RETENTION_MS ||
               rule == QUEUE_FINISHED_RETENTION_MS;
    return number >= rule_ranges[rule].min && number <= rule_ranges[rule].max;
}

static bool parse_rule_number(enum queue_rule rule, struct str text, int64_t *ret)
{
    return str_parse_i64(text, ret) ||
           (text_ends_with(queue_rule_names[rule], "_ms") && units_parse_duration(text, ret));
}

static bool spell_rule_numbers(enum queue_rule rule, struct str list, char *to)
{
    int left = rule == QUEUE_BACKOFF_MS ? BACKOFFS_MAX : 1;
    size_t length = 0;
    int64_t number;

    for (struct str item; str_next_item(&list, &item);) {
        if (left-- == 0 || !parse_rule_number(rule, item, &number) || !is_in_rule_range(rule, number))
            return false;
        length += (size_t)snprintf(to + length, QUEUE_RULE_BYTES - length, "%s%" PRId64,
                                   length > 0 ? "," : "", number);
    }
    return length > 0;
}

static bool spell_rule_word(struct str value, const char *word, char *to)
{
    snprintf(to, QUEUE_RULE_BYTES, "%s", word);
    return str_is_word(value, word);
}

const char *queue_rule_set(struct queue_rules *rules, enum queue_rule rule, struct str value)
{
    char *to = rules->values[rule];

    if (rule == QUEUE_BACKOFF_MS && value.length == 0)
        value = STR_LITERAL("0");
    if (rule == QUEUE_ORDERED ? spell_rule_word(value, "true", to) || spell_rule_word(value, "false", to)
                              : spell_rule_numbers(rule, value, to))
        return NULL;
    to[0] = '\0';
    return rule_ranges[rule].advice;
}

struct str queue_rule_text(const struct queue_rules *rules, enum queue_rule rule)
{
    return str_items(str_of(rules->values[rule]));
}

int64_t queue_rule_number(const struct queue_rules *rules, enum queue_rule rule)
{
    int64_t number;

    if (rule == QUEUE_ORDERED && rules->values[rule][0] != '\0')
        return strcmp(rules->values[rule], "true") == 0;
    return str_parse_i64(str_of(rules->values[rule]), &number) ? number : -1;
}

static void put_rule_list(const char *name, struct str list, struct buf *to)
{
    int64_t number;

    json_open(to, name, '[');
    for (struct str item; str_next_item(&list, &item);)
        if (str_parse_i64(item, &number))
            json_put_number(to, NULL, number);
    json_close(to, ']');
}

void queue_rules_put(const struct queue_rules *rules, struct buf *to)
{
    json_open(to, "rules", '{');
    for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++) {
        if (rules->values[rule][0] == '\0')
            continue;
        if (rule == QUEUE_BACKOFF_MS)
            put_rule_list(queue_rule_names[rule], queue_rule_text(rules, rule), to);
        else if (rule == QUEUE_ORDERED)
            json_put_bool(to, queue_rule_names[rule], queue_rule_number(rules, rule) == 1);
        else
            json_put_number(to, queue_rule_names[rule], queue_rule_number(rules, rule));
    }
    if (rules->from.length > 0)
        json_put_text(to, "from", rules->from);
    if (rules->where.length > 0)
        json_put_text(to, "where", rules->where);
    json_close(to, '}');
}
