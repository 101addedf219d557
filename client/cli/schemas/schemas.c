/* penstock schemas reads and changes a schema registry through its REST API. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/registry_settings.h"
#include "client/cli/core/table.h"
#include "client/cli/schemas/next_id.h"
#include "client/cli/schemas/schema_import.h"
#include "client/cli/schemas/schema_lines.h"
#include "common/array_length.h"
#include "common/minmax.h"
#include "common/text/extension.h"
#include "common/utf8.h"
#include "protocol/error_texts.h"

#include <errno.h>
#include <inttypes.h>
#include <strings.h>

#define SCHEMA_FILE_BYTES_MAX (1u << 20)
#define GIVEN_REFERENCES_MAX  100u
#define SCAN_MARGIN           1000 /* for ids that producers have cached, but that no record has */

static const char schemas_usage[] =
    "usage: penstock schemas list [SUBJECT] [--deleted]\n"
    "       penstock schemas describe SCHEMA\n"
    "       penstock schemas compare SCHEMA [SCHEMA]\n"
    "       penstock schemas check SUBJECT FILE\n"
    "       penstock schemas register SUBJECT FILE\n"
    "       penstock schemas delete SUBJECT[@VERSION] [--permanent]\n"
    "       penstock schemas compatibility [SUBJECT] [--set LEVEL] [--policy POLICY]\n"
    "       penstock schemas import URL [--source FILE] [--dry-run]\n"
    "       penstock schemas next-id [N] [--scan]\n"
    "\n"
    "SCHEMA is an id, SUBJECT or SUBJECT@VERSION, and the FILE - is standard input. list shows the\n"
    "subjects, or the versions of one. compare with one version shows what that version changed. check\n"
    "exits with status 1 if the schema is invalid or incompatible.\n"
    "\n"
    "import copies the registry at URL with its ids, and can be repeated. next-id shows or raises the id\n"
    "of the next new schema: raise it after the topic _schemas was lost or restored.\n";

static const char schemas_examples[] =
    "  echo '\"int\"' | penstock schemas register counts-value - --type avro\n"
    "  echo '\"long\"' >count.avsc && penstock schemas check counts-value count.avsc\n"
    "  penstock schemas register counts-value count.avsc\n"
    "  penstock schemas compare counts-value\n"
    "  penstock schemas compatibility counts-value --set FULL\n"
    "  penstock schemas import https://registry.example.com --dry-run\n"
    "  penstock schemas next-id --scan\n";

struct schemas_command {
    struct cli cli;
    struct registry_client registry;
    const char *url, *type, *level, *policy, *source_config, *topic;
    const char *references[GIVEN_REFERENCES_MAX];
    size_t reference_count;
    bool with_deleted, is_permanent, scans;
};

/* Reads SUBJECT or SUBJECT@VERSION. The version is 0 if there is none, and may be SCHEMA_LATEST. */
static struct str split_subject_version(const char *text, int64_t *ret_version)
{
    const char *sign = strrchr(text, '@');
    int64_t version = SCHEMA_LATEST;

    *ret_version = 0;
    if (sign == NULL)
        return str_of(text);
    if (strcmp(sign, "@latest") != 0 && (!str_parse_i64(str_of(sign + 1), &version) || version < 1))
        return str_of(text);
    *ret_version = version;
    return str_of_bytes(text, (size_t)(sign - text));
}

static bool take_schema_reference(void *arg, const char *value)
{
    struct schemas_command *command = arg;

    if (strchr(value, '=') == NULL || command->reference_count == GIVEN_REFERENCES_MAX) {
        cli_error(&command->cli, "--reference takes NAME=SUBJECT[@VERSION], at most %u times",
                  GIVEN_REFERENCES_MAX);
        return false;
    }
    command->references[command->reference_count++] = value;
    return true;
}

