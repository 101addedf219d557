/* penstock acls: creates, lists and deletes ACLs. */
#include "client/cli/access/acls.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/table.h"
#include "protocol/ops/queue/names.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock acls allow USER OPERATION,... RESOURCE NAME...\n"
    "       penstock acls deny USER OPERATION,... RESOURCE NAME...\n"
    "       penstock acls list [USER]...\n"
    "       penstock acls delete USER [OPERATION,... [RESOURCE [NAME]...]]   (all that match)\n"
    "       penstock acls check USER OPERATION RESOURCE NAME\n"
    "\n"
    "USER       alice; '*' is every user, authenticated or not\n"
    "OPERATION  read, write, create, delete, alter, describe, describe-configs, alter-configs, all;\n"
    "           for the cluster also cluster-action and idempotent-write\n"
    "RESOURCE   topic, group, transactional-id, cluster (which has no NAME);\n"
    "           queue stands for the topics and the group of a queue\n"
    "NAME       '*' is every name\n"
    "\n"
    "A deny overrides every allow.  With -q, list prints ACLs in the form that allow and deny accept.\n"
    "check shows which ACL decides, and exits with 1 if access is denied.\n";

static const char examples[] =
    "  penstock acls allow alice read topic orders -G billing\n"
    "  penstock acls allow bob write,create topic orders- --prefix --host 10.0.0.7\n"
    "  penstock acls allow carol all queue shop- --prefix\n"
    "  penstock acls allow dave read,write,create,delete topic wordcount- --prefix -G wordcount\n"
    "  penstock acls list -t orders\n"
    "  penstock acls check alice read topic orders\n"
    "  penstock acls delete alice read topic orders\n";

static bool take_acl_hosts(void *arg, const char *hosts)
{
    struct acls *acls = arg;

    return cli_list_append(&acls->cli, &acls->hosts, hosts);
}

static const struct cli_flag flags[] = {
    {'P', "prefix", NULL, CLI_SWITCH(struct acls, prefix), "allow,deny,delete", "NAME is a prefix"},
    {0, "allow", NULL, CLI_SWITCH(struct acls, only_allow), "delete", "only ACLs that allow"},
    {0, "deny", NULL, CLI_SWITCH(struct acls, only_deny), "delete",
     "only ACLs that deny; without either flag, a terminal asks before it deletes one"},
    {'H', "host", "ADDRESS,...", CLI_EACH(take_acl_hosts), "allow,deny,delete,check",
     "only for clients at these IP addresses or in these subnets; may be repeated"},
    {0, "force", NULL, CLI_SWITCH(struct acls, force), "allow,deny",
     "accept a name that looks like a mistake, such as one with a comma"},
    {'G', "group", "GROUP", CLI_TEXT(struct acls, group), "allow,deny,list",
     "also allow or deny reading this group, or list the ACLs that apply to it"},
    {'t', "topic", "TOPIC", CLI_TEXT(struct acls, topic), "list", "only the ACLs that apply to this topic"},
};

/* `outcome` is NULL when the ACL is only listed. */
static void print_acl_outcome(const struct acls *acls, const char *outcome, const struct pst_acl *acl)
{
    if (outcome != NULL && acls->cli.quiet)
        return;
    if (acls->cli.json) {
        struct buf *json = json_line_begin();

        acl_put_json(json, acl);
        if (outcome != NULL)
            json_put_text(json, "outcome", str_of(outcome));
        json_line_end(stdout);
    } else if (outcome == NULL && !acls->cli.quiet) {
        acl_add_cells(acl);
        table_end_row();
    } else {
        if (outcome != NULL)
            printf("%s: ", outcome);
        acl_args_print(acl, stdout);
        putchar('\n');
    }
}

/* ---- expanding the arguments into ACLs ---- */

struct acl_list {
    struct pst_acl *at;
    size_t count;
    char (*topics)[QUEUE_TOPIC_BYTES]; /* room for the name of each ACL; NULL unless they are for queues */
};

