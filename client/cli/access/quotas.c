/* penstock quotas: sets, lists and deletes client quotas. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"

#include "common/str.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

static const char usage[] =
    "usage: penstock quotas set (-u USER | -c CLIENT | -i ADDRESS) KEY=VALUE...\n"
    "       penstock quotas list [-u USER] [-c CLIENT] [-i ADDRESS]\n"
    "       penstock quotas delete (-u USER | -c CLIENT | -i ADDRESS) [KEY]...   (no KEY: all)\n"
    "\n"
    "Clients over a quota are throttled, not rejected.  The most specific quota applies.\n"
    "\n"
    "  producer_byte_rate         bytes per second that a client may produce\n"
    "  consumer_byte_rate         bytes per second that a client may consume\n"
    "  request_percentage         percentage of one thread's time that a client's requests may use\n"
    "  controller_mutation_rate   partitions per second that a client may create or delete\n"
    "  connection_creation_rate   connections per second that an address may open\n";

static const char examples[] =
    "  penstock quotas set -u alice producer_byte_rate=1048576 consumer_byte_rate=2097152\n"
    "  penstock quotas set -u '*' request_percentage=50\n"
    "  penstock quotas list\n"
    "  penstock quotas delete -u alice consumer_byte_rate\n";

#define QUOTA_KEYS 5

struct quotas {
    struct cli cli;
    struct pst_quota_entity entity;
};

static bool take_entity(const struct quotas *quotas, const char *flag, const char *value, const char **ret)
{
    if (value[0] == '\0') {
        cli_error(&quotas->cli, "--%s is empty; '*' means the default for all", flag);
        return false;
    }
    *ret = strcmp(value, "*") == 0 ? PST_QUOTA_DEFAULT : value;
    return true;
}

static bool take_quota_user(void *arg, const char *value)
{
    struct quotas *quotas = arg;

    return take_entity(quotas, "user", value, &quotas->entity.user);
}

static bool take_quota_client(void *arg, const char *value)
{
    struct quotas *quotas = arg;

    return take_entity(quotas, "client-id", value, &quotas->entity.client_id);
}

static bool take_quota_ip(void *arg, const char *value)
{
    struct quotas *quotas = arg;

    return take_entity(quotas, "ip", value, &quotas->entity.ip);
}

static const struct cli_flag flags[] = {
    {'u', "user", "USER", CLI_CALL(take_quota_user), NULL, "the user; '*' is the default for all users"},
    {'c', "client-id", "CLIENT", CLI_CALL(take_quota_client), NULL,
     "the client.id, alone or with -u; '*' is the default for all"},
    {'i', "ip", "ADDRESS", CLI_CALL(take_quota_ip), NULL, "the IP address; '*' is the default for all"},
};

/* ---- printing ---- */

static const char *shown(const char *name)
{
    return name != NULL && name[0] == '\0' ? "*" : name;
}

static struct buf *begin_entity_json(const struct pst_quota_entity *entity)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "user", str_of(shown(entity->user)));
    json_put_text(json, "client_id", str_of(shown(entity->client_id)));
    json_put_text(json, "ip", str_of(shown(entity->ip)));
    return json;
}

static void print_entity(const struct pst_quota_entity *entity)
{
    const char *const parts[][2] = {
        {"user", shown(entity->user)}, {"client_id", shown(entity->client_id)}, {"ip", shown(entity->ip)}};
    const char *between = "";

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i][1] != NULL) {
            cli_printf(stdout, "%s%s %s", between, parts[i][0], parts[i][1]);
            between = ", ";
        }
    }
    putchar('\n');
}

static void print_quotas_json(const struct pst_quota_entry *entry)
{
    struct buf *json = begin_entity_json(&entry->entity);

    json_open(json, "quotas", '{');
    for (size_t i = 0; i < entry->quota_count; i++) {
        json_put_name(json, str_of(entry->quotas[i].key));
        buf_printf(json, "%.15g", entry->quotas[i].value);
    }
    json_close(json, '}');
    json_line_end(stdout);
}