static const struct cli_flag schemas_flags[] = {
    {'r', "registry", "URL", CLI_TEXT(struct schemas_command, url), NULL,
     "the registry (default: the setting schema.registry.url, or http://HOST:9644/registry for a broker at "
     "HOST:9092)"},
    {0, "deleted", NULL, CLI_SWITCH(struct schemas_command, with_deleted), "list",
     "include what is softly deleted"},
    {0, "type", "TYPE", CLI_TEXT(struct schemas_command, type), "check,register",
     "avro, protobuf or json (default: avro for .avsc, protobuf for .proto)"},
    {0, "reference", "NAME=SUBJECT", CLI_EACH(take_schema_reference), "check,register",
     "the subject, optionally with @VERSION, that has a type, import or $ref; can be repeated"},
    {0, "permanent", NULL, CLI_SWITCH(struct schemas_command, is_permanent), "delete",
     "remove what is softly deleted; its records can then no longer be decoded"},
    {0, "set", "LEVEL", CLI_TEXT(struct schemas_command, level), "compatibility",
     "BACKWARD, FORWARD or FULL, each also with _TRANSITIVE; NONE; or default"},
    {0, "policy", "POLICY", CLI_TEXT(struct schemas_command, policy), "compatibility",
     "STRICT, or LENIENT, with which any JSON Schema may gain and lose optional properties; --set default "
     "removes the policy too"},
    {0, "source", "FILE", CLI_TEXT(struct schemas_command, source_config), "import",
     "the login and TLS settings for URL, which gets none from -X, -F or a profile"},
    {0, "scan", NULL, CLI_SWITCH(struct schemas_command, scans), "next-id",
     "read all records, and raise the next id to 1000 above their highest"},
    {'t', "topic", "TOPIC", CLI_TEXT(struct schemas_command, topic), "next-id", "scan only this topic"},
};

static struct str optional_subject(const struct cli *cli)
{
    return cli->argc > 1 ? str_of(cli->argv[1]) : str_null();
}

/* ---- list, show and compare ---- */

static struct buf *begin_version_line(const struct json_node *version)
{
    struct buf *json = json_line_begin();

    registry_copy_member(json, version, "subject");
    registry_copy_member(json, version, "version");
    registry_copy_member(json, version, "id");
    json_put_text(json, "type", registry_text(version, "schemaType", "AVRO"));
    return json;
}

/* A numbered version may be softly deleted. Returns NULL after printing an error. */
static const struct json_node *get_subject_version(const struct registry_client *registry, struct str subject,
                                                   int64_t number)
{
    const char *path = number > 0 ? registry_version_path(registry, subject, number, "?deleted=true")
                                  : registry_version_path(registry, subject, SCHEMA_LATEST, "");

    return registry_do(registry, "GET", path, NULL);
}

static bool add_version_row(const struct registry_client *registry, struct str subject, int64_t number)
{
    const struct json_node *version = get_subject_version(registry, subject, number);

    if (version == NULL)
        return false;
    table_str(registry_text(version, "subject", ""));
    table_number(number);
    table_number(registry_number(json_tree_get(version, "id")));
    table_str(registry_text(version, "schemaType", "AVRO"));
    table_end_row();
    return true;
}

static int run_schemas_list(void *arg)
{
    const struct schemas_command *command = arg;
    const struct registry_client *registry = &command->registry;
    struct str subject = optional_subject(&command->cli);
    const struct json_node *list;
    char rest[32];

    snprintf(rest, sizeof rest, "%s?deleted=%s", str_is_null(subject) ? "" : "/versions",
             command->with_deleted ? "true" : "false");
    list = registry_get_list(registry, registry_path(registry, "/subjects", subject, rest));
    if (list == NULL)
        return CLI_FAILED;
    table_begin(&command->cli, str_is_null(subject) ? "*SUBJECT:subject"
                                                    : "SUBJECT:subject,>VERSION:version,>ID:id,TYPE:type");
    for (const struct json_node *item = list->first; item != NULL; item = item->next) {
        if (str_is_null(subject)) {
            table_str(item->text);
            table_end_row();
        } else if (cli_lists_names(&command->cli)) {
            cli_printf(stdout, "%.*s@%" PRId64 "\n", STR_FORMAT(subject), registry_number(item));
        } else if (!add_version_row(registry, subject, registry_number(item))) {
            return CLI_FAILED;
        }
    }
    table_end();
    if (list->count == 0)
        cli_hint(&command->cli, "there are no subjects; add one with penstock schemas register");
    return CLI_OK;
}

static const struct json_node *get_named_schema(const struct registry_client *registry, const char *name)
{
    int64_t id, version;
    struct str subject = split_subject_version(name, &version);

    if (str_parse_i64(str_of(name), &id))
        return registry_do(registry, "GET", registry_id_path(registry, id, ""), NULL);
    return get_subject_version(registry, subject, version);
}

