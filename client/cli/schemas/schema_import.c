/* The import first compares both registries, and changes nothing if they conflict. Then it reserves the ids
 * and writes what is missing, so a second run completes an interrupted one. */
#include "client/cli/schemas/schema_import.h"

#include "client/cli/core/json_line.h"
#include "client/cli/schemas/next_id.h"

#include <inttypes.h>

#define STILL_REFERENCED 42206

struct imported_version {
    int64_t number;
    const struct json_node *missing; /* the source's response, if the target lacks the version */
    bool needs_deletion;
};

struct imported_subject {
    struct str name; /* null for the global settings */
    struct imported_version *versions;
    size_t version_count;
    const char *config; /* the request, if the settings differ */
    struct str mode;    /* after the import; null: the global one */
    bool needs_change;
    bool is_one_write; /* the target has no live version, and lacks nothing but the only one */
    bool is_in_import_mode;
};

struct schema_import {
    const struct registry_client *source, *target;
    struct imported_subject global, *subjects;
    size_t subject_count;
    const struct json_node *names; /* of all subjects of the source */
    int64_t highest_id;
    int64_t copied, present, deleted, settings, conflicts, skipped;
};

/* ---- the plan ---- */

static bool is_same_registered_schema(const struct json_node *a, const struct json_node *b)
{
    const struct json_node *of_a = json_tree_get(a, "references");
    const struct json_node *of_b = json_tree_get(b, "references");

    if (!str_equal(registry_text(a, "schema", ""), registry_text(b, "schema", "")) ||
        !str_equal(registry_text(a, "schemaType", "AVRO"), registry_text(b, "schemaType", "AVRO")))
        return false;
    if (json_tree_first(of_a) == NULL || json_tree_first(of_b) == NULL)
        return json_tree_first(of_a) == json_tree_first(of_b);
    return json_tree_compare(of_a, of_b) == 0;
}

static bool plan_version_copy(struct schema_import *import, struct str subject,
                              struct imported_version *version)
{
    const struct registry_client *target = import->target;
    const char *path = registry_version_path(target, subject, version->number, "?deleted=true");
    const struct json_node *theirs = registry_do(import->source, "GET", path, NULL);
    int64_t id = registry_number(json_tree_get(theirs, "id"));
    struct json_node *ours;
    bool has_other_id;

    if (theirs == NULL || !registry_get_optional(target, path, &ours))
        return false;
    if (id == 0 || id >= INT32_MAX) {
        cli_error(target->cli, "the source: %s has no usable id", path);
        return false;
    }
    if (id > import->highest_id)
        import->highest_id = id;
    version->missing = ours == NULL ? theirs : NULL;
    has_other_id = ours != NULL && registry_number(json_tree_get(ours, "id")) != id;
    if (ours == NULL && !registry_get_optional(target, registry_id_path(target, id, ""), &ours))
        return false;
    if (has_other_id || (ours != NULL && !is_same_registered_schema(ours, theirs))) {
        cli_error(target->cli, "%.*s@%" PRId64 " has the id %" PRId64 " in the source, but %s here",
                  STR_FORMAT(subject), version->number, id,
                  has_other_id ? "another id" : "another schema has that id");
        import->conflicts++;
    }
    return true;
}

static bool lists_version_number(const struct json_node *numbers, int64_t number)
{
    const struct json_node *item = json_tree_first(numbers);

    while (item != NULL && registry_number(item) != number)
        item = item->next;
    return item != NULL;
}

static bool plan_subject_versions(struct schema_import *import, struct imported_subject *subject)
{
    const struct registry_client *source = import->source;
    const char *live_path = registry_path(source, "/subjects", subject->name, "/versions");
    const struct json_node *all = registry_get_list(
        source, registry_path(source, "/subjects", subject->name, "/versions?deleted=true"));
    struct json_node *live_there, *live_here;

    if (all == NULL || !registry_get_optional(source, live_path, &live_there) ||
        !registry_get_optional(import->target, live_path, &live_here))
        return false;
    subject->versions =
        registry_require_memory(arena_array(source->arena, all->count, sizeof *subject->versions));
    for (const struct json_node *item = all->first; item != NULL; item = item->next) {
        struct imported_version *version = &subject->versions[subject->version_count++];

        version->number = registry_number(item);
        if (!plan_version_copy(import, subject->name, version))
            return false;
        if (!lists_version_number(live_there, version->number))
            version->needs_deletion =
                version->missing != NULL || lists_version_number(live_here, version->number);
        import->copied += version->missing != NULL;
        import->present += version->missing == NULL;
        import->deleted += version->needs_deletion;
        subject->needs_change |= version->missing != NULL || version->needs_deletion;
        subject->is_one_write =
            all->count == 1 && live_here == NULL && version->missing != NULL && !version->needs_deletion;
    }
    return true;
}

