/* penstock consume as a member of a group. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/print.h"
#include "common/bisect.h"
#include "common/compare.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SPARE_CHECK_US    1000000
#define PATTERN_BYTES_MAX (1u << 20)

static void report_rebalance(const struct consume *consume, const char *event,
                             const struct pst_partition_name *partitions, size_t count)
{
    if (consume->cli.quiet || !isatty(STDERR_FILENO))
        return;
    cli_printf(stderr, "penstock consume: group %s: %s", consume->group, event);
    for (size_t i = 0; i < count; i++)
        cli_printf(stderr, "%s %s %d", i > 0 ? "," : "", partitions[i].topic, partitions[i].partition);
    fputs(count == 0 ? " nothing\n" : "\n", stderr);
}

void consume_pause_part(const struct consume *consume, const struct consumed_partition *part)
{
    if (consume->is_paused || part->is_held)
        pst_consumer_pause(consume->consumer, part->topic, part->partition, NULL);
    else
        pst_consumer_resume(consume->consumer, part->topic, part->partition, NULL);
}

void consume_pause(struct consume *consume, bool is_paused)
{
    const struct consumed_partition *part;

    if (consume->group == NULL || consume->is_paused == is_paused)
        return;
    consume->is_paused = is_paused;
    for (size_t cursor = 0; (part = consume_next_part(consume, &cursor)) != NULL;)
        if (part->assigned)
            consume_pause_part(consume, part);
}

/* Returns the group's offset for the partition, or -1 if it has none. */
static int64_t find_committed_offset(const struct pst_group_offsets *found, const char *topic,
                                     int32_t partition)
{
    const struct pst_group_offset *all = found->offsets;
    size_t at;

    BISECT(at, found->count,
           compare_topic_partitions(all[at].topic, all[at].partition, topic, partition) < 0);
    if (at == found->count ||
        compare_topic_partitions(all[at].topic, all[at].partition, topic, partition) != 0)
        return -1;
    return all[at].offset;
}

/* -o end skips what existed before the command.  All records of a partition that was created since are new.
 */
static void start_added_partitions(struct consume *consume, const struct pst_partition_name *partitions,
                                   size_t count)
{
    const struct pst_group_offsets *found;

    if (count == 0 || !consume->knows_topics || !consume->commits ||
        strcmp(pst_config_get(consume->cli.config, "auto.offset.reset"), "latest") != 0 ||
        pst_group_offsets(consume->cli.client, consume->group, NULL, 0, CLI_CONNECT_MS, &found, NULL) != 0)
        return;
    for (const struct pst_partition_name *it = partitions; it < partitions + count; it++) {
        if (!consume_part(consume, it->topic, it->partition)->existed &&
            find_committed_offset(found, it->topic, it->partition) < 0)
            pst_consumer_seek(consume->consumer, it->topic, it->partition, PST_OFFSET_BEGINNING, NULL);
    }
    pst_result_free(found);
}

static void take_consumed_parts(struct consume *consume, const struct pst_partition_name *partitions,
                                size_t count)
{
    consume->has_joined = true;
    for (size_t i = 0; i < count; i++) {
        struct consumed_partition *part = consume_part(consume, partitions[i].topic, partitions[i].partition);

        if (part == NULL) {
            consume->has_failed = true;
            return;
        }
        part->resumed_at = -1;
        part->is_held = false;
        if (!part->resumes)
            consume_forget_printed(part);
        consume_set_part(consume, part, true, false);
        consume_pause_part(consume, part);
    }
    start_added_partitions(consume, partitions, count);
}

/* The commit that follows may fail, so a partition that comes back resumes after its printed records.  After
 * a loss, however, an operator may have rewound the group. */