static int run_schemas_show(void *arg)
{
    const struct schemas_command *command = arg;
    const struct json_node *schema = get_named_schema(&command->registry, command->cli.argv[1]);

    if (schema == NULL)
        return CLI_FAILED;
    if (command->cli.json) {
        struct buf *json = begin_version_line(schema);

        registry_copy_member(json, schema, "references");
        registry_copy_member(json, schema, "schema");
        json_line_end(stdout);
    } else {
        schema_lines_print(&command->registry, schema);
    }
    return CLI_OK;
}

static const struct json_node *get_previous_version(const struct registry_client *registry,
                                                    const struct json_node *version)
{
    struct str subject = registry_text(version, "subject", NULL);
    int64_t number = registry_number(json_tree_get(version, "version"));
    const struct json_node *numbers = NULL;
    int64_t previous = 0;

    if (number > 1) {
        numbers = registry_get_list(registry,
                                    registry_path(registry, "/subjects", subject, "/versions?deleted=false"));
        if (numbers == NULL)
            return NULL;
    }
    for (const struct json_node *item = json_tree_first(numbers); item != NULL; item = item->next) {
        if (registry_number(item) < number && registry_number(item) > previous)
            previous = registry_number(item);
    }
    if (previous > 0)
        return get_subject_version(registry, subject, previous);
    cli_error(registry->cli, "there is no earlier version; name a second schema");
    return NULL;
}

static int run_schemas_compare(void *arg)
{
    const struct schemas_command *command = arg;
    const struct cli *cli = &command->cli;
    const struct json_node *after = get_named_schema(&command->registry, cli->argv[cli->argc - 1]);
    const struct json_node *before;

    if (after == NULL)
        return CLI_FAILED;
    before = cli->argc == 3 ? get_named_schema(&command->registry, cli->argv[1])
                            : get_previous_version(&command->registry, after);
    if (before == NULL)
        return CLI_FAILED;
    schema_lines_compare(&command->registry, before, after);
    return CLI_OK;
}

/* ---- check and register ---- */

/* Returns NULL if the type is unknown. Both Avro and JSON Schema are kept in .json files. */
static const char *type_of_schema_file(const char *given, const char *path)
{
    static const char *const types[] = {"AVRO", "PROTOBUF", "JSON"};

    if (given == NULL && path_has_extension(path, ".avsc"))
        return "AVRO";
    if (given == NULL)
        return path_has_extension(path, ".proto") ? "PROTOBUF" : NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++) {
        if (strcasecmp(given, types[i]) == 0)
            return types[i];
    }
    return NULL;
}

/* Returns a null string after printing an error. */
static struct str read_schema_file(const struct registry_client *registry, const char *path)
{
    char *text = registry_require_memory(arena_alloc(registry->arena, SCHEMA_FILE_BYTES_MAX));
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t length = file == NULL ? 0 : fread(text, 1, SCHEMA_FILE_BYTES_MAX, file);
    struct str schema = str_null(), content = str_of_bytes(text, length);
    const char *fault = utf8_take_mark(&content);

    if (file == NULL || ferror(file) || fault != NULL)
        cli_error(registry->cli, "%s: %s", path, fault != NULL ? fault : strerror(errno));
    else if (length == SCHEMA_FILE_BYTES_MAX || !utf8_is_valid(content))
        cli_error(registry->cli, "%s: expected less than 1 MB of UTF-8 text", path);
    else
        schema = content;
    if (file != NULL && file != stdin)
        fclose(file);
    return schema;
}

static void put_given_reference(struct buf *json, const char *text)
{
    size_t name_length = strcspn(text, "=");
    int64_t version;

    json_open(json, NULL, '{');
    json_put_text(json, "name", str_of_bytes(text, name_length));
    json_put_text(json, "subject", split_subject_version(text + name_length + 1, &version));
    json_put_number(json, "version", version == 0 ? SCHEMA_LATEST : version);
    json_close(json, '}');
}

/* A registry checks the defaults of Avro's fields only with `normalize`, because some serializers register
 * wrong ones. Returns the complaint of such a check, or a null string. */
