/* penstock consume: chooses the start and stop offsets of a consumer without a group. */
#include "client/admin/admin_offsets.h"
#include "client/cli/consume/consume.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/when.h"
#include "common/str.h"

#include <stdlib.h>
#include <string.h>

static bool read_offset(const char *text, int64_t *ret)
{
    return str_parse_i64(str_of(text), ret) && *ret >= 0;
}

static void set_consume_start(struct consume *consume, const char *start)
{
    consume->start = strcmp(start, "start") == 0 ? "beginning" : start; /* rpk's word */
}

/* Takes START:END, in which either part may be empty. */
static bool take_offset_range(struct consume *consume, const char *value, const char *end)
{
    size_t length = (size_t)(end - 1 - value);

    if (length >= sizeof consume->range_start)
        return false;
    if (length > 0) {
        memcpy(consume->range_start, value, length);
        consume->range_start[length] = '\0';
        set_consume_start(consume, consume->range_start);
    }
    if (end[0] == '\0')
        return length > 0;
    consume->until = strcmp(end, "end") == 0 ? UNTIL_TIME : UNTIL_OFFSET;
    consume->until_value = PST_TIME_LATEST;
    return consume->until == UNTIL_TIME || read_offset(end, &consume->until_value);
}

bool consume_take_offset(void *arg, const char *value)
{
    struct consume *consume = arg;
    const char *colon = strchr(value, '@') == NULL ? strchr(value, ':') : NULL;
    bool has_start = colon != value && !text_starts_with(value, "e@");
    bool has_end = colon != NULL ? colon[1] != '\0' : !has_start;

    if (consume->start != NULL && strcmp(consume->start, value) == 0)
        return true;
    if ((has_start && consume->start != NULL) || (has_end && consume->until != UNTIL_STOPPED)) {
        cli_error(&consume->cli, "-o gives more than one %s; give at most one start and one end",
                  has_start && consume->start != NULL ? "start" : "end");
        return false;
    }
    if (colon == NULL && has_start) {
        set_consume_start(consume, value);
        return true;
    }
    if (colon == NULL)
        consume->until = UNTIL_TIME;
    if (colon == NULL ? when_parse(value + 2, &consume->until_value)
                      : take_offset_range(consume, value, colon + 1))
        return true;
    cli_error(&consume->cli, "-o %s: expected %s", value,
              colon == NULL ? "e@" WHEN_FORMS : "a range such as 5:10, :10 or 5:end");
    return false;
}

static void explain_stop_time(const struct consume *consume)
{
    if (consume->until != UNTIL_TIME || consume->until_value < 0 || consume->cli.quiet)
        return;
    if (consume->from == FROM_TIME && consume->from_value > consume->until_value)
        cli_error(&consume->cli, "the start (s@) is after the end (e@), so no record lies between them");
    else if (!consume->exit_at_end && consume->until_value > clock_wall_ms(&real_clock))
        cli_error(&consume->cli, "the end (e@) is in the future, but only the records that exist now are "
                                 "read; omit it to wait for more");
}

int consume_read_start(struct consume *consume)
{
    const char *start = consume->start != NULL            ? consume->start
                        : consume->until != UNTIL_STOPPED ? "beginning"
                                                          : "end";
    const char *time = start[0] == 's' ? start + 1 : start; /* "s@WHEN" as in kcat, or "@WHEN" */

    consume->from = FROM_OFFSET;
    if (strcmp(start, "beginning") == 0 || strcmp(start, "earliest") == 0)
        consume->from_value = PST_OFFSET_BEGINNING;
    else if (strcmp(start, "end") == 0 || strcmp(start, "latest") == 0)
        consume->from_value = PST_OFFSET_END;
    else if (strcmp(start, "stored") == 0)
        consume->from_value = PST_OFFSET_STORED;
    else if (time[0] == '@' && when_parse(time + 1, &consume->from_value))
        consume->from = FROM_TIME;
    else if (start[0] == '-' && read_offset(start + 1, &consume->from_value))
        consume->from = FROM_BEFORE_END;
    else if (!read_offset(start, &consume->from_value))
        return cli_usage(&consume->cli,
                         "-o %s: expected beginning, end, N, -N, N:M, s@WHEN or e@WHEN; WHEN is " WHEN_FORMS,
                         start);
    if (strcmp(start, "stored") == 0 && pst_config_get(consume->cli.config, "group.id")[0] == '\0')
        return cli_usage(&consume->cli, "-o stored needs -G GROUP or -X group.id=GROUP");
    if (consume->from == FROM_OFFSET && consume->until == UNTIL_OFFSET &&
        consume->from_value > consume->until_value)
        return cli_usage(&consume->cli, "-o: the start is after the end");
    consume->began_at_end = consume->from == FROM_OFFSET && consume->from_value == PST_OFFSET_END;
    explain_stop_time(consume);
    consume->exit_at_end |= consume->until == UNTIL_TIME;
    return CLI_OK;
}

