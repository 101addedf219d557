/* penstock apply and penstock export: topics, ACLs and quotas as a file. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/linked_topics.h"
#include "client/cli/core/old_copies.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_plans.h"
#include "client/cli/ops/cli_sender.h"
#include "client/cli/ops/queue_losses.h"
#include "common/list.h"
#include "protocol/ops/apply/check.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/apply/target.h"

#include <stdlib.h>

static const char apply_usage[] =
    "usage: penstock apply FILE [--execute] [--delete KIND,...]\n"
    "\n"
    "Shows the changes that give the cluster the topics, queues, group settings, ACLs and quotas of a YAML\n"
    "file (- is standard input).\n"
    "penstock export writes such a file.  What the file omits stays, unless --delete names it.\n"
    "The cluster validates every change first, and nothing is changed if it refuses one.\n";

static const char apply_examples[] =
    "  echo 'topics: [{name: invoices, partitions: 3, config: {retention.ms: 7d}}]' > topics.yaml\n"
    "  penstock apply topics.yaml                     # show the plan\n"
    "  penstock apply topics.yaml --execute\n"
    "  penstock apply topics.yaml --delete settings --check\n";

static const char export_usage[] =
    "usage: penstock export [topics] [queues] [groups] [acls] [quotas]\n\n"
    "Prints all that you may describe, or the named sections, as a YAML file for penstock apply.\n";

static const char export_examples[] = "  penstock export > cluster.yaml\n"
                                      "  penstock export topics\n";

struct apply_command {
    struct cli cli;
    bool check;
    unsigned deleted_kinds;
    struct cli_sender sender;
    struct apply_target target;
    struct apply_items wanted, found;
    struct apply_plan plan;
    size_t refused_count, unchecked_count; /* of the validation */
    struct buf text;
};

static const char *const kind_words[] = {"topics", "settings", "acls",
                                         "quotas", "queues",   "groups"}; /* as in enum apply_kind */

/* Returns 0 for an unknown word. */
static unsigned kind_of_word(struct str word)
{
    for (unsigned i = 0; i < sizeof kind_words / sizeof kind_words[0]; i++)
        if (str_equal_text(word, kind_words[i]))
            return 1u << i;
    return 0;
}

static bool take_deleted_kinds(void *arg, const char *list)
{
    struct apply_command *command = arg;
    struct str rest = str_of(list), word;

    while (str_next_item(&rest, &word)) {
        if (kind_of_word(word) == 0 || kind_of_word(word) == APPLY_GROUP) {
            cli_error(&command->cli, "--delete %s: expected topics, queues, settings, acls or quotas", list);
            return false;
        }
        command->deleted_kinds |= kind_of_word(word);
    }
    return true;
}

static const struct cli_flag flags[] = {
    {0, "check", NULL, CLI_SWITCH(struct apply_command, check), NULL, "exit with 1 if the plan has a change"},
    {0, "delete", "KIND,...", CLI_EACH(take_deleted_kinds), NULL,
     "also delete what the file omits: topics (with their records), queues (with their jobs), settings (of "
     "the file's topics and groups), acls, "
     "quotas"},
};

static struct str text_of_change(struct apply_command *command, const struct apply_change *change)
{
    buf_reset(&command->text);
    apply_change_describe(change, &command->text);
    return buf_view(&command->text);
}

static void print_planned_change(struct apply_command *command, const struct apply_change *change,
                                 bool is_done)
{
    struct str text = text_of_change(command, change);

    if (command->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "action", str_of(apply_action_name(change->action)));
        json_put_text(json, "text", text);
        json_put_bool(json, "done", is_done);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s%s %.*s\n", apply_action_name(change->action), is_done ? "d" : "",
                   STR_FORMAT(text));
    }
}

/* A reviewer may see a plan without the right to execute it, and a plan's first ACLs may grant that right. */
static bool may_stay_unchecked(const struct apply_command *command, const struct apply_change *change,
                               enum kafka_error error)
{
    const struct apply_change *first = command->plan.changes;