static struct str find_unfit_default(const struct registry_client *registry, struct str subject,
                                     const char *body)
{
    const char *path = registry_path(registry, "/compatibility/subjects", subject,
                                     "/versions/latest?verbose=true&normalize=true");
    const struct json_node *message =
        json_tree_first(json_tree_get(registry_try(registry, "POST", path, body).json, "messages"));
    struct str text = message == NULL ? STR_LITERAL("") : message->text;

    return str_take_prefix(&text, INVALID_SCHEMA_TEXT) ? text : str_null();
}

/* Returns an exit status. */
static int post_schema_file(const struct schemas_command *command, const char *root, const char *rest,
                            const struct json_node **ret)
{
    const struct registry_client *registry = &command->registry;
    const struct cli *cli = &command->cli;
    const char *type = type_of_schema_file(command->type, cli->argv[2]);
    struct str text, unfit = str_null();
    const char *body;
    struct buf json;

    *ret = NULL;
    if (type == NULL)
        return cli_usage(cli, "give the schema's type: --type avro, protobuf or json");
    text = read_schema_file(registry, cli->argv[2]);
    if (str_is_null(text))
        return CLI_FAILED;
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_put_text(&json, "schemaType", str_of(type));
    json_put_text(&json, "schema", text);
    json_open(&json, "references", '[');
    for (size_t i = 0; i < command->reference_count; i++)
        put_given_reference(&json, command->references[i]);
    json_close(&json, ']');
    json_close(&json, '}');
    body = registry_keep_text(registry, &json);
    if (strcmp(type, "AVRO") == 0 && strstr(body, "default") != NULL)
        unfit = find_unfit_default(registry, str_of(cli->argv[1]), body);
    *ret = registry_do(registry, "POST", registry_path(registry, root, str_of(cli->argv[1]), rest), body);
    if (!str_is_null(unfit) && *ret != NULL && !json_tree_is(json_tree_get(*ret, "is_compatible"), 'f'))
        cli_error(cli,
                  "warning: %.*s; correct the default, or consumers may fail on records that lack the field",
                  STR_FORMAT(unfit));
    return *ret == NULL ? CLI_FAILED : CLI_OK;
}

static int run_schemas_check(void *arg)
{
    const struct schemas_command *command = arg;
    const struct cli *cli = &command->cli;
    const struct json_node *verdict;
    int code = post_schema_file(command, "/compatibility/subjects", "/versions?verbose=true", &verdict);
    bool fits = json_tree_is(json_tree_get(verdict, "is_compatible"), 't');

    if (code != CLI_OK)
        return code;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "subject", str_of(cli->argv[1]));
        json_put_bool(json, "compatible", fits);
        registry_copy_member(json, verdict, "messages");
        json_line_end(stdout);
    } else if (!fits || !cli->quiet) {
        const struct json_node *reason = json_tree_first(json_tree_get(verdict, "messages"));

        cli_printf(stdout, "the schema is %s with %s\n", fits ? "compatible" : "incompatible", cli->argv[1]);
        for (; reason != NULL; reason = reason->next)
            cli_printf(stdout, "  %.*s\n", STR_FORMAT(reason->text));
    }
    return fits ? CLI_OK : CLI_FAILED;
}

static int run_schemas_register(void *arg)
{
    const struct schemas_command *command = arg;
    const struct cli *cli = &command->cli;
    const struct json_node *registered;
    int code;

    if (cli->dry_run) {
        code = run_schemas_check(arg);
        if (code == CLI_OK)
            cli_print_preview(cli, "register in", "subject", cli->argv[1], 0, NULL);
        return code;
    }
    code = post_schema_file(command, "/subjects", "/versions", &registered);
    if (code != CLI_OK || cli->quiet)
        return code;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "subject", str_of(cli->argv[1]));
        registry_copy_member(json, registered, "id");
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "registered in %s with id %" PRId64 "\n", cli->argv[1],
                   registry_number(json_tree_get(registered, "id")));
    }
    return CLI_OK;
}

/* ---- the other verbs ---- */

static int preview_schema_deletion(const struct schemas_command *command, struct str subject, int64_t version)
{
    const struct registry_client *registry = &command->registry;
    const char *rest = command->is_permanent ? "/versions?deleted=true" : "/versions?deleted=false";
    const struct json_node *found =
        version == 0
            ? registry_get_list(registry, registry_path(registry, "/subjects", subject, rest))
            : registry_do(registry, "GET",
                          registry_version_path(registry, subject, version, strchr(rest, '?')), NULL);

    if (found == NULL)
        return CLI_FAILED;
    cli_print_preview(&command->cli, "delete", "schema", command->cli.argv[1],
                      version == 0 ? (int64_t)found->count : 1, "versions");
    return CLI_OK;
}