static bool is_supported_policy(const struct json_node *setting)
{
    return setting != NULL && str_equal_text(setting->name, "compatibilityPolicy") &&
           str_list_has(STR_LITERAL("STRICT,LENIENT"), setting->text);
}

static void report_unsupported_settings(struct schema_import *import, const char *path,
                                        const struct json_node *config)
{
    const struct str unsupported =
        STR_LITERAL("alias,compatibilityGroup,compatibilityPolicy,defaultMetadata,"
                    "overrideMetadata,defaultRuleSet,overrideRuleSet,validateFields,validateRules");

    for (const struct json_node *one = json_tree_first(config); one != NULL; one = one->next) {
        if (one->kind == 'n' || one->kind == 'f' || !str_list_has(unsupported, one->name) ||
            is_supported_policy(one))
            continue;
        cli_error(import->target->cli, "skipped %.*s of %s: Penstock does not support this setting",
                  STR_FORMAT(one->name), path);
        import->skipped++;
    }
}

static bool plan_subject_config(struct schema_import *import, struct imported_subject *subject)
{
    const char *path = registry_path(import->source, "/config", subject->name, "");
    struct json_node *theirs, *ours;
    const struct json_node *normalize, *policy;
    struct str level;
    struct buf json;
    bool differs;

    if (!registry_get_optional(import->source, path, &theirs) ||
        !registry_get_optional(import->target, path, &ours))
        return false;
    report_unsupported_settings(import, path, theirs);
    level = registry_text(theirs, "compatibilityLevel", NULL);
    normalize = json_tree_get(theirs, "normalize");
    differs = !str_is_null(level) && !str_equal(level, registry_text(ours, "compatibilityLevel", NULL));
    if (normalize != NULL && normalize->kind != 'n')
        differs |= !json_tree_is(json_tree_get(ours, "normalize"), normalize->kind);
    policy = json_tree_get(theirs, "compatibilityPolicy");
    if (is_supported_policy(policy))
        differs |= !str_equal(policy->text, registry_text(ours, "compatibilityPolicy", NULL));
    if (!differs)
        return true;
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_put_text(&json, "compatibility", level);
    registry_copy_member(&json, theirs, "normalize");
    if (is_supported_policy(policy))
        json_put_text(&json, "compatibilityPolicy", policy->text);
    json_close(&json, '}');
    subject->config = registry_keep_text(import->target, &json);
    subject->needs_change = true;
    subject->is_one_write = false;
    import->settings++;
    return true;
}

/* Some registries report READWRITE for every subject, so only READONLY is copied. */
static bool plan_subject_mode(struct schema_import *import, struct imported_subject *subject)
{
    const char *path = registry_path(import->source, "/mode", subject->name, "");
    struct json_node *theirs, *ours;
    struct str old;

    if (!registry_get_optional(import->source, path, &theirs) ||
        !registry_get_optional(import->target, path, &ours))
        return false;
    old = registry_text(ours, "mode", NULL);
    if (str_equal_text(registry_text(theirs, "mode", NULL), "READONLY"))
        subject->mode = STR_LITERAL("READONLY");
    else if (!str_equal_text(old, "IMPORT"))
        subject->mode = old;
    if (!str_equal(subject->mode, old)) {
        subject->needs_change = true;
        subject->is_one_write = false;
        import->settings++;
    }
    return true;
}

/* Records may still carry the ids of permanently deleted schemas. */
static bool plan_highest_id(struct schema_import *import)
{
    const struct registry_client *source = import->source;
    struct json_node *schema = NULL;
    int64_t id;

    if (import->highest_id > 0 &&
        !registry_get_optional(source, registry_id_path(source, import->highest_id, "?fetchMaxId=true"),
                               &schema))
        return false;
    id = registry_number(json_tree_get(schema, "maxId"));
    if (id > import->highest_id && id < INT32_MAX)
        import->highest_id = id;
    return true;
}