    if (error != KAFKA_TOPIC_AUTHORIZATION_FAILED && error != KAFKA_GROUP_AUTHORIZATION_FAILED &&
        error != KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return false;
    return !command->cli.execute ||
           (change != first && first->item->kind == APPLY_ACL && first->action == APPLY_CREATE);
}

static void print_change_outcome(struct apply_target *target, const struct apply_change *change,
                                 enum kafka_error error)
{
    struct apply_command *command = CONTAINER_OF(target, struct apply_command, target);

    if (target->validate_only && may_stay_unchecked(command, change, error)) {
        command->unchecked_count++;
    } else if (error != 0) {
        struct str text = text_of_change(command, change);

        command->refused_count++;
        cli_error(&command->cli, "cannot %s %.*s: %.*s", apply_action_name(change->action), STR_FORMAT(text),
                  STR_FORMAT(buf_view(&target->problem)));
    } else if (!command->cli.quiet) {
        print_planned_change(command, change, true);
    }
    if (error == 0 && change->item->kind == APPLY_SETTING && change->action != APPLY_DELETE)
        old_copies_warn(&command->cli, change->item->topic, change->item->key, change->item->value);
}

static void print_problem_lines(const struct cli *cli, const char *subject, const struct buf *lines)
{
    for (struct str rest = buf_view(lines), line; str_next_part(&rest, '\n', &line);)
        if (line.length > 0)
            cli_error(cli, "%s: %.*s", subject, STR_FORMAT(line));
}

static int report_apply_problem(const struct apply_command *command, const char *subject)
{
    print_problem_lines(&command->cli, subject, &command->target.problem);
    return CLI_FAILED;
}

/* Prints the mistakes and the warnings, and returns whether there is no mistake. */
static bool check_declared_items(struct apply_command *command, const struct apply_items *items,
                                 const char *subject)
{
    size_t count;

    buf_reset(&command->text);
    count = apply_items_check(items, &command->found, &command->target.problem, &command->text);
    apply_items_warn(items, &command->text);
    print_problem_lines(&command->cli, "warning", &command->text);
    print_problem_lines(&command->cli, subject, &command->target.problem);
    return count == 0;
}

static bool validate_plan(struct apply_command *command)
{
    const struct cli *cli = &command->cli;

    apply_target_validate(&command->target, &command->plan);
    if (command->unchecked_count > 0 && !command->cli.execute)
        cli_error(cli,
                  "warning: the plan was not fully validated, because you may not make some of its changes");
    if (command->refused_count > 0)
        cli_error(cli, "nothing was changed, because the plan cannot be executed");
    return command->refused_count == 0;
}

static bool read_wanted_items(struct apply_command *command, const char *path)
{
    char piece[4096];

    if (strcmp(path, "-") != 0)
        return apply_file_read(path, input_file_read, &command->wanted, &command->target.problem);
    while (command->text.status == PST_OK && !feof(stdin) && !ferror(stdin))
        buf_append(&command->text, piece, fread(piece, 1, sizeof piece, stdin));
    if (command->text.status == PST_OK && !ferror(stdin) && cli_has_input(&command->cli))
        return apply_file_parse(buf_view(&command->text), &command->wanted, &command->target.problem);
    buf_append_text(&command->target.problem, "standard input is too long or cannot be read");
    return false;
}

/* Returns a string that lives as long as the command, or "" if memory runs out. */
static const char *terminated_text(const struct apply_command *command, struct str text)
{
    char *copy = arena_alloc_zero(command->target.arena, text.length + 1);

    return copy == NULL || text.length == 0 ? "" : memcpy(copy, text.at, text.length);
}

/* A topic's settings act together, so the warning needs all that follow `first`.  Returns their number. */
static size_t warn_of_planned_settings(const struct apply_command *command, const struct apply_change *first,
                                       struct shared_disks *disks)
{
    const struct apply_change *end = command->plan.changes + command->plan.count;
    struct pst_config_change changes[64];
    struct pst_resource_changes topic = {PST_RESOURCE_TOPIC, terminated_text(command, first->item->topic),
                                         changes};