static void add_quota_rows(const struct pst_quota_entry *entry)
{
    for (size_t i = 0; i < entry->quota_count; i++) {
        table_text(shown(entry->entity.user));
        table_text(shown(entry->entity.client_id));
        table_text(shown(entry->entity.ip));
        table_text(entry->quotas[i].key);
        table_text(NULL);
        table_append("%.15g", entry->quotas[i].value);
        table_end_row();
    }
}

/* ---- arguments ---- */

static bool check_key(const struct quotas *quotas, const char *key)
{
    static const char *const keys[QUOTA_KEYS] = {"producer_byte_rate", "consumer_byte_rate",
                                                 "request_percentage", "controller_mutation_rate",
                                                 "connection_creation_rate"};
    const char *guess;

    for (size_t i = 0; i < QUOTA_KEYS; i++)
        if (strcmp(key, keys[i]) == 0)
            return true;
    guess = cli_guess(key, keys, QUOTA_KEYS);
    cli_usage(&quotas->cli,
              guess != NULL ? "there is no quota '%s', did you mean %s?" : "there is no quota '%s'", key,
              guess);
    return false;
}

static bool read_rate(const struct quotas *quotas, const char *key, const char *text, double *ret)
{
    char number[UNITS_TEXT_BYTES], *end;

    text = cli_setting_value(&quotas->cli, key, text, number);
    if (text == NULL)
        return false;
    errno = 0;
    *ret = strtod(text, &end);
    if (end != text && *end == '\0' && errno == 0 && isfinite(*ret) && *ret > 0)
        return true;
    cli_usage(&quotas->cli, "%s=%s: expected a number above 0", key, text);
    return false;
}

/* Parses KEY=VALUE arguments, or KEY alone for a removal. The '=' in argv becomes a NUL. */
static bool read_quota_changes(const struct quotas *quotas, bool remove, struct pst_quota_change *changes)
{
    for (int i = 1; i < quotas->cli.argc; i++) {
        struct pst_quota_change *change = &changes[i - 1];
        char *word = quotas->cli.argv[i], *equals = strchr(word, '=');

        if ((equals == NULL) != remove) {
            cli_usage(&quotas->cli, "%s: expected %s", word, remove ? "KEY" : "KEY=VALUE");
            return false;
        }
        if (equals != NULL)
            *equals = '\0';
        *change = (struct pst_quota_change){.key = word, .remove = remove};
        if (!check_key(quotas, word) || (!remove && !read_rate(quotas, word, equals + 1, &change->value)))
            return false;
    }
    return true;
}