static int run_schemas_delete(void *arg)
{
    const struct schemas_command *command = arg;
    const struct registry_client *registry = &command->registry;
    const struct cli *cli = &command->cli;
    const char *query = command->is_permanent ? "?permanent=true" : "";
    int64_t version;
    struct str subject = split_subject_version(cli->argv[1], &version);
    const char *path = version == 0 ? registry_path(registry, "/subjects", subject, query)
                                    : registry_version_path(registry, subject, version, query);

    if (version == SCHEMA_LATEST) /* a repeated request would delete a second version */
        return cli_usage(cli, "give the number of the version; penstock schemas list SUBJECT shows it");
    if (cli->dry_run)
        return preview_schema_deletion(command, subject, version);
    if (command->is_permanent &&
        !cli_confirm(cli,
                     "Records with these schemas can then no longer be decoded. Delete them permanently?"))
        return CLI_FAILED;
    if (registry_do(registry, "DELETE", path, NULL) == NULL)
        return CLI_FAILED;
    cli_print_done(cli, "deleted", "schema", cli->argv[1]);
    return CLI_OK;
}

static bool set_compatibility_level(const struct registry_client *registry, struct str subject,
                                    const char *level)
{
    const char *path = registry_path(registry, "/config", subject, "");
    struct json_node *own;
    struct buf json;

    if (strcasecmp(level, "default") == 0)
        return registry_get_optional(registry, path, &own) &&
               (own == NULL || registry_do(registry, "DELETE", path, NULL) != NULL);
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_put_text(&json, "compatibility", str_of(level));
    json_close(&json, '}');
    return registry_do(registry, "PUT", path, registry_keep_text(registry, &json)) != NULL;
}

static bool set_compatibility_policy(const struct registry_client *registry, struct str subject,
                                     const char *policy)
{
    char body[64];

    if (registry->cli->dry_run) {
        cli_print_preview(registry->cli, "set the policy to", "policy", policy, 0, NULL);
        return true;
    }
    snprintf(body, sizeof body, "{\"compatibilityPolicy\":\"%s\"}", policy);
    return registry_do(registry, "PUT", registry_path(registry, "/config", subject, ""), body) != NULL;
}

/* Scripts read the level, so the policy goes to standard error. */
static void print_compatibility(const struct schemas_command *command, const struct json_node *config)
{
    struct str level = registry_text(config, "compatibilityLevel", "");
    struct str policy = registry_text(config, "compatibilityPolicy", NULL);

    if (command->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "subject", optional_subject(&command->cli));
        json_put_text(json, "compatibility", level);
        if (!str_is_null(policy))
            json_put_text(json, "policy", policy);
        json_line_end(stdout);
    } else if (!command->cli.quiet || (command->level == NULL && command->policy == NULL)) {
        cli_printf(stdout, "%.*s\n", STR_FORMAT(level));
        if (!str_is_null(policy) && !command->cli.quiet)
            cli_error(&command->cli, "the policy for JSON Schema is %.*s", STR_FORMAT(policy));
    }
}

static int preview_compatibility_level(const struct cli *cli, const char *level)
{
    static const char *const levels[] = {
        "BACKWARD",           "FORWARD",         "FULL", "BACKWARD_TRANSITIVE",
        "FORWARD_TRANSITIVE", "FULL_TRANSITIVE", "NONE", "default"};

    for (size_t i = 0; i < ARRAY_LENGTH(levels); i++) {
        if (strcasecmp(level, levels[i]) == 0) {
            cli_print_preview(cli, "set the level to", "compatibility", levels[i], 0, NULL);
            return CLI_OK;
        }
    }
    cli_error(cli, "%s is not a level; penstock schemas compatibility --help lists them", level);
    return CLI_FAILED;
}

