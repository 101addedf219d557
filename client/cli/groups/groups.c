/* penstock groups: list, describe, members, reset-offsets, skip, delete-offsets, delete. */
#include "client/cli/groups/groups.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/table.h"
#include "client/cli/core/watch.h"
#include "common/os/when.h"
#include "protocol/ops/groups/changes.h"
#include "protocol/ops/groups/lag.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RESULTS_BYTES_MAX ((size_t)1 << 32)

static const char usage[] =
    "usage: penstock groups list                     (state, members and lag)\n"
    "       penstock groups describe [GROUP]...      (committed offsets, lag, assignments and dead letters)\n"
    "       penstock groups members [GROUP]...\n"
    "       penstock groups reset-offsets GROUP (-t TOPIC[:0,1,..])... WHERE [--execute]\n"
    "       penstock groups skip GROUP [-t TOPIC:0 [--offset N [--and-earlier] [--execute]]]\n"
    "       penstock groups delete-offsets GROUP (-t TOPIC[:0,1,..])...\n"
    "       penstock groups delete GROUP...\n"
    "\n"
    "reset-offsets only shows the new offsets unless --execute is given.  The group must have no members.\n"
    "WHERE is one of --to-..., --by-duration, --shift-by and --from-file.\n"
    "skip shows a poison record.  With --execute it removes the members, which join again, and moves\n"
    "the group past that record.  If the records before it are not committed, as is usual after a\n"
    "crash, add --and-earlier.  First stop any consumer that commits without joining the group.\n"
    "TIME-LAG is the age of the oldest unread record.  describe names a transaction that holds records.\n"
    "For a share group, the offsets are its start offsets, and the lag counts its unfinished records.\n"
    "For a streams group, describe and members also show the tasks.\n";

static const char examples[] =
    "  penstock groups list --watch\n"
    "  penstock groups describe billing\n"
    "  penstock groups describe billing --waiting\n"
    "  penstock groups reset-offsets billing -t orders --to-earliest\n"
    "  penstock groups reset-offsets workers --share -t orders --to-earliest --execute\n"
    "  penstock groups reset-offsets billing --all-topics --by-duration PT1H --execute\n"
    "  penstock groups skip billing -t orders:0 --offset 5\n"
    "  penstock groups skip billing -t orders:0 --offset 5 --and-earlier --execute\n";

static bool take_reset(struct groups *groups, enum offset_reset kind)
{
    if (groups->has_reset) {
        cli_error(&groups->cli,
                  "only one of --to-..., --by-duration, --shift-by and --from-file can be given");
        return false;
    }
    groups->has_reset = true;
    groups->reset = kind;
    return true;
}

static bool take_to_earliest(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_EARLIEST);
}

static bool take_to_latest(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_LATEST);
}

static bool take_to_current(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_CURRENT);
}

static bool take_to_offset(void *arg, const char *value)
{
    struct groups *groups = arg;

    return cli_number(&groups->cli, "--to-offset", value, 0, INT64_MAX, &groups->reset_value) &&
           take_reset(groups, RESET_OFFSET);
}

static bool take_shift_by(void *arg, const char *value)
{
    struct groups *groups = arg;

    return cli_number(&groups->cli, "--shift-by", value, INT64_MIN / 2, INT64_MAX / 2,
                      &groups->reset_value) &&
           take_reset(groups, RESET_SHIFT);
}

static bool take_to_datetime(void *arg, const char *value)
{
    struct groups *groups = arg;

    if (when_parse(value, &groups->reset_value))
        return take_reset(groups, RESET_TIME);
    cli_error(&groups->cli, "--to-datetime %s: expected " WHEN_FORMS, value);
    return false;
}