/* Without --host, the host of `entry` is kept. */
static void add_for_hosts(const struct acl_args *words, struct pst_acl entry, struct acl_list *list)
{
    for (int i = 0; i < words->host_count || i == 0; i++) {
        if (words->host_count > 0)
            entry.host = words->hosts[i];
        list->at[list->count++] = entry;
    }
}

/* `entry` is for the topic with the queue's jobs. */
static void add_other_queue_parts(const struct acl_args *words, struct pst_acl entry, struct acl_list *list)
{
    bool covers_all = entry.pattern == PST_ACL_PREFIXED || strcmp(entry.name, "*") == 0;
    struct pst_acl part = entry;

    for (enum queue_topic which = QUEUE_DELAYED; which < QUEUE_TOPIC_COUNT && !covers_all; which++) {
        part.name = queue_topic_name(str_of(entry.name), which, list->topics[list->count]).at;
        add_for_hosts(words, part, list);
    }
    entry.resource = PST_ACL_GROUP;
    if (entry.operation != PST_ACL_WRITE && entry.operation != PST_ACL_CREATE &&
        entry.operation != PST_ACL_ALTER)
        add_for_hosts(words, entry, list);
}

static size_t at_least_one(int count)
{
    return count > 0 ? (size_t)count : 1;
}

/* Builds one ACL for each combination of name, operation and host. If `group` is not NULL, adds READ on
 * that group. Returns false if memory runs out. */
static bool combine(const struct acl_args *words, const char *group, struct pst_acl entry,
                    struct acl_list *ret)
{
    size_t operations = at_least_one(__builtin_popcount(words->operations));
    size_t names = at_least_one(words->name_count) * (words->is_queue ? QUEUE_TOPIC_COUNT + 1 : 1);
    size_t count = (operations * names + 1) * at_least_one(words->host_count);

    *ret = (struct acl_list){.at = calloc(count, sizeof *ret->at),
                             .topics = words->is_queue ? calloc(count, sizeof *ret->topics) : NULL};
    if (ret->at == NULL || (words->is_queue && ret->topics == NULL))
        return false;
    entry.principal = words->principal;
    entry.resource = words->resource;
    for (int i = 0; i < words->name_count || i == 0; i++) {
        if (words->name_count > 0)
            entry.name = words->names[i];
        if (words->operations == 0)
            add_for_hosts(words, entry, ret);
        for (int operation = 1; operation < 32; operation++)
            if ((words->operations >> operation & 1) != 0) {
                entry.operation = operation;
                add_for_hosts(words, entry, ret);
                if (words->is_queue)
                    add_other_queue_parts(words, entry, ret);
            }
    }
    if (group == NULL)
        return true;
    entry.resource = PST_ACL_GROUP;
    entry.pattern = PST_ACL_LITERAL;
    entry.operation = PST_ACL_READ;
    entry.name = group;
    add_for_hosts(words, entry, ret);
    return true;
}

static int pattern_of(const struct acls *acls)
{
    return acls->prefix ? PST_ACL_PREFIXED : PST_ACL_LITERAL;
}

/* ---- verbs ---- */

static int report_missing_acl(const struct acls *acls)
{
    cli_error(&acls->cli, "there is no such ACL; penstock acls list shows the existing ones");
    return CLI_FAILED;
}

/* Shows the ACLs that the list would create, or those that it would delete as filters.  The lookup fails if
 * the broker has no authorizer, as the change would. */
static int preview_acl_changes(const struct acls *acls, const struct acl_list *list, bool deletes)
{
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        const struct pst_acls *found;
        struct pst_error error;

        if (pst_describe_acls(acls->cli.client, &list->at[i], CLI_TIMEOUT_MS, &found, &error) != 0) {
            acls_report_error(acls, acls->cli.argv[0], &error);
            return CLI_FAILED;
        }
        if (!deletes)
            print_acl_outcome(acls, found->count == 0 ? "would create" : "unchanged", &list->at[i]);
        for (size_t k = 0; deletes && k < found->count; k++)
            print_acl_outcome(acls, "would delete", &found->acls[k]);
        count += found->count;
        pst_result_free(found);
    }
    return deletes && count == 0 ? report_missing_acl(acls) : CLI_OK;
}