static int run_schemas_compatibility(void *arg)
{
    const struct schemas_command *command = arg;
    const struct registry_client *registry = &command->registry;
    struct str subject = optional_subject(&command->cli);
    const struct json_node *config;

    if (command->policy != NULL && strcasecmp(command->policy, "STRICT") != 0 &&
        strcasecmp(command->policy, "LENIENT") != 0)
        return cli_usage(&command->cli, "--policy %s: expected STRICT or LENIENT", command->policy);
    if (command->level != NULL && !command->cli.dry_run &&
        !set_compatibility_level(registry, subject, command->level))
        return CLI_FAILED;
    if (command->policy != NULL && !set_compatibility_policy(registry, subject, command->policy))
        return CLI_FAILED;
    config = registry_do(registry, "GET",
                         registry_path(registry, "/config", subject, "?defaultToGlobal=true"), NULL);
    if (config == NULL)
        return CLI_FAILED;
    if (command->level != NULL && command->cli.dry_run)
        return preview_compatibility_level(&command->cli, command->level);
    if (command->policy == NULL || !command->cli.dry_run)
        print_compatibility(command, config);
    return CLI_OK;
}

static int run_schemas_import(void *arg)
{
    struct schemas_command *command = arg;
    struct registry_client source = {
        .cli = &command->cli, .arena = command->registry.arena, .is_source = true};
    int code;

    if (command->source_config != NULL && !cli_load_settings(&command->cli, command->source_config))
        return CLI_USAGE;
    code = registry_client_open(&source, command->cli.argv[1]);
    return code == CLI_OK ? schema_import_run(&source, &command->registry, command->cli.dry_run) : code;
}

static void print_next_schema_id(const struct schemas_command *command, int64_t next, int64_t highest)
{
    if (command->cli.json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "next_id", next);
        if (command->scans)
            json_put_number(json, "highest_in_records", highest);
        json_line_end(stdout);
        return;
    }
    if (highest > 0)
        printf("the highest id in the records is %" PRId64 "\n", highest);
    else if (command->scans)
        puts("no record has a schema id");
    printf("the next id %s %" PRId64 "\n", command->cli.dry_run ? "would be" : "is", next);
}

static int run_schemas_next_id(void *arg)
{
    struct schemas_command *command = arg;
    struct cli *cli = &command->cli;
    int64_t wanted = 0, highest = 0, next;

    if (cli->argc > 1 && !cli_number(cli, "next-id", cli->argv[1], 1, INT32_MAX, &wanted))
        return CLI_USAGE;
    if (command->topic != NULL && !command->scans)
        return cli_usage(cli, "--topic needs --scan");
    next = next_id_raise(&command->registry, wanted);
    if (next > 0 && command->scans)
        highest = next_id_scan_records(cli, command->topic);
    if (highest > 0)
        next = next_id_raise(&command->registry, max_i64(wanted, highest + SCAN_MARGIN));
    if (next == 0 || highest < 0)
        return CLI_FAILED;
    print_next_schema_id(command, next, highest);
    return CLI_OK;
}

int cli_schemas(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {
        {"list", "[SUBJECT]", run_schemas_list},
        {"describe", "SCHEMA", run_schemas_show},
        {"compare", "SCHEMA [SCHEMA]", run_schemas_compare},
        {"check", "SUBJECT FILE", run_schemas_check},
        {"register", "SUBJECT FILE", run_schemas_register},
        {"delete", "SUBJECT[@VERSION]", run_schemas_delete},
        {"compatibility", "[SUBJECT]", run_schemas_compatibility},
        {"import", "URL", run_schemas_import},
        {"next-id", "[N]", run_schemas_next_id},
        {NULL, NULL, NULL},
    };
    static const struct cli_syntax syntax = {.command = "schemas",
                                             .usage = schemas_usage,
                                             .examples = schemas_examples,
                                             CLI_FLAGS(schemas_flags),
                                             .verbs = verbs};
    struct schemas_command command = {0};
    int code;

    command.registry.cli = &command.cli;
    command.registry.arena = registry_require_memory(arena_new(SIZE_MAX / 2));
    cli_registry_set("schema.registry.timeout.ms", STR_LITERAL("30s")); /* the first change creates a topic */
    code = cli_read(&command.cli, &syntax, argc, argv, &command);
    if (code == CLI_OK && command.cli.argc > 0)
        code = registry_client_open(&command.registry, command.url);
    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    arena_free(command.registry.arena);
    cli_end(&command.cli);
    return code;
}