static bool take_by_duration(void *arg, const char *value)
{
    struct groups *groups = arg;
    int64_t ms;

    if (!when_parse_duration(value, &ms)) {
        cli_error(&groups->cli, "--by-duration %s: expected PT2H, P1DT12H, PT90M ...", value);
        return false;
    }
    groups->reset_value = (int64_t)time(NULL) * 1000 - ms;
    return take_reset(groups, RESET_TIME);
}

static bool take_from_file(void *arg, const char *value)
{
    struct groups *groups = arg;

    groups->reset_file = value;
    return take_reset(groups, RESET_OFFSET);
}

static bool take_group_topic(void *arg, const char *value)
{
    struct groups *groups = arg;

    if (groups->topic_count == GROUP_TOPICS_MAX) {
        cli_error(&groups->cli, "-t can be given at most %d times", GROUP_TOPICS_MAX);
        return false;
    }
    groups->topics[groups->topic_count++] = value;
    return true;
}

static const struct cli_flag flags[] = {
    {0, "watch", NULL, CLI_SWITCH(struct groups, watches), "list,describe", WATCH_HELP},
    {0, "waiting", NULL, CLI_SWITCH(struct groups, shows_waiting), "describe",
     "also show the records that wait for delivery to the group's topics, and their lateness"},
    {'t', "topic", "TOPIC[:0,1]", CLI_EACH(take_group_topic), "reset-offsets,skip,delete-offsets",
     "a topic, or some of its partitions; may be repeated"},
    {0, "all-topics", NULL, CLI_SWITCH(struct groups, all_topics), "reset-offsets",
     "every topic with a committed offset"},
    {0, "to-earliest", NULL, CLI_CALL(take_to_earliest), "reset-offsets", "to the start of the log"},
    {0, "to-latest", NULL, CLI_CALL(take_to_latest), "reset-offsets", "to the end of the log"},
    {0, "to-current", NULL, CLI_CALL(take_to_current), "reset-offsets",
     "to the current position, also where nothing is committed"},
    {0, "to-offset", "N", CLI_CALL(take_to_offset), "reset-offsets", "to offset N"},
    {0, "to-datetime", "WHEN", CLI_CALL(take_to_datetime), "reset-offsets",
     "to the first record at or after 2024-05-01T13:00 (UTC, or followed by +02:00)"},
    {0, "by-duration", "D", CLI_CALL(take_by_duration), "reset-offsets",
     "to the first record of the last D, such as PT2H or P1D"},
    {0, "shift-by", "N", CLI_CALL(take_shift_by), "reset-offsets", "forward by N, or back with -N"},
    {0, "from-file", "FILE", CLI_CALL(take_from_file), "reset-offsets",
     "to the offsets in FILE, as --export writes them"},
    {0, "share", NULL, CLI_SWITCH(struct groups, is_share), "reset-offsets",
     "create the group as a share group if it does not exist"},
    {0, "export", NULL, CLI_SWITCH(struct groups, export_csv), "reset-offsets",
     "print TOPIC,PARTITION,OFFSET lines for --from-file"},
    {0, "digest", "DIGEST", CLI_TEXT(struct groups, digest), "reset-offsets,skip",
     "use the offsets of the plan that printed DIGEST, or fail if the group has changed"},
    {0, "offset", "N", CLI_NUMBER(struct groups, skip_offset, 0, INT64_MAX), "skip",
     "the poison record's offset, from your application's log (default: show the first uncommitted record)"},
    {0, "and-earlier", NULL, CLI_SWITCH(struct groups, skips_earlier), "skip",
     "also pass the uncommitted records before it, which your application may not have handled"},
};

/* ---- what the verbs share ---- */

bool groups_connect(struct groups *groups)
{
    if (groups->client.arena != NULL && groups->watches) { /* for the next round */
        arena_clear(groups->client.arena);
        groups->client =
            (struct group_client){&groups->sender.base, groups->client.arena, groups->client.patience_ms};
    }
    if (groups->client.arena != NULL)
        return true;
    if (!cli_connect(&groups->cli))
        return false;
    groups->sender = cli_sender_of(&groups->cli, CLI_TIMEOUT_MS);
    groups->client =
        (struct group_client){&groups->sender.base, arena_new(RESULTS_BYTES_MAX), CLI_TIMEOUT_MS};
    return groups->client.arena != NULL || group_lacks_memory(&groups->client) ||
           groups_report(groups, "groups");
}

