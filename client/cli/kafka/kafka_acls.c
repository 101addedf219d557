/* kafka-acls. */
#include "client/cli/access/acls.h"
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"
#include "common/array.h"
#include "protocol/acl.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

static const char usage[] =
    "usage: kafka-acls --bootstrap-server HOST:PORT --list|--add|--remove [OPTION]...\n";
static const char examples[] = "  kafka-acls --bootstrap-server localhost:9092 --add --allow-principal "
                               "User:alice --producer --topic orders\n";

/* The flags that may be repeated.  The names of resources have their resource type as index. */
enum { ALLOWED = PST_ACL_TRANSACTIONAL_ID + 1, ALLOWED_HOSTS, DENIED, DENIED_HOSTS, LISTED, WORD_LISTS };

struct acl_tool {
    struct cli cli;
    bool list, add, remove, producer, consumer, idempotent, force;
    const char *cluster; /* not NULL with --cluster */
    int pattern;
    bool has_pattern;
    unsigned operations; /* one bit per operation */
    struct tool_words words[WORD_LISTS];
    struct pst_acl *acls; /* the entries or filters that the flags stand for, grouped by resource */
    size_t count, capacity;
};

/* ---- flags ---- */

static bool take_acl_word(struct acl_tool *tool, int list, const char *word)
{
    char *rest = (char *)(uintptr_t)word; /* part of argv */

    return tool_add_word(&tool->cli, &tool->words[list], tool_cut(&rest, '\0'));
}

#define DEFINE_TAKE(name, list)                                                                              \
    static bool name(void *tool, const char *word)                                                           \
    {                                                                                                        \
        return take_acl_word(tool, list, word);                                                              \
    }
DEFINE_TAKE(take_acl_topic, PST_ACL_TOPIC)
DEFINE_TAKE(take_acl_group, PST_ACL_GROUP)
DEFINE_TAKE(take_acl_transaction, PST_ACL_TRANSACTIONAL_ID)
DEFINE_TAKE(take_allowed, ALLOWED)
DEFINE_TAKE(take_allowed_host, ALLOWED_HOSTS)
DEFINE_TAKE(take_denied, DENIED)
DEFINE_TAKE(take_denied_host, DENIED_HOSTS)
DEFINE_TAKE(take_listed, LISTED)

/* DescribeConfigs is DESCRIBE_CONFIGS. */
static bool is_spelling_of(const char *word, const char *name)
{
    for (; *name != '\0'; name++) {
        if (toupper((unsigned char)*word) == *name)
            word++;
        else if (*name != '_')
            return false;
    }
    return *word == '\0';
}

static bool take_acl_operation(void *arg, const char *word)
{
    struct acl_tool *tool = arg;

    for (int code = PST_ACL_ALL; pst_acl_operation_name(code) != NULL; code++)
        if (is_spelling_of(word, pst_acl_operation_name(code))) {
            tool->operations |= ACL_BIT(code);
            return true;
        }
    cli_usage(&tool->cli, "--operation %s: expected one operation, such as Read or DescribeConfigs", word);
    return false;
}

static bool take_acl_pattern(void *arg, const char *word)
{
    static const char *const names[] = {[PST_ACL_PATTERN_ANY] = "ANY", "MATCH", "LITERAL", "PREFIXED"};
    struct acl_tool *tool = arg;

    if (tool->has_pattern) {
        cli_usage(&tool->cli,
                  "--resource-pattern-type applies to all resources; give it once, or use two commands");
        return false;
    }
    tool->has_pattern = true;
    for (tool->pattern = PST_ACL_PATTERN_ANY; tool->pattern <= PST_ACL_PREFIXED; tool->pattern++)
        if (is_spelling_of(word, names[tool->pattern]))
            return true;
    cli_usage(&tool->cli, "--resource-pattern-type %s: expected literal, prefixed, match or any", word);
    return false;
}