static bool plan_schema_import(struct schema_import *import)
{
    const struct json_node *names = registry_get_list(import->source, "/subjects?deleted=true");

    if (names == NULL)
        return false;
    import->names = names;
    import->subjects =
        registry_require_memory(arena_array(import->source->arena, names->count, sizeof *import->subjects));
    for (const struct json_node *name = names->first; name != NULL; name = name->next) {
        struct imported_subject *subject = &import->subjects[import->subject_count];

        if (str_starts_with(name->text, ":.")) {
            cli_error(import->target->cli, "skipped %.*s: Penstock does not support contexts",
                      STR_FORMAT(name->text));
            import->skipped++;
            continue;
        }
        import->subject_count++;
        subject->name = name->text;
        if (!plan_subject_versions(import, subject) || !plan_subject_config(import, subject) ||
            !plan_subject_mode(import, subject))
            return false;
    }
    return plan_subject_config(import, &import->global) && plan_highest_id(import);
}

/* ---- the changes ---- */

static bool write_subject_mode(const struct registry_client *target, struct str subject, struct str mode)
{
    const char *path = registry_path(target, "/mode", subject, "?force=true");
    char json[64];

    if (str_is_null(mode))
        return registry_do(target, "DELETE", path, NULL) != NULL;
    snprintf(json, sizeof json, "{\"mode\":\"%.*s\"}", STR_FORMAT(mode));
    return registry_do(target, "PUT", path, json) != NULL;
}

static bool write_subject_config(const struct registry_client *target, const struct imported_subject *subject)
{
    return subject->config == NULL ||
           registry_do(target, "PUT", registry_path(target, "/config", subject->name, ""), subject->config) !=
               NULL;
}

/* Nobody can register in the middle of one write, so it needs no mode. A subject that is read-only refuses
 * it. So does an earlier release, unless an application has just registered the schema as another version. */
static bool import_in_one_write(const struct registry_client *target, const struct imported_subject *subject)
{
    const char *path = registry_path(target, "/subjects", subject->name, "/versions?import=true");
    const char *json =
        registry_require_memory(arena_str_dup(target->arena, subject->versions->missing->text));
    struct registry_reply reply = registry_try(target, "POST", path, json);

    return reply.status == 200 &&
           registry_number(json_tree_get(reply.json, "version")) == subject->versions->number;
}

static bool write_imported_subject(const struct registry_client *target, struct imported_subject *subject)
{
    const char *path = registry_path(target, "/subjects", subject->name, "/versions");

    if (subject->is_one_write && import_in_one_write(target, subject))
        return true;
    if (!write_subject_mode(target, subject->name, STR_LITERAL("IMPORT")))
        return false;
    subject->is_in_import_mode = true;
    for (size_t i = 0; i < subject->version_count; i++) {
        const struct json_node *missing = subject->versions[i].missing;

        if (missing != NULL &&
            registry_do(target, "POST", path,
                        registry_require_memory(arena_str_dup(target->arena, missing->text))) == NULL)
            return false;
    }
    return write_subject_config(target, subject);
}

/* Counts *left down. A version that others refer to waits for the next round, unless this `is_last`. */
static bool write_subject_deletions(const struct registry_client *target, struct imported_subject *subject,
                                    bool is_last, int64_t *left)
{
    for (size_t i = 0; i < subject->version_count; i++) {
        struct imported_version *version = &subject->versions[i];
        struct registry_reply reply;
        const char *path;

        if (!version->needs_deletion)
            continue;
        path = registry_version_path(target, subject->name, version->number, "");
        reply = registry_try(target, "DELETE", path, NULL);
        if (reply.status == 200) {
            version->needs_deletion = false;
            --*left;
        } else if (is_last || registry_number(json_tree_get(reply.json, "error_code")) != STILL_REFERENCED) {
            registry_report(target, path, &reply);
            return false;
        }
    }
    return true;
}

