/* penstock consume as a member of a group.  It commits a record only when the reader of standard output has
 * taken it. */
#include "client/cli/consume/consume.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/print.h"
#include "protocol/error_codes.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REVOKE_WAIT_MS    1000 /* for the reader; the whole group waits meanwhile */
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

static void forget_printed(struct consumed_partition *part)
{
    part->generation++;
    part->first = part->next = part->taken = -1;
    part->resumes = false;
}

void consume_track(struct consume *consume, struct consumed_partition *part,
                   const struct pst_message *message)
{
    if (message->offset < part->next) /* the log was truncated, or the topic was created again */
        forget_printed(part);
    output_tracker_note(&consume->tracker, (struct output_tracker_record){.owner = part,
                                                                          .offset = message->offset,
                                                                          .generation = part->generation});
    if (part->first < 0)
        part->first = message->offset;
    part->next = message->offset + 1;
    part->last_ms = message->timestamp_ms;
}

static void mark_part_taken(const struct consume *consume, const struct consumed_partition *part)
{
    const struct pst_message last = {
        .topic = part->topic, .partition = part->partition, .leader_epoch = -1, .offset = part->taken - 1};

    if (part->assigned && !part->resumes && part->taken > 0)
        pst_consumer_mark_through(consume->consumer, &last, NULL);
}

size_t consume_mark_taken(struct consume *consume)
{
    size_t count;
    const struct output_tracker_record *taken = output_tracker_taken(&consume->tracker, &count);

    for (size_t i = 0; i < count; i++) {
        struct consumed_partition *part = taken[i].owner;

        if ((i + 1 < count && taken[i + 1].owner == part) || taken[i].generation != part->generation)
            continue;
        part->taken = taken[i].offset + 1;
        mark_part_taken(consume, part);
    }
    return count;
}

/* Nothing is marked until the last printed record is found again.  If it is not, the log has changed, and the
 * reading starts over. */
size_t consume_skip_printed(struct consume *consume, struct consumed_partition *part,
                            const struct pst_message *messages, size_t count)
{
    size_t at = 0;

    if (!part->resumes)
        return 0;
    if (part->resumed_at < 0 &&
        (count == 0 || messages[0].offset < part->first || messages[0].offset >= part->next)) {
        forget_printed(part);
        return 0;
    }
    if (part->resumed_at < 0)
        part->resumed_at = messages[0].offset;
    while (at < count && messages[at].offset < part->next - 1)
        at++;
    if (at < count && messages[at].offset == part->next - 1 && messages[at].timestamp_ms == part->last_ms) {
        part->resumes = false;
        mark_part_taken(consume, part);
        consume->is_skipping = at + 1 == count;
        return at + 1;
    }
    if (at < count || count == 0) {
        pst_consumer_seek(consume->consumer, part->topic, part->partition, part->resumed_at, NULL);
        forget_printed(part);
    }
    consume->is_skipping = true;
    return count;
}

static void rebalanced(struct pst_consumer *consumer, enum pst_rebalance event,
                       const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct consume *consume = arg;
    bool assigned = event == PST_REBALANCE_ASSIGNED;

    (void)consumer;
    report_rebalance(consume,
                     assigned                      ? "assigned"
                     : event == PST_REBALANCE_LOST ? "lost"
                                                   : "revoked",
                     partitions, count);
    consume->has_joined |= assigned;
    if (event == PST_REBALANCE_REVOKED && output_tracker_pending(&consume->tracker) > 0) {
        output_tracker_drain(&consume->tracker, REVOKE_WAIT_MS);
        consume_mark_taken(consume);
    }
    for (size_t i = 0; i < count; i++) {
        struct consumed_partition *part = consume_part(consume, partitions[i].topic, partitions[i].partition);

        if (part == NULL) {
            consume->has_failed = true;
            return;
        }
        /* The commit that follows may fail.  After a loss, however, an operator may have rewound the group.
         */
        part->resumes |= part->taken < part->next || (event == PST_REBALANCE_REVOKED && part->next >= 0);
        part->resumed_at = -1;
        if (assigned && !part->resumes)
            forget_printed(part);
        consume_set_part(consume, part, assigned, false);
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

/* An empty assignment proves nothing, because a cooperative rebalance hands partitions over in a second step.
 */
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

static bool was_topic_deleted(const struct consume *consume, const char *topic)
{
    const struct pst_topics *found = NULL;
    bool deleted = pst_describe_topics(consume->cli.client, &topic, 1, CLI_CONNECT_MS, &found, NULL) == 0 &&
                   found->count == 1 && found->topics[0].code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;

    pst_result_free(found);
    return deleted;
}

/* The commit before a partition was taken away may have failed, or may have left out unread records. */
static bool check_former_partitions(struct consume *consume)
{
    const struct consumed_partition *part;
    bool committed = true;

    for (size_t cursor = 0; committed && (part = consume_next_part(consume, &cursor)) != NULL;) {
        const struct pst_partition_name name = {part->topic, part->partition};
        const struct pst_group_offsets *found = NULL;

        if ((part->assigned && !part->resumes) || part->next < 0)
            continue;
        committed = pst_consumer_committed(consume->consumer, &name, 1, CLI_CONNECT_MS, &found, NULL) == 0 &&
                    found->count == 1 && found->offsets[0].offset >= part->next;
        pst_result_free(found);
        committed = committed || was_topic_deleted(consume, part->topic); /* with its offsets */
        if (!committed)
            cli_error(&consume->cli, "%s %d was taken away, and its last printed records are not committed",
                      part->topic, part->partition);
    }
    return committed;
}

bool consume_close(struct consume *consume)
{
    bool committed = check_former_partitions(consume);
    struct pst_error error;

    consume_mark_taken(consume);
    if (pst_consumer_close(consume->consumer,
                           interrupt_signal() != 0 || consume->printed == 0 ? CLI_CONNECT_MS : CLI_TIMEOUT_MS,
                           &error) != 0) {
        cli_error(&consume->cli,
                  "the offsets may not be committed, so the next run may repeat records: %s (%s)", error.text,
                  pst_err_name(error.code));
        return false;
    }
    if (output_tracker_pending(&consume->tracker) > 0 && !consume->tracker.failed)
        cli_error(&consume->cli, "the reader has not taken the last records, so they were not committed");
    return committed && output_tracker_pending(&consume->tracker) == 0;
}