static void leave_consumed_parts(struct consume *consume, const struct pst_partition_name *partitions,
                                 size_t count, bool are_lost)
{
    struct consumed_partition *part; /* NULL only if take_consumed_parts has failed */

    for (size_t i = 0; i < count; i++) {
        if ((part = consume_part(consume, partitions[i].topic, partitions[i].partition)) == NULL)
            return;
        consume_set_part(consume, part, false, false);
        if (part == consume->batch_part)
            consume_end_batch(consume);
    }
    if (consume->pool != NULL)
        consume_exec_await_revoked(consume);
    consume_mark_delivered(consume);
    for (size_t i = 0; i < count && !are_lost; i++) {
        part = consume_part(consume, partitions[i].topic, partitions[i].partition);
        part->resumes |= part->next >= 0;
    }
}

static void rebalanced(struct pst_consumer *consumer, enum pst_rebalance event,
                       const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct consume *consume = arg;

    (void)consumer;
    if (event == PST_REBALANCE_ASSIGNED) {
        report_rebalance(consume, "assigned", partitions, count);
        take_consumed_parts(consume, partitions, count);
    } else {
        report_rebalance(consume, event == PST_REBALANCE_LOST ? "lost" : "revoked", partitions, count);
        leave_consumed_parts(consume, partitions, count, event == PST_REBALANCE_LOST);
    }
}

int consume_configure_group(struct consume *consume)
{
    const char *start = consume->start == NULL ? "stored" : consume->start;
    bool from_beginning = strcmp(start, "beginning") == 0 || strcmp(start, "earliest") == 0;
    bool from_end = strcmp(start, "end") == 0 || strcmp(start, "latest") == 0;

    if (consume->range_count > 0 || consume->until != UNTIL_STOPPED)
        return cli_usage(
            &consume->cli,
            "-p and an end in -o cannot be used with -G, because the group chooses partitions and offsets");
    if (!from_beginning && !from_end && strcmp(start, "stored") != 0)
        return cli_usage(&consume->cli, "with -G, -o is beginning, end or stored, not %s", start);
    if ((from_beginning || from_end) && !cli_override(&consume->cli, "auto.offset.reset",
                                                      from_beginning ? "earliest" : "latest", "with this -o"))
        return CLI_FAILED;
    return cli_override(&consume->cli, "group.id", consume->group, "with -G") ? CLI_OK : CLI_USAGE;
}

/* A subscription has either names or one pattern, so this joins them all into a pattern. */
static pst_err_t subscribe_to_patterns(struct consume *consume, struct pst_error *error)
{
    struct buf joined;
    pst_err_t code = PST_ERR_NO_MEMORY;

    buf_init(&joined, PATTERN_BYTES_MAX);
    for (size_t i = 0; i < consume->name_count; i++) {
        buf_append_text(&joined, i > 0 ? "|(?:" : "(?:");
        for (const char *at = consume->texts[i]; *at != '\0'; at++)
            buf_printf(&joined, *at == '.' && consume->names[i].pattern == NULL ? "\\%c" : "%c", *at);
        buf_put_u8(&joined, ')');
    }
    buf_put_u8(&joined, '\0');
    if (joined.status == PST_OK)
        code = pst_consumer_subscribe_pattern(
            consume->consumer, consume->name_count == 1 ? consume->texts[0] : (const char *)joined.at,
            rebalanced, consume, error);
    buf_free(&joined);
    return code;
}

bool consume_subscribe(struct consume *consume)
{
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    pst_err_t code = consume->has_pattern
                         ? subscribe_to_patterns(consume, &error)
                         : pst_consumer_subscribe(consume->consumer, consume->texts, consume->name_count,
                                                  rebalanced, consume, &error);

    if (code != 0)
        cli_report_error(&consume->cli, "subscribe", &error);
    return code == 0;
}

static size_t count_partitions_of_others(const struct consume *consume, const struct pst_group_info *group,
                                         const char *own_id)
{
    size_t count = 0;

    for (size_t i = 0; i < group->member_count; i++) {
        const struct pst_group_member *member = &group->members[i];

        for (size_t k = 0; strcmp(member->member_id, own_id) != 0 && k < member->partition_count; k++)
            count += consume_wants_topic(consume, member->partitions[k].topic, false);
    }
    return count;
}