#define SWITCH(field) NULL, CLI_SWITCH(struct acl_tool, field)
#define CHANGES       "add,remove"
static const struct cli_flag flags[] = {
    {0, "list", SWITCH(list), NULL, "print ACLs"},
    {0, "add", SWITCH(add), NULL, "create ACLs"},
    {0, "remove", SWITCH(remove), NULL, "delete ACLs; without a principal, all of the resource"},
    {0, "topic", "NAME", CLI_EACH(take_acl_topic), NULL, "a topic, or '*'; repeat a flag for several values"},
    {0, "group", "NAME", CLI_EACH(take_acl_group), NULL, "a group"},
    {0, "transactional-id", "NAME", CLI_EACH(take_acl_transaction), NULL, "a transactional id"},
    {0, "cluster", "[kafka-cluster]", CLI_TEXT(struct acl_tool, cluster), NULL, "the cluster"},
    {0, "resource-pattern-type", "TYPE", CLI_CALL(take_acl_pattern), NULL,
     "literal (default), prefixed, match or any"},
    {0, "allow-principal", "User:NAME", CLI_EACH(take_allowed), CHANGES, "the user to allow"},
    {0, "allow-host", "ADDRESS", CLI_EACH(take_allowed_host), CHANGES, "only from this address"},
    {0, "deny-principal", "User:NAME", CLI_EACH(take_denied), CHANGES, "the user to deny"},
    {0, "deny-host", "ADDRESS", CLI_EACH(take_denied_host), CHANGES, "only from this address"},
    {0, "operation", "NAME", CLI_EACH(take_acl_operation), CHANGES, "such as Read or Write (default: All)"},
    {0, "producer", SWITCH(producer), CHANGES, "the operations that a producer needs"},
    {0, "idempotent", SWITCH(idempotent), CHANGES, "also IdempotentWrite on the cluster"},
    {0, "consumer", SWITCH(consumer), CHANGES, "the operations that a consumer needs"},
    {0, "principal", "User:NAME", CLI_EACH(take_listed), "list", "only this user's ACLs"},
    {0, "force", SWITCH(force), NULL, "do not ask before removing"},
};

static bool names_principals(const struct acl_tool *tool)
{
    return tool->words[ALLOWED].count + tool->words[DENIED].count > 0;
}

/* Returns NULL if the flags fit together.  Kafka ignores some of these flags, and then allows or removes more
 * than the user has asked for. */
static const char *find_acl_conflict(const struct acl_tool *tool)
{
    const struct tool_words *words = tool->words;
    bool has_role = tool->producer || tool->consumer;

    if (!names_principals(tool) && (tool->add || has_role || tool->operations != 0))
        return "give --allow-principal or --deny-principal";
    if ((words[ALLOWED_HOSTS].count > 0 && words[ALLOWED].count == 0) ||
        (words[DENIED_HOSTS].count > 0 && words[DENIED].count == 0))
        return "--allow-host needs --allow-principal, and --deny-host needs --deny-principal";
    if (has_role && (tool->operations != 0 || words[DENIED].count > 0))
        return "--producer and --consumer cannot be used with --operation or --deny-principal";
    if (has_role && words[PST_ACL_TOPIC].count == 0)
        return "--producer and --consumer need --topic";
    if (tool->consumer && words[PST_ACL_GROUP].count == 0)
        return "--consumer needs --group";
    if (tool->idempotent && !tool->producer)
        return "--idempotent needs --producer";
    if (tool->add && tool->pattern < PST_ACL_LITERAL)
        return "--add needs the pattern type literal or prefixed";
    if (tool->cluster != NULL && !has_role && tool->pattern == PST_ACL_PREFIXED)
        return "the cluster has no prefix; give --cluster in a separate command";
    return NULL;
}

/* ---- from flags to ACLs ---- */

static unsigned operations_of_flags(const struct acl_tool *tool, int resource)
{
    unsigned writes = tool->producer ? ACL_BIT(PST_ACL_WRITE) | ACL_BIT(PST_ACL_DESCRIBE) : 0;
    unsigned reads = tool->consumer ? ACL_BIT(PST_ACL_READ) : 0;

    if (!tool->producer && !tool->consumer)
        return tool->operations != 0 ? tool->operations : ACL_BIT(PST_ACL_ALL);
    if (resource == PST_ACL_TOPIC)
        return writes | reads | ACL_BIT(PST_ACL_DESCRIBE) | (tool->producer ? ACL_BIT(PST_ACL_CREATE) : 0);
    if (resource == PST_ACL_CLUSTER)
        return tool->idempotent ? ACL_BIT(PST_ACL_IDEMPOTENT_WRITE) : 0;
    return resource == PST_ACL_GROUP ? reads : writes;
}

static bool append_acl(struct acl_tool *tool, struct pst_acl acl)
{
    if (tool->add && acls_report_flaw(&(struct acls){.cli = tool->cli}, "nothing was created", &acl))
        return false;
    if (!ARRAY_RESERVE(tool->acls, tool->capacity, tool->count + 1)) {
        cli_error(&tool->cli, "out of memory");
        return false;
    }
    tool->acls[tool->count++] = acl;
    return true;
}

