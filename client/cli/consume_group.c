/* penstock consume as a member of a group. */
#include "client/cli/consume.h"
#include "client/cli/core/print.h"

#include <string.h>
#include <unistd.h>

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

static void rebalanced(struct pst_consumer *consumer, enum pst_rebalance event,
                       const struct pst_partition_name *partitions, size_t count, void *arg)
{
    struct consume *consume = arg;

    (void)consumer;
    report_rebalance(consume, event == PST_REBALANCE_ASSIGNED ? "assigned" : "revoked", partitions, count);
    for (size_t i = 0; i < count; i++) {
        struct consumed_partition *part =
            consume_find_part(consume, partitions[i].topic, partitions[i].partition);

        if (event == PST_REBALANCE_ASSIGNED && part == NULL)
            consume_add_part(consume, partitions[i].topic, partitions[i].partition);
        else if (event != PST_REBALANCE_ASSIGNED && part != NULL)
            consume_remove_part(consume, part);
    }
}

int consume_configure_group(struct consume *consume)
{
    const char *start = consume->start == NULL ? "stored" : consume->start;
    bool from_beginning = strcmp(start, "beginning") == 0 || strcmp(start, "earliest") == 0;

    if (consume->partition >= 0 || consume->stop_ms >= 0)
        return cli_usage(
            &consume->cli,
            "-p and -o e@WHEN cannot be used with -G, because the group chooses partitions and offsets");
    if (!from_beginning && strcmp(start, "end") != 0 && strcmp(start, "latest") != 0 &&
        strcmp(start, "stored") != 0)
        return cli_usage(&consume->cli, "with -G, -o is beginning or end, not %s", start);
    if (consume->topic == NULL && consume->cli.argc == 0)
        return cli_usage(&consume->cli, "no topic given");
    if (consume->start != NULL &&
        !cli_set(&consume->cli, "auto.offset.reset", from_beginning ? "earliest" : "latest"))
        return CLI_FAILED;
    return cli_set(&consume->cli, "group.id", consume->group) ? CLI_OK : CLI_USAGE;
}

bool consume_subscribe(struct consume *consume)
{
    char **topics = consume->cli.argv;
    size_t count = (size_t)consume->cli.argc;
    struct pst_error error;
    pst_err_t code;

    if (consume->topic != NULL) /* argv has room, because -t came from it */
        topics[count++] = (char *)(uintptr_t)consume->topic;
    for (size_t i = 0; count > 1 && i < count; i++)
        if (topics[i][0] == '^') {
            cli_error(&consume->cli,
                      "%s: a pattern must be the only topic; combine several as in ^(orders|stock.*)$",
                      topics[i]);
            return false;
        }
    consume->names = (const char *const *)topics;
    consume->name_count = count;
    if (!consume_check_topics(consume))
        return false;
    code = count == 1 && topics[0][0] == '^'
               ? pst_consumer_subscribe_pattern(consume->consumer, topics[0], rebalanced, consume, &error)
               : pst_consumer_subscribe(consume->consumer, (const char *const *)topics, count, rebalanced,
                                        consume, &error);
    if (code != 0)
        cli_report_error(&consume->cli, "subscribe", &error);
    return code == 0;
}

/* Returns NULL if the partition has been revoked since. */
static struct consumed_partition *find_id(struct consume *consume, uint64_t id)
{
    for (size_t i = 0; i < consume->part_count; i++)
        if (consume->parts[i].id == id)
            return &consume->parts[i];
    return NULL;
}

void consume_rewind_unread(struct consume *consume)
{
    size_t count;
    const struct output_tracker_record *unread = output_tracker_unread(&consume->tracker, &count);
    struct consumed_partition *part = NULL;

    /* Iterate backwards, so that each partition ends up with its first unread offset. */
    for (size_t i = count; i-- > 0;) {
        if (part == NULL || part->id != unread[i].part)
            part = find_id(consume, unread[i].part);
        if (part != NULL)
            part->unread = unread[i].offset;
    }
    for (size_t i = 0; i < consume->part_count; i++) {
        part = &consume->parts[i];
        if (part->unread >= 0)
            pst_consumer_seek(consume->consumer, part->topic, part->partition, part->unread, NULL);
    }
}