bool groups_report(const struct groups *groups, const char *group)
{
    enum kafka_error error = groups->client.error;

    if (error == KAFKA_INVALID_REQUEST || error == KAFKA_UNKNOWN_SERVER_ERROR)
        cli_error(&groups->cli, "%s: %s", group, groups->client.problem);
    else
        cli_report_code(&groups->cli, error, groups->client.problem, "%s", group);
    return false;
}

const char *groups_text(const struct groups *groups, struct str text)
{
    const char *copy = arena_str_dup(groups->client.arena, text);

    if (copy != NULL || str_is_null(text))
        return copy;
    cli_error(&groups->cli, "out of memory");
    exit(CLI_FAILED);
}

/* ---- describe and members ---- */

static void add_member_row(const struct groups *groups, const struct pst_group_member *member)
{
    struct buf *json = table_json();

    table_text(member->member_id);
    if (member->instance_id != NULL && !groups->cli.quiet)
        table_append(" (instance %s)", member->instance_id);
    json_put_text(json, "instance", str_of(member->instance_id));
    table_text(member->client_id);
    table_text(member->host);
    table_text(NULL);
    json_open(json, "partitions", '[');
    for (size_t i = 0; i < member->partition_count; i++) {
        const struct pst_partition_name *name = &member->partitions[i];

        if (i > 0 && strcmp(name->topic, member->partitions[i - 1].topic) == 0)
            table_append(",%d", name->partition);
        else
            table_append("%s%s:%d", i > 0 ? " " : "", name->topic, name->partition);
        json_open(json, NULL, '{');
        json_put_text(json, "topic", str_of(name->topic));
        json_put_number(json, "partition", name->partition);
        json_close(json, '}');
    }
    json_close(json, ']');
    if (groups->tasks != NULL)
        member_tasks_add(groups->tasks, member->member_id);
    table_end_row();
}

static void print_members(const struct groups *groups, const struct pst_group_info *group)
{
    if (!groups->cli.json && !groups->cli.quiet)
        cli_printf(stdout, "%s  %zu member%s\n", group->group_id, group->member_count,
                   cli_plural(group->member_count));
    table_begin(&groups->cli, "*MEMBER:member,CLIENT:client,HOST:host,ASSIGNMENT");
    for (size_t m = 0; m < group->member_count; m++) {
        json_put_text(table_json(), "group", str_of(group->group_id));
        add_member_row(groups, &group->members[m]);
    }
    table_end();
}

/* Returns the groups that the arguments name, or else all, or NULL after printing an error. */
static const char **choose_group_names(struct groups *groups, size_t *ret_count)
{
    const struct pst_group_list *all = NULL;
    struct pst_error error;
    const char **names;

    if (!groups_connect(groups))
        return NULL;
    if (groups->cli.argc == 1 && pst_list_groups(groups->cli.client, CLI_TIMEOUT_MS, &all, &error) != 0) {
        cli_report_error(&groups->cli, "list", &error);
        return NULL;
    }
    *ret_count = all != NULL ? all->count : (size_t)groups->cli.argc - 1;
    names = arena_array(groups->client.arena, *ret_count, sizeof(const char *));
    if (names == NULL)
        cli_error(&groups->cli, "out of memory");
    for (size_t i = 0; names != NULL && i < *ret_count; i++)
        names[i] =
            all != NULL ? groups_text(groups, str_of(all->groups[i].group_id)) : groups->cli.argv[i + 1];
    pst_result_free(all);
    return names;
}