    for (const struct apply_change *at = first;
         at < end && topic.change_count < sizeof changes / sizeof changes[0]; at++) {
        bool deletes = at->action == APPLY_DELETE;

        if (at->item->kind != APPLY_SETTING || !str_equal(at->item->topic, first->item->topic))
            break;
        changes[topic.change_count++] = (struct pst_config_change){
            terminated_text(command, at->item->key), deletes ? PST_CONFIG_DELETE : PST_CONFIG_SET,
            deletes ? NULL : terminated_text(command, at->item->value)};
    }
    if (apply_items_find_topic(&command->found, first->item->topic) != NULL)
        cli_warn_of_settings(&command->cli, &topic, disks);
    return topic.change_count;
}

static void warn_of_planned_deletion(const struct apply_command *command, const struct apply_item *item)
{
    const struct cli *cli = &command->cli;
    const char *name = terminated_text(command, item->topic),
               *unit = item->kind == APPLY_QUEUE ? "job" : "record";
    int64_t count = item->kind == APPLY_QUEUE ? queue_count_jobs(cli, item->topic, true)
                                              : cli_count_records(cli, name, -1);

    if (count < 0)
        cli_error(cli, "warning: the plan deletes %s with an unknown number of %ss", name, unit);
    else if (count > 0)
        cli_error(cli, "warning: the plan deletes %s with %lld %s%s", name, (long long)count, unit,
                  count == 1 ? "" : "s");
}

static void warn_of_planned_losses(const struct apply_command *command)
{
    struct shared_disks disks = {.arena = command->target.arena};

    for (size_t i = 0; i < command->plan.count; i++) {
        const struct apply_change *change = &command->plan.changes[i];
        const struct apply_item *item = change->item;
        struct queue_rules rules = {0};

        if (item->kind == APPLY_SETTING)
            i += warn_of_planned_settings(command, change, &disks) - 1;
        else if (item->kind == APPLY_RULE &&
                 queue_rule_set(&rules, queue_rule_find(item->key), item->value) == NULL)
            warn_of_deleting_rules(&command->cli, item->topic, &rules);
        else if (change->action == APPLY_DELETE && (item->kind & (APPLY_TOPIC | APPLY_QUEUE)) != 0 &&
                 !command->cli.execute)
            warn_of_planned_deletion(command, item);
    }
}

static void warn_of_planned_growth(const struct apply_command *command, bool is_done)
{
    for (size_t i = 0; i < command->plan.count; i++) {
        const struct apply_change *change = &command->plan.changes[i];

        if (change->action == APPLY_CHANGE && change->item->kind == APPLY_TOPIC)
            topics_links_warn_of_growth(&command->cli, terminated_text(command, change->item->topic),
                                        (size_t)change->item->partitions, is_done ? NULL : &command->wanted);
    }
}

static int await_applied_filters(struct apply_command *command)
{
    return apply_target_await_filters(&command->target, &command->wanted, &command->found)
               ? CLI_OK
               : report_apply_problem(command, command->cli.argv[0]);
}

static int show_or_execute_plan(struct apply_command *command)
{
    const struct apply_plan *plan = &command->plan;
    const struct cli *cli = &command->cli;

    if (plan->count == 0) {
        if (await_applied_filters(command) != CLI_OK)
            return CLI_FAILED;
        if (!cli->quiet && !cli->json)
            puts("The cluster matches the file.");
        return CLI_OK;
    }
    warn_of_planned_losses(command);
    if (command->cli.execute && plan->conflict_count == 0) {
        if (apply_target_change(&command->target, plan)) {
            warn_of_planned_growth(command, true);
            return await_applied_filters(command);
        }
        cli_error(cli, "the plan was not completed; the same command without --execute shows what is left");
        return CLI_FAILED;
    }
    warn_of_planned_growth(command, false);
    for (size_t i = 0; i < plan->count; i++)
        print_planned_change(command, &plan->changes[i], false);
    if (plan->conflict_count > 0) {
        cli_error(cli, "nothing was changed, because the plan has a conflict");
        return CLI_FAILED;
    }
    cli_executes(cli, false);
    return command->check ? CLI_FAILED : CLI_OK;
}

static int run_apply(struct apply_command *command)
{
    struct cli *cli = &command->cli;

    if (cli->argc != 1)
        return cli_usage(cli, "expected one FILE");
    if (command->check && command->cli.execute)
        return cli_usage(cli, "give only one of --check and --execute");
    if (!read_wanted_items(command, cli->argv[0]) || command->wanted.skipped > 0)
        return report_apply_problem(command, cli->argv[0]);
    if ((command->deleted_kinds & ~command->wanted.kinds) != 0)
        return cli_usage(cli, "--delete names a section that the file lacks; to delete all of a kind, write "
                              "an empty list such as quotas: []");
    if ((command->deleted_kinds & APPLY_SETTING) != 0)
        command->deleted_kinds |= APPLY_GROUP;
    if (command->wanted.kinds == 0) { /* a failed export leaves such a file */
        cli_error(cli, "%s has no topics, acls or quotas, and no queues or groups", cli->argv[0]);
        return CLI_FAILED;
    }
    if (!cli_connect(cli))
        return CLI_FAILED;
    if (!apply_target_read(&command->target, command->wanted.kinds, &command->wanted, &command->found))
        return report_apply_problem(command, "nothing was changed");
    if (!check_declared_items(command, &command->wanted, cli->argv[0]))
        return CLI_FAILED;
    if (apply_plan_make(&command->wanted, &command->found, command->deleted_kinds, &command->plan))
        return validate_plan(command) ? show_or_execute_plan(command) : CLI_FAILED;
    cli_error(cli, "out of memory");
    return CLI_FAILED;
}

static int export_cluster_items(struct apply_command *command)
{
    struct cli *cli = &command->cli;
    unsigned kinds = cli->argc == 0 ? APPLY_ALL : APPLY_SETTING;

    for (int i = 0; i < cli->argc; i++) {
        unsigned kind = kind_of_word(str_of(cli->argv[i]));

        if (kind == 0 || kind == APPLY_SETTING)
            return cli_usage(cli, "%s: expected topics, queues, groups, acls or quotas", cli->argv[i]);
        kinds |= kind;
    }
    command->target.optional_kinds = cli->argc == 0 ? APPLY_ALL : APPLY_TOPIC | APPLY_QUEUE | APPLY_GROUP;
    if (!cli_connect(cli))
        return CLI_FAILED;
    if (!apply_target_read(&command->target, kinds, NULL, &command->found) ||
        !apply_file_write(&command->found, &command->text, &command->target.problem))
        return report_apply_problem(command, "nothing was exported");
    fwrite(command->text.at, 1, command->text.length, stdout);
    for (unsigned i = 0; i < sizeof kind_words / sizeof kind_words[0]; i++)
        if ((command->target.omitted_kinds >> i & 1) != 0)
            cli_error(cli, "warning: the file lacks the %s that you may not describe", kind_words[i]);
    check_declared_items(command, &command->found, "warning");
    return CLI_OK;
}

static int run_file_command(const struct cli_syntax *syntax, int (*run)(struct apply_command *), int argc,
                            char **argv)
{
    struct apply_command command = {
        .target = {&command.sender.base, print_change_outcome, CLI_TIMEOUT_MS, arena_new(APPLY_ARENA_BYTES)}};
    int code =
        command.target.arena == NULL ? CLI_FAILED : cli_read(&command.cli, syntax, argc, argv, &command);

    command.sender = cli_sender_of(&command.cli, CLI_TIMEOUT_MS);
    buf_init(&command.target.problem, APPLY_TEXT_BYTES);
    buf_init(&command.text, APPLY_FILE_BYTES_MAX);
    if (code == CLI_OK)
        code = run(&command);
    free(command.plan.changes);
    apply_items_free(&command.wanted);
    apply_items_free(&command.found);
    buf_free(&command.text);
    buf_free(&command.target.problem);
    arena_free(command.target.arena);
    cli_end(&command.cli);
    return code;
}

int cli_apply(int argc, char **argv)
{
    static const struct cli_syntax syntax = {.command = "apply",
                                             .usage = apply_usage,
                                             .examples = apply_examples,
                                             CLI_FLAGS(flags),
                                             .without = "t"};

    return run_file_command(&syntax, run_apply, argc, argv);
}

int cli_export(int argc, char **argv)
{
    static const struct cli_syntax syntax = {
        .command = "export", .usage = export_usage, .examples = export_examples, .without = "Jt"};

    return run_file_command(&syntax, export_cluster_items, argc, argv);
}