static int create_entries(const struct acls *acls, const struct acl_list *list)
{
    struct pst_new_acl *entries = calloc(list->count, sizeof *entries);
    struct pst_error error;
    int code = CLI_OK;

    if (entries == NULL)
        return CLI_FAILED;
    for (size_t i = 0; i < list->count; i++)
        entries[i].acl = list->at[i];
    if (pst_create_acls(acls->cli.client, entries, list->count, CLI_TIMEOUT_MS, &error) != 0) {
        acls_report_error(acls, acls->cli.argv[0], &error);
        code = CLI_FAILED;
    }
    for (size_t i = 0; i < list->count && code == CLI_OK; i++) {
        if (entries[i].outcome.code == 0) {
            print_acl_outcome(acls, "created", &entries[i].acl);
            continue;
        }
        snprintf(error.text, sizeof error.text, "%s", entries[i].outcome.text);
        error.code = entries[i].outcome.code;
        acls_report_error(acls, acls->cli.argv[0], &error);
        code = CLI_FAILED;
    }
    free(entries);
    return code;
}

static int grant(struct acls *acls, int permission)
{
    const struct pst_acl entry = {.pattern = pattern_of(acls), .host = "*", .permission = permission};
    struct acl_args words;
    struct acl_list list = {0};
    int code = acl_args_read(acls, true, &words);

    if (code == CLI_OK && !combine(&words, acls->group, entry, &list))
        code = CLI_FAILED;
    for (size_t i = 0; i < list.count && code == CLI_OK && !acls->force; i++)
        if (acls_report_flaw(acls, "nothing was created", &list.at[i]))
            code = CLI_USAGE;
    if (code == CLI_OK && !cli_connect(&acls->cli))
        code = CLI_FAILED;
    if (code == CLI_OK)
        code = acls->cli.dry_run ? preview_acl_changes(acls, &list, false) : create_entries(acls, &list);
    free(list.topics);
    free(list.at);
    acl_args_free(&words);
    return code;
}

static int allow(void *arg)
{
    return grant(arg, PST_ACL_ALLOW);
}

static int deny(void *arg)
{
    return grant(arg, PST_ACL_DENY);
}

/* Prints the deleted ACLs, and an error for each filter that failed. */
static int print_acl_deletions(const struct acls *acls, const struct pst_acl_deletions *deletions)
{
    size_t deleted = 0;
    int code = CLI_OK;

    for (size_t i = 0; i < deletions->count; i++) {
        const struct pst_acl_deletion *deletion = &deletions->filters[i];

        for (size_t k = 0; k < deletion->acl_count; k++)
            print_acl_outcome(acls, "deleted", &deletion->acls[k]);
        deleted += deletion->acl_count;
        if (deletion->code != 0) {
            cli_report_code(&acls->cli, deletion->code, deletion->text, "delete");
            code = CLI_FAILED;
        }
    }
    return code == CLI_OK && deleted == 0 ? report_missing_acl(acls) : code;
}

/* Deleting a deny can grant access, which is rarely what the person who deletes ACLs expects. Returns
 * false after printing an error. */
static bool confirm_denies(const struct acls *acls, const struct acl_list *filters)
{
    size_t count = 0;

    if (acls->only_allow || acls->only_deny || isatty(STDIN_FILENO) != 1)
        return true;
    for (size_t i = 0; i < filters->count; i++) {
        struct pst_acl filter = filters->at[i];
        const struct pst_acls *found;
        struct pst_error error;

        filter.permission = PST_ACL_DENY;
        if (pst_describe_acls(acls->cli.client, &filter, CLI_TIMEOUT_MS, &found, &error) != 0) {
            acls_report_error(acls, "delete", &error);
            return false;
        }
        count += found->count;
        pst_result_free(found);
    }
    return count == 0 ||
           cli_confirm(&acls->cli,
                       "This also deletes a deny, which may grant access (--allow keeps it). Continue?");
}