/* An empty assignment proves nothing, because a cooperative rebalance hands partitions over in two steps. */
bool consume_is_spare(struct consume *consume)
{
    const struct pst_membership *self = NULL;
    const struct pst_group_infos *found = NULL;
    bool is_spare;

    if (!consume->has_joined || consume->partition_total == 0 || cli_now_us() < consume->spare_check_us)
        return false;
    is_spare =
        pst_consumer_membership(consume->consumer, &self, NULL) == 0 &&
        pst_describe_groups(consume->cli.client, &consume->group, 1, CLI_CONNECT_MS, &found, NULL) == 0 &&
        found->count == 1 && found->groups[0].code == 0 && strcmp(found->groups[0].state, "Stable") == 0 &&
        count_partitions_of_others(consume, found->groups, self->member_id) >= consume->partition_total;
    pst_result_free(self);
    pst_result_free(found);
    consume->spare_check_us = cli_now_us() + SPARE_CHECK_US;
    if (is_spare)
        cli_error(&consume->cli,
                  "other members of the group %s have all partitions, so there is nothing to read",
                  consume->group);
    return is_spare;
}

/* Returns whether the topic was deleted, or its log no longer reaches `end`. */
static bool are_records_gone(const struct consume *consume, const struct consumed_partition *part,
                             int64_t end)
{
    const struct pst_topics *found = NULL;
    const char *topic = part->topic;
    int64_t low, high;
    bool deleted;

    if (pst_describe_topics(consume->cli.client, &topic, 1, CLI_CONNECT_MS, &found, NULL) != 0)
        return false;
    deleted = found->count == 1 && found->topics[0].code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    pst_result_free(found);
    return deleted || (pst_watermarks(consume->cli.client, topic, part->partition, CLI_CONNECT_MS, &low,
                                      &high, NULL) == 0 &&
                       high < end);
}

/* Returns whether the commit that closes the consumer includes all that was printed from the partition. */
static bool is_in_last_commit(const struct consume *consume, const struct consumed_partition *part)
{
    int64_t offset = part->next;

    if (!part->assigned || part->resumes)
        return false;
    if (part->first < 0 &&
        pst_consumer_position(consume->consumer, part->topic, part->partition, &offset, NULL) != 0)
        return false;
    return offset >= part->earlier_next;
}

/* The commit before a partition was taken away may have failed.  That also matters if the partition has come
 * back, until the command has read as far as before. */
static bool check_former_partitions(struct consume *consume)
{
    const struct consumed_partition *part;
    bool committed = true;

    for (size_t cursor = 0; committed && (part = consume_next_part(consume, &cursor)) != NULL;) {
        const struct pst_partition_name name = {part->topic, part->partition};
        const struct pst_group_offsets *found = NULL;
        int64_t end = max_i64(part->next, part->earlier_next);

        if (end < 0 || is_in_last_commit(consume, part))
            continue;
        committed = pst_consumer_committed(consume->consumer, &name, 1, CLI_CONNECT_MS, &found, NULL) == 0 &&
                    found->count == 1 && found->offsets[0].offset >= end;
        pst_result_free(found);
        committed = committed || are_records_gone(consume, part, end);
        if (!committed)
            cli_error(&consume->cli, "%s %d was taken away, and its last printed records are not committed",
                      part->topic, part->partition);
    }
    return committed;
}

bool consume_close(struct consume *consume)
{
    bool is_hurried = interrupt_signal() != 0 || consume->printed == 0 || consume->has_failed, committed;
    struct pst_error error;

    consume_mark_delivered(consume);
    committed = check_former_partitions(consume);
    if (pst_consumer_close(consume->consumer, is_hurried ? CLI_CONNECT_MS : CLI_TIMEOUT_MS, &error) != 0) {
        cli_error(&consume->cli,
                  "the offsets may not be committed, so the next run may repeat records: %s (%s)", error.text,
                  pst_err_name(error.code));
        return false;
    }
    return committed && !consume->tracker.failed;
}