static bool append_for_principals(struct acl_tool *tool, struct pst_acl acl, int permission)
{
    const struct tool_words *users = &tool->words[permission == PST_ACL_ALLOW ? ALLOWED : DENIED];
    const struct tool_words *hosts = &tool->words[permission == PST_ACL_ALLOW ? ALLOWED_HOSTS : DENIED_HOSTS];

    acl.permission = permission;
    for (size_t i = 0; i < users->count; i++) {
        acl.principal = users->at[i];
        if (strchr(acl.principal, ':') == NULL) {
            cli_usage(&tool->cli, "write the principal as User:%s", acl.principal);
            return false;
        }
        for (size_t k = 0; k < hosts->count || k == 0; k++) {
            acl.host = hosts->count > 0 ? hosts->at[k] : ACL_EVERYWHERE;
            if (!append_acl(tool, acl))
                return false;
        }
    }
    return true;
}

static bool append_for_resource(struct acl_tool *tool, int resource, const char *name)
{
    struct pst_acl acl = PST_ACL_FILTER_INIT;

    acl.resource = resource;
    acl.name = name;
    acl.pattern = resource == PST_ACL_CLUSTER ? PST_ACL_LITERAL : tool->pattern;
    if (!names_principals(tool))
        return append_acl(tool, acl);
    for (acl.operation = PST_ACL_ALL; acl.operation <= ACL_OPERATION_MAX; acl.operation++)
        if ((operations_of_flags(tool, resource) & ACL_BIT(acl.operation)) != 0 &&
            (!append_for_principals(tool, acl, PST_ACL_DENY) ||
             !append_for_principals(tool, acl, PST_ACL_ALLOW)))
            return false;
    return true;
}

/* Fills tool->acls, and connects.  Returns the exit status. */
static int prepare_acls(struct acl_tool *tool)
{
    const char *conflict = find_acl_conflict(tool);

    if (conflict != NULL)
        return cli_usage(&tool->cli, "%s", conflict);
    for (int resource = PST_ACL_TOPIC; resource <= PST_ACL_TRANSACTIONAL_ID; resource++)
        for (size_t i = 0; i < tool->words[resource].count; i++)
            if (!append_for_resource(tool, resource, tool->words[resource].at[i]))
                return CLI_FAILED;
    if ((tool->cluster != NULL || tool->idempotent) &&
        !append_for_resource(tool, PST_ACL_CLUSTER, ACL_CLUSTER_NAME.at))
        return CLI_FAILED;
    if (tool->count == 0 && !tool->list)
        return cli_usage(&tool->cli, "give --topic, --group, --transactional-id or --cluster");
    if (tool->count == 0 && !append_acl(tool, (struct pst_acl)PST_ACL_FILTER_INIT))
        return CLI_FAILED;
    return cli_connect(&tool->cli) ? CLI_OK : CLI_FAILED;
}

/* ---- printing ---- */

static void print_resource_pattern(const char *before, const struct pst_acl *acl)
{
    cli_printf(stdout, "%sResourcePattern(resourceType=%s, name=%s, patternType=%s)", before,
               acl_code_name(ACL_FIELD_RESOURCE, acl->resource), acl->name,
               acl_code_name(ACL_FIELD_PATTERN, acl->pattern));
}

static void print_access_entry(const char *before, const struct pst_acl *acl, const char *after)
{
    fputs(before, stdout);
    cli_printf(stdout, "(principal=%s, host=%s, operation=%s, permissionType=%s)", acl->principal, acl->host,
               acl_code_name(ACL_FIELD_OPERATION, acl->operation),
               acl_code_name(ACL_FIELD_PERMISSION, acl->permission));
    puts(after);
}

static bool has_same_resource(const struct pst_acl *a, const struct pst_acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern && strcmp(a->name, b->name) == 0;
}

static void print_by_resource(const struct pst_acl *acls, size_t count, bool are_new)
{
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !has_same_resource(&acls[i - 1], &acls[i])) {
            print_resource_pattern(are_new ? "Adding ACLs for resource `" : "Current ACLs for resource `",
                                   &acls[i]);
            fputs(are_new ? "`: \n " : "`:\n", stdout);
        }
        print_access_entry("\t", &acls[i],
                           i + 1 < count && has_same_resource(&acls[i], &acls[i + 1]) ? "" : "\n");
    }
}

/* ---- actions ---- */

static int fail_acl_action(const struct acl_tool *tool, pst_err_t code, const char *text)
{
    cli_report_code(&tool->cli, code, text, "%s", tool->cli.argv[0]);
    return CLI_FAILED;
}