/* Returns the first offset at or after the time for each partition, with -1 where there is none.
 * Returns NULL after printing an error. */
static struct pst_offset_query *find_consume_offsets(const struct consume *consume,
                                                     const struct pst_assignment *partitions, size_t count,
                                                     int64_t timestamp_ms, struct offset_gaps *ret_gaps)
{
    struct pst_offset_query *queries = calloc(count, sizeof *queries);
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    bool found = queries != NULL;

    for (size_t i = 0; found && i < count; i++)
        queries[i] = (struct pst_offset_query){
            .topic = partitions[i].topic, .partition = partitions[i].partition, .timestamp_ms = timestamp_ms};
    found = found &&
            admin_list_offsets(consume->cli.client, queries, count, CLI_TIMEOUT_MS, ret_gaps, &error) == 0;
    for (size_t i = 0; found && i < count; i++) {
        found = queries[i].outcome.code == 0;
        if (!found)
            error = (struct pst_error){queries[i].outcome.code, "the broker has no offset for this time"};
    }
    if (found)
        return queries;
    cli_report_error(&consume->cli, "offsets", &error);
    free(queries);
    return NULL;
}

static bool start_at_time(const struct consume *consume, struct pst_assignment *partitions, size_t count)
{
    struct pst_offset_query *found =
        find_consume_offsets(consume, partitions, count, consume->from_value, NULL);

    for (size_t i = 0; found != NULL && i < count; i++)
        partitions[i].offset = found[i].offset >= 0 ? found[i].offset : PST_OFFSET_END;
    free(found);
    return found != NULL;
}

/* An offset beyond the end counts as the end, because a reset to the beginning would surprise the user. */
static bool start_at_offset(const struct consume *consume, struct pst_assignment *partitions, size_t count)
{
    struct offset_gaps *gaps = consume->from == FROM_OFFSET ? NULL : calloc(count, sizeof *gaps);
    struct pst_offset_query *low = find_consume_offsets(consume, partitions, count, PST_TIME_EARLIEST, NULL);
    struct pst_offset_query *high =
        low == NULL ? NULL : find_consume_offsets(consume, partitions, count, PST_TIME_LATEST, gaps);
    int64_t offset = consume->from_value;

    for (size_t i = 0; high != NULL && i < count; i++) {
        int64_t end = high[i].offset;

        if (consume->from == FROM_OFFSET)
            partitions[i].offset = offset < end ? offset : end;
        else
            partitions[i].offset = max_i64(
                gaps == NULL ? end - offset : offset_gaps_step_back(&gaps[i], end, offset), low[i].offset);
    }
    free(gaps);
    free(low);
    free(high);
    return high != NULL;
}

static bool resolve_start(const struct consume *consume, struct pst_assignment *partitions, size_t count)
{
    if (consume->from == FROM_TIME)
        return start_at_time(consume, partitions, count);
    if (consume->from_value >= 0)
        return start_at_offset(consume, partitions, count);
    for (size_t i = 0; i < count; i++)
        partitions[i].offset = consume->from_value;
    return true;
}

/* A partition without a record at or after the time of e@ is read to its end. */
static bool resolve_stop(struct consume *consume, const struct pst_assignment *partitions, size_t count)
{
    struct pst_offset_query *found =
        consume->until == UNTIL_TIME
            ? find_consume_offsets(consume, partitions, count, consume->until_value, NULL)
            : NULL;
    bool ok = found != NULL || consume->until != UNTIL_TIME;

    for (size_t i = 0; ok && i < count; i++) {
        struct consumed_partition *part = consume_part(consume, partitions[i].topic, partitions[i].partition);

        ok = part != NULL;
        if (!ok)
            break;
        consume_set_part(consume, part, true, false);
        if (consume->until == UNTIL_OFFSET)
            part->stop = consume->until_value;
        else if (found != NULL && found[i].offset >= 0)
            part->stop = found[i].offset;
    }
    free(found);
    return ok;
}

bool consume_assign(struct consume *consume, struct pst_assignment *partitions, size_t count, bool are_new)
{
    struct pst_error error;

    if ((!are_new && !resolve_start(consume, partitions, count)) || !resolve_stop(consume, partitions, count))
        return false;
    if (pst_consumer_incremental_assign(consume->consumer, partitions, count, &error) == 0)
        return true;
    cli_report_error(&consume->cli, "assign", &error);
    return false;
}
