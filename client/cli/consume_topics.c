/* penstock consume: topics that are not there, or no longer.  The client waits for them silently. */
#include "client/cli/consume.h"
#include "common/str.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include <string.h>

#define SILENCE_US    5000000 /* without a record, before the topics are looked for again */
#define GONE_US       500000  /* the same for a topic that is known to be gone */
#define LOOK_AGAIN_MS 1000

/* Whether a topic that is there has the name, or matches the pattern.  A pattern that cannot be read is the
 * subscription's business. */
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

bool consume_look_for_topics(struct consume *consume)
{
    bool by_pattern = consume->names[0][0] == '^';
    const struct pst_topics *found;
    size_t missing = 0;

    if (pst_describe_topics(consume->cli.client, by_pattern ? NULL : consume->names,
                            by_pattern ? 0 : consume->name_count, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return true; /* the subscription meets the same trouble and tries on */
    for (size_t i = 0; i < consume->name_count; i++) {
        if (is_there(found, consume->names[i]))
            continue;
        if (missing == 0 && !by_pattern && cli_makes_topics(&consume->cli))
            break; /* to subscribe is to ask for them */
        missing++;
        if (!consume->cli.quiet || consume->exit_at_end)
            cli_complain(&consume->cli, by_pattern ? "no topic matches %s%s" : "there is no topic %s%s",
                         consume->names[i], consume->exit_at_end ? "" : " yet; waiting for one");
    }
    pst_result_free(found);
    consume->missing_told = missing > 0;
    return missing < consume->name_count || !consume->exit_at_end;
}

/* From its beginning: none of it was read yet. */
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
    if (pst_describe_topics(consume->cli.client, consume->names, consume->name_count, LOOK_AGAIN_MS, &found,
                            NULL) != 0)
        return true;
    for (size_t i = 0; i < consume->name_count; i++) {
        if (is_there(found, consume->names[i]))
            continue;
        missing++;
        if (!consume->missing_told && (!consume->cli.quiet || consume->exit_at_end))
            cli_complain(&consume->cli, "the topic %s has gone%s", consume->names[i],
                         consume->exit_at_end ? "" : "; waiting for a new one");
    }
    pst_result_free(found);
    consume->missing_told = missing > 0;
    if (missing == 0 && consume->topic_gone)
        read_new_topic(consume);
    return missing < consume->name_count || !consume->exit_at_end;
}