static bool is_same(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Adds a removal for every quota of exactly this entity. Returns false after printing an error. */
static bool find_own_quotas(const struct quotas *quotas, struct pst_quota_change *changes, size_t *count,
                            const struct pst_quotas **ret)
{
    struct pst_error error;

    if (pst_describe_quotas(quotas->cli.client, &quotas->entity, CLI_TIMEOUT_MS, ret, &error) != 0) {
        cli_report_error(&quotas->cli, "list", &error);
        return false;
    }
    for (size_t i = 0; i < (*ret)->count; i++) {
        const struct pst_quota_entry *entry = &(*ret)->entries[i];

        if (!is_same(entry->entity.user, quotas->entity.user) ||
            !is_same(entry->entity.client_id, quotas->entity.client_id) ||
            !is_same(entry->entity.ip, quotas->entity.ip))
            continue;
        for (size_t k = 0; k < entry->quota_count && *count < QUOTA_KEYS; k++)
            changes[(*count)++] = (struct pst_quota_change){.key = entry->quotas[k].key, .remove = true};
    }
    if (*count == 0)
        cli_error(&quotas->cli, "there is no such quota; penstock quotas list shows the existing ones");
    return *count > 0;
}

/* ---- verbs ---- */

static int alter_quotas(struct quotas *quotas, bool remove)
{
    size_t count = (size_t)quotas->cli.argc - 1;
    struct pst_quota_change *changes = calloc(count + QUOTA_KEYS, sizeof *changes);
    struct pst_quota_changes all = {.entity = quotas->entity, .changes = changes};
    const char *outcome = quotas->cli.dry_run ? "would change" : "changed";
    const struct pst_quotas *own = NULL;
    struct pst_error error;
    int code = CLI_OK;

    if (quotas->entity.user == NULL && quotas->entity.client_id == NULL && quotas->entity.ip == NULL)
        code = cli_usage(&quotas->cli, "give -u USER, -c CLIENT or -i ADDRESS");
    else if (quotas->entity.ip != NULL && (quotas->entity.user != NULL || quotas->entity.client_id != NULL))
        code = cli_usage(&quotas->cli, "-i cannot be combined with -u or -c");
    else if (changes == NULL || !read_quota_changes(quotas, remove, changes))
        code = CLI_USAGE;
    else if (!cli_connect(&quotas->cli) || (count == 0 && !find_own_quotas(quotas, changes, &count, &own)))
        code = CLI_FAILED;
    all.change_count = count;
    if (code == CLI_OK &&
        pst_alter_quotas(quotas->cli.client, &all, 1, quotas->cli.dry_run, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&quotas->cli, quotas->cli.argv[0], &error);
        code = CLI_FAILED;
    } else if (code == CLI_OK && all.outcome.code != 0) {
        cli_report_code(&quotas->cli, all.outcome.code, all.outcome.text, "%s", quotas->cli.argv[0]);
        code = CLI_FAILED;
    }
    if (code == CLI_OK && !quotas->cli.quiet && quotas->cli.json) {
        json_put_text(begin_entity_json(&quotas->entity), "outcome", str_of(outcome));
        json_line_end(stdout);
    } else if (code == CLI_OK && !quotas->cli.quiet) {
        printf("%s ", outcome);
        print_entity(&quotas->entity);
    }
    pst_result_free(own);
    free(changes);
    return code;
}

static int set_quotas(void *arg)
{
    struct quotas *quotas = arg;

    return cli_check_quota_entity(&quotas->cli, &quotas->entity) ? alter_quotas(quotas, false) : CLI_USAGE;
}

static int delete_quotas(void *arg)
{
    return alter_quotas(arg, true);
}

static int list_quotas(void *arg)
{
    struct quotas *quotas = arg;
    const struct pst_quotas *found;
    struct pst_error error;

    if (!cli_connect(&quotas->cli))
        return CLI_FAILED;
    if (pst_describe_quotas(quotas->cli.client, &quotas->entity, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&quotas->cli, "list", &error);
        return CLI_FAILED;
    }
    table_begin(&quotas->cli, "USER,CLIENT,IP,QUOTA,>VALUE");
    for (size_t i = 0; i < found->count; i++) {
        if (cli_lists_names(&quotas->cli))
            print_entity(&found->entries[i].entity);
        else
            (quotas->cli.json ? print_quotas_json : add_quota_rows)(&found->entries[i]);
    }
    table_end();
    if (found->count == 0)
        cli_hint(&quotas->cli, "no quotas found");
    pst_result_free(found);
    return CLI_OK;
}

static const struct cli_verb verbs[] = {{"set", "KEY=VALUE...", set_quotas},
                                        {"list", "", list_quotas},
                                        {"delete", "[KEY]...", delete_quotas},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "quotas",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(flags),
                                         .without = "t",
                                         .verbs = verbs};

int cli_quotas(int argc, char **argv)
{
    struct quotas quotas = {.entity = {.user = NULL, .client_id = NULL, .ip = NULL}};

    return cli_run_command(&quotas.cli, &syntax, argc, argv, &quotas);
}