/* `principal` is NULL for all. */
static int list_acls_of(struct acl_tool *tool, const char *principal)
{
    const struct pst_acls *found;
    struct pst_error error;

    if (principal != NULL)
        cli_printf(stdout, "ACLs for principal `%s`\n", principal);
    for (size_t i = 0; i < tool->count; i++) {
        tool->acls[i].principal = principal;
        if (pst_describe_acls(tool->cli.client, &tool->acls[i], CLI_TIMEOUT_MS, &found, &error) != 0)
            return fail_acl_action(tool, error.code, error.text);
        print_by_resource(found->acls, found->count, false);
        pst_result_free(found);
    }
    return CLI_OK;
}

static int list_named_acls(void *arg)
{
    struct acl_tool *tool = arg;
    const struct tool_words *users = &tool->words[LISTED];
    int code = prepare_acls(tool);

    for (size_t i = 0; code == CLI_OK && (i < users->count || i == 0); i++)
        code = list_acls_of(tool, users->count > 0 ? users->at[i] : NULL);
    return code;
}

static int skip_existing_acls(struct acl_tool *tool)
{
    const struct pst_acls *found;
    struct pst_error error;
    size_t kept = 0;

    for (size_t i = 0; i < tool->count; i++) {
        if (pst_describe_acls(tool->cli.client, &tool->acls[i], CLI_TIMEOUT_MS, &found, &error) != 0)
            return fail_acl_action(tool, error.code, error.text);
        if (found->count == 0) {
            tool->acls[kept++] = tool->acls[i];
        } else {
            print_resource_pattern("Acl (pattern=", &tool->acls[i]);
            print_access_entry(", entry=", &tool->acls[i], ") already exists.");
        }
        pst_result_free(found);
    }
    tool->count = kept;
    return CLI_OK;
}

/* Sends one request, so that an allow does not take effect before its deny. */
static int add_named_acls(void *arg)
{
    struct acl_tool *tool = arg;
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    struct pst_new_acl *entries;
    int code = prepare_acls(tool);

    if (code == CLI_OK)
        code = skip_existing_acls(tool);
    if (code != CLI_OK || tool->count == 0)
        return code;
    print_by_resource(tool->acls, tool->count, true);
    entries = calloc(tool->count, sizeof *entries);
    for (size_t i = 0; entries != NULL && i < tool->count; i++)
        entries[i].acl = tool->acls[i];
    if (entries == NULL ||
        pst_create_acls(tool->cli.client, entries, tool->count, CLI_TIMEOUT_MS, &error) != 0)
        code = fail_acl_action(tool, error.code, error.text);
    for (size_t i = 0; code == CLI_OK && i < tool->count; i++)
        if (entries[i].outcome.code != 0)
            code = fail_acl_action(tool, entries[i].outcome.code, entries[i].outcome.text);
    free(entries);
    return code;
}

static int remove_named_acls(void *arg)
{
    struct acl_tool *tool = arg;
    const struct pst_acl_deletions *deletions;
    struct pst_error error;
    size_t removed = 0;
    int code = prepare_acls(tool);

    if (code != CLI_OK)
        return code;
    if (!tool->force && (isatty(STDIN_FILENO) != 1 || isatty(STDERR_FILENO) != 1))
        return cli_usage(&tool->cli, "without a terminal, --remove needs --force");
    if (!tool->force &&
        !cli_confirm(&tool->cli,
                     names_principals(tool) ? "Remove these ACLs?" : "Remove all ACLs of these resources?"))
        return CLI_FAILED;
    if (pst_delete_acls(tool->cli.client, tool->acls, tool->count, CLI_TIMEOUT_MS, &deletions, &error) != 0)
        return fail_acl_action(tool, error.code, error.text);
    for (size_t i = 0; i < deletions->count; i++) {
        removed += deletions->filters[i].acl_count;
        if (deletions->filters[i].code != 0)
            code = fail_acl_action(tool, deletions->filters[i].code, deletions->filters[i].text);
    }
    if (code == CLI_OK && removed == 0)
        cli_error(&tool->cli, "no ACL matches, so nothing was removed; --list shows the existing ones");
    pst_result_free(deletions);
    return code;
}

int kafka_acls(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"list", "", list_named_acls},
                                            {"add", "", add_named_acls},
                                            {"remove", "", remove_named_acls},
                                            {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-acls"), CLI_FLAGS(flags), .verbs = verbs};
    struct acl_tool tool = {.pattern = PST_ACL_LITERAL};
    int code = tool_read(&tool.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = tool_run_action(&tool.cli, &tool);
    for (size_t i = 0; i < WORD_LISTS; i++)
        free(tool.words[i].at);
    free(tool.acls);
    cli_end(&tool.cli);
    return code;
}