static int groups_describe(void *arg)
{
    struct groups *groups = arg;
    size_t count = 0;
    const char **names = choose_group_names(groups, &count);
    struct group_state *states;
    int code = CLI_OK;

    if (names == NULL || (groups->shows_waiting && !waiting_topics_read(groups)))
        return CLI_FAILED;
    states = arena_array(groups->client.arena, count, sizeof *states);
    for (size_t i = 0; states != NULL && i < count; i++)
        states[i] = (struct group_state){str_of(names[i]), -1};
    if (states == NULL ? !group_lacks_memory(&groups->client)
                       : !groups_read_lag(&groups->client, states, count)) {
        groups_report(groups, "describe");
        return CLI_FAILED;
    }
    groups_read_next(&groups->client, states, count, INT64_MAX);
    for (size_t i = 0; i < count; i++) {
        if (group_is_known(&groups->client, &states[i], KAFKA_NONE) || groups_report(groups, names[i]))
            groups_print_lag(groups, &states[i]);
        else
            code = CLI_FAILED;
    }
    return code;
}

static int members(void *arg)
{
    struct groups *groups = arg;
    size_t count = 0;
    const char **names = choose_group_names(groups, &count);
    const struct pst_group_infos *found;
    struct pst_error error;
    int code = CLI_OK;

    if (names == NULL)
        return CLI_FAILED;
    if (pst_describe_groups(groups->cli.client, names, count, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&groups->cli, "describe", &error);
        return CLI_FAILED;
    }
    for (const struct pst_group_info *group = found->groups; group < found->groups + found->count; group++) {
        if (group->code != 0 || strcmp(group->state, "Dead") == 0) {
            cli_error(&groups->cli, "%s: %s", group->group_id,
                      group->code != 0 ? group->text : "there is no such group");
            code = CLI_FAILED;
        } else if (group_tasks_read(groups, group)) {
            print_members(groups, group);
        } else {
            code = CLI_FAILED;
        }
    }
    pst_result_free(found);
    return code;
}

/* ---- delete ---- */

bool groups_delete_one(struct groups *groups, const char *name)
{
    struct group_state group = {str_of(name), -1};

    return group_plan_deletion(&groups->client, &group) &&
           (groups->cli.dry_run || group_delete_whole(&groups->client, &group));
}

static int delete_groups(void *arg)
{
    struct groups *groups = arg;
    int code = CLI_OK;

    if (!groups_connect(groups))
        return CLI_FAILED;
    for (int i = 1; i < groups->cli.argc; i++) {
        const char *name = groups->cli.argv[i];

        arena_clear(groups->client.arena);
        if (groups->cli.dry_run)
            warn_of_queue_part(&groups->cli, name);
        if (groups_delete_one(groups, name) || groups_report(groups, name))
            cli_print_change(&groups->cli, "delete", "deleted", "group", name);
        else
            code = CLI_FAILED;
    }
    return code;
}

static const struct cli_verb verbs[] = {{"list", "", groups_list},
                                        {"describe", "[GROUP]...", groups_describe},
                                        {"members", "[GROUP]...", members},
                                        {"reset-offsets", "GROUP", groups_reset},
                                        {"skip", "GROUP", groups_skip},
                                        {"delete-offsets", "GROUP", groups_delete_offsets},
                                        {"delete", "GROUP...", delete_groups},
                                        {NULL, NULL, NULL}};

const struct cli_syntax groups_syntax = {
    .command = "groups", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_groups(int argc, char **argv)
{
    struct groups groups = {.skip_offset = -1};
    int code = cli_read(&groups.cli, &groups_syntax, argc, argv, &groups);

    if (code == CLI_OK)
        code = (groups.watches ? cli_watch_verb : cli_run_verb)(&groups.cli, &groups);
    waiting_topics_free(&groups.waiting);
    pst_result_free(groups.tasks);
    arena_free(groups.client.arena);
    cli_end(&groups.cli);
    return code;
}