static bool write_imported_deletions(struct schema_import *import)
{
    bool is_stuck = false;

    for (int64_t left = import->deleted; left > 0;) {
        int64_t before = left;

        for (size_t i = 0; i < import->subject_count; i++) {
            if (!write_subject_deletions(import->target, &import->subjects[i], is_stuck, &left))
                return false;
        }
        is_stuck = left == before;
    }
    return true;
}

static bool write_context_id(const struct schema_import *import, struct str subject, int64_t number)
{
    const struct json_node *version = registry_do(
        import->source, "GET", registry_version_path(import->source, subject, number, "?deleted=true"), NULL);
    struct registry_reply reply;
    struct buf json;

    if (version == NULL)
        return false;
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_put_text(&json, "subject", subject);
    registry_copy_member(&json, version, "id");
    json_close(&json, '}');
    reply = registry_try(import->target, "PUT", "/context-ids", registry_keep_text(import->target, &json));
    if (reply.status == 200)
        return true;
    registry_report(import->target, "/context-ids", &reply);
    return false;
}

/* The target must refuse the ids of skipped subjects, because they mean other schemas there. */
static bool write_context_ids(const struct schema_import *import)
{
    for (const struct json_node *name = import->names->first; name != NULL; name = name->next) {
        struct json_node *numbers;

        if (!str_starts_with(name->text, ":."))
            continue;
        if (!registry_get_optional(
                import->source,
                registry_path(import->source, "/subjects", name->text, "/versions?deleted=true"), &numbers))
            return false;
        for (const struct json_node *item = json_tree_first(numbers); item != NULL; item = item->next) {
            if (!write_context_id(import, name->text, registry_number(item)))
                return false;
        }
    }
    return true;
}

static bool write_schema_import(struct schema_import *import, int64_t next_id)
{
    const struct registry_client *target = import->target;

    if (!write_context_ids(import))
        return false;
    if (next_id <= import->highest_id && next_id_raise(target, import->highest_id + 1) == 0)
        return false;
    for (size_t i = 0; i < import->subject_count; i++) {
        if (import->subjects[i].needs_change && !write_imported_subject(target, &import->subjects[i]))
            return false;
    }
    return write_imported_deletions(import) && write_subject_config(target, &import->global);
}

static bool leave_import_mode(const struct schema_import *import)
{
    for (size_t i = 0; i < import->subject_count; i++) {
        const struct imported_subject *subject = &import->subjects[i];

        if (subject->is_in_import_mode && !write_subject_mode(import->target, subject->name, subject->mode))
            return false;
    }
    return true;
}

static void print_schema_import(const struct schema_import *import, bool is_dry_run)
{
    struct buf *json;

    if (!import->target->cli->json) {
        printf("%s %" PRId64 " versions, %" PRId64 " deletions and %" PRId64 " settings; %" PRId64
               " versions were here already\n",
               is_dry_run ? "would copy" : "copied", import->copied, import->deleted, import->settings,
               import->present);
        return;
    }
    json = json_line_begin();
    json_put_number(json, "copied", import->copied);
    json_put_number(json, "deleted", import->deleted);
    json_put_number(json, "settings", import->settings);
    json_put_number(json, "present", import->present);
    json_put_number(json, "skipped", import->skipped);
    if (is_dry_run)
        json_put_bool(json, "dry_run", true);
    json_line_end(stdout);
}

int schema_import_run(const struct registry_client *source, const struct registry_client *target,
                      bool is_dry_run)
{
    struct schema_import import = {.source = source, .target = target};
    int64_t next_id = next_id_raise(target, 0);
    bool is_complete;

    if (next_id == 0 || !plan_schema_import(&import))
        return CLI_FAILED;
    if (import.conflicts > 0) {
        cli_error(target->cli, "nothing was changed, because records would be read with the wrong schema; "
                               "import into a registry that has not used these ids and versions");
        return CLI_FAILED;
    }
    is_complete = is_dry_run || write_schema_import(&import, next_id);
    if (!leave_import_mode(&import) || !is_complete) {
        cli_error(target->cli, "the import is incomplete; run it again to continue");
        return CLI_FAILED;
    }
    if (!target->cli->quiet || is_dry_run)
        print_schema_import(&import, is_dry_run);
    return import.skipped == 0 ? CLI_OK : CLI_FAILED;
}