static int remove_acls(void *arg)
{
    struct acls *acls = arg;
    const struct pst_acl_deletions *deletions;
    struct pst_acl entry = PST_ACL_FILTER_INIT;
    struct acl_list list = {0};
    struct acl_args words;
    struct pst_error error;
    int code = acl_args_read(acls, false, &words);

    if (words.name_count > 0 || acls->prefix)
        entry.pattern = pattern_of(acls);
    if (acls->only_allow != acls->only_deny)
        entry.permission = acls->only_allow ? PST_ACL_ALLOW : PST_ACL_DENY;
    if (code == CLI_OK &&
        (!combine(&words, NULL, entry, &list) || !cli_connect(&acls->cli) || !confirm_denies(acls, &list)))
        code = CLI_FAILED;
    if (code == CLI_OK && acls->cli.dry_run) {
        code = preview_acl_changes(acls, &list, true);
    } else if (code == CLI_OK && pst_delete_acls(acls->cli.client, list.at, list.count, CLI_TIMEOUT_MS,
                                                 &deletions, &error) != 0) {
        acls_report_error(acls, "delete", &error);
        code = CLI_FAILED;
    } else if (code == CLI_OK) {
        code = print_acl_deletions(acls, deletions);
        pst_result_free(deletions);
    }
    free(list.topics);
    free(list.at);
    acl_args_free(&words);
    return code;
}

/* Returns whether the ACL is for one of the named users, or true if none is named. */
static bool is_listed(const struct acls *acls, const struct pst_acl *acl)
{
    for (int i = 1; i < acls->cli.argc; i++)
        if (strcmp(acl->principal, acls->cli.argv[i]) == 0 ||
            (text_starts_with(acl->principal, "User:") && strcmp(acl->principal + 5, acls->cli.argv[i]) == 0))
            return true;
    return acls->cli.argc == 1;
}

static int show_acls(void *arg)
{
    struct acls *acls = arg;
    struct pst_acl filter = PST_ACL_FILTER_INIT;
    const struct pst_acls *found;
    struct pst_error error;
    size_t listed = 0;

    if (acls->topic != NULL && acls->group != NULL)
        return cli_usage(&acls->cli, "give either -t TOPIC or -G GROUP, not both");
    if (acls->topic != NULL || acls->group != NULL) {
        filter.resource = acls->topic != NULL ? PST_ACL_TOPIC : PST_ACL_GROUP;
        filter.pattern = PST_ACL_MATCH;
        filter.name = acls->topic != NULL ? acls->topic : acls->group;
    }
    if (!cli_connect(&acls->cli))
        return CLI_FAILED;
    if (pst_describe_acls(acls->cli.client, &filter, CLI_TIMEOUT_MS, &found, &error) != 0) {
        acls_report_error(acls, "list", &error);
        return CLI_FAILED;
    }
    table_begin(&acls->cli, ACL_HEADINGS);
    for (size_t i = 0; i < found->count; i++)
        if (is_listed(acls, &found->acls[i])) {
            print_acl_outcome(acls, NULL, &found->acls[i]);
            acls_report_flaw(acls, "warning", &found->acls[i]);
            listed++;
        }
    table_end();
    if (listed == 0)
        cli_hint(&acls->cli, "no ACLs found; without an ACL only super users have access, unless the "
                             "broker sets allow.everyone.if.no.acl.found=true");
    pst_result_free(found);
    return CLI_OK;
}

static const struct cli_verb verbs[] = {{"allow", "USER OPERATION RESOURCE [NAME]...", allow},
                                        {"deny", "USER OPERATION RESOURCE [NAME]...", deny},
                                        {"list", "[USER]...", show_acls},
                                        {"delete", "USER [OPERATION] [RESOURCE] [NAME]...", remove_acls},
                                        {"check", "USER OPERATION RESOURCE [NAME]...", acls_check},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {
    .command = "acls", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_acls(int argc, char **argv)
{
    struct acls acls = {.hosts = NULL};
    int code = cli_run_command(&acls.cli, &syntax, argc, argv, &acls);

    free(acls.hosts);
    return code;
}
