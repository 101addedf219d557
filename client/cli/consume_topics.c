/* penstock consume: reports missing and deleted topics, for which the client library waits silently. */
#include "client/cli/consume.h"
#include "common/str.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include <string.h>

#define SILENCE_US 5000000 /* time without a record before the topics are checked again */
#define GONE_US    500000  /* the same after the topic was deleted */
#define RECHECK_MS 1000

/* Returns whether an existing topic has the name or matches the pattern. Returns true for an invalid
 * pattern, which the subscription reports. */
static bool is_there(const struct pst_topics *found, const char *name)
{
    char reason[REGEX_ERROR_BYTES];
    struct regex *pattern = NULL;
    bool there = false;

    if (name[0] == '^' && regex_new(str_of(name), &pattern, reason) != PST_OK)
        return true;
    for (size_t i = 0; i < found->count && !there; i++) {
        const struct pst_topic_info *topic = &found->topics[i];

        there = pattern == NULL
                    ? topic->code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && strcmp(topic->name, name) == 0
                    : !topic->internal && regex_match(pattern, str_of(topic->name)) == PST_OK;
    }
    regex_free(pattern);
    return there;
}

bool consume_check_topics(struct consume *consume)
{
    bool by_pattern = consume->names[0][0] == '^';
    const struct pst_topics *found;
    size_t missing = 0;

    if (pst_describe_topics(consume->cli.client, by_pattern ? NULL : consume->names,
                            by_pattern ? 0 : consume->name_count, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return true; /* the subscription will get the same error and retry */
    for (size_t i = 0; i < consume->name_count; i++) {
        if (is_there(found, consume->names[i]))
            continue;
        if (missing == 0 && !by_pattern && cli_auto_creates_topics(&consume->cli))
            break; /* subscribing auto-creates the topics */
        missing++;
        if (!consume->cli.quiet || consume->exit_at_end)
            cli_error(&consume->cli, by_pattern ? "no topic matches %s%s" : "there is no topic %s%s",
                      consume->names[i], consume->exit_at_end ? "" : " yet; waiting for one");
    }
    pst_result_free(found);
    consume->missing_reported = missing > 0;
    return missing < consume->name_count || !consume->exit_at_end;
}

/* Reads a recreated topic from its beginning. */
static void read_new_topic(struct consume *consume)
{
    for (size_t i = 0; i < consume->part_count; i++) {
        consume->parts[i].next = -1;
        pst_consumer_seek(consume->consumer, consume->parts[i].topic, consume->parts[i].partition,
                          PST_OFFSET_BEGINNING, NULL);
    }
    consume->topic_gone = false;
}

bool consume_watch_topics(struct consume *consume, bool silent)
{
    int64_t now_us = cli_now_us();
    const struct pst_topics *found;
    size_t missing = 0;

    if (!silent || consume->silent_us == 0)
        consume->silent_us = now_us;
    if (now_us - consume->silent_us < (consume->topic_gone ? GONE_US : SILENCE_US) ||
        consume->names[0][0] == '^')
        return true;
    consume->silent_us = now_us;
    if (pst_describe_topics(consume->cli.client, consume->names, consume->name_count, RECHECK_MS, &found,
                            NULL) != 0)
        return true;
    for (size_t i = 0; i < consume->name_count; i++) {
        if (is_there(found, consume->names[i]))
            continue;
        missing++;
        if (!consume->missing_reported && (!consume->cli.quiet || consume->exit_at_end))
            cli_error(&consume->cli, "the topic %s was deleted%s", consume->names[i],
                      consume->exit_at_end ? "" : "; waiting for a new one");
    }
    pst_result_free(found);
    consume->missing_reported = missing > 0;
    if (missing == 0 && consume->topic_gone)
        read_new_topic(consume);
    return missing < consume->name_count || !consume->exit_at_end;
}
