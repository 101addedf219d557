/* The import first compares both registries, and changes nothing if they conflict. Then it reserves the ids
 * and writes what is missing, so a second run completes an interrupted one. */
#include "client/cli/schemas/schema_import.h"

#include "client/cli/core/json_line.h"
#include "client/cli/schemas/next_id.h"
#include "client/cli/schemas/registry_batch.h"

#include <inttypes.h>

#define STILL_REFERENCED 42206
#define ALL_VERSIONS     "/versions?deleted=true"

/* The same GET to both registries. */
struct import_question {
    const struct registry_request *theirs, *ours;
};

struct imported_version {
    int64_t number;
    struct import_question found;
    const struct registry_request *same_id; /* in the target, if that lacks the version */
    const struct json_node *missing;        /* the source's response, if the target lacks the version */
    bool needs_deletion;
    const struct registry_request *deletion;
};

struct imported_subject {
    struct str name; /* null for the global settings */
    const struct registry_request *all;
    struct import_question live, found_config, found_mode;
    struct imported_version *versions;
    size_t version_count;
    const char *config; /* the request, if the settings differ */
    struct str mode;    /* after the import; null: the global one */
    bool needs_change;
    const struct registry_request *import_mode; /* has set it if its status is 200 */
};

struct schema_import {
    const struct registry_client *source, *target;
    struct registry_batch to_source, to_target;
    struct imported_subject global, *subjects;
    size_t subject_count;
    const struct json_node *names; /* of all subjects of the source */
    int64_t highest_id;
    int64_t copied, present, deleted, settings, conflicts, skipped;
};

/* ---- the plan: each step asks about all subjects, and the next one uses the responses ---- */

static struct import_question ask_both_registries(struct schema_import *import, const char *path)
{
    return (struct import_question){registry_batch_add(&import->to_source, "GET", path, NULL),
                                    registry_batch_add(&import->to_target, "GET", path, NULL)};
}

static bool ask_about_subject(struct schema_import *import, struct imported_subject *subject)
{
    const struct registry_client *source = import->source;

    subject->all = registry_batch_add(
        &import->to_source, "GET",
        registry_page_path(source, registry_path(source, "/subjects", subject->name, ALL_VERSIONS), 0), NULL);
    subject->live =
        ask_both_registries(import, registry_path(source, "/subjects", subject->name, "/versions"));
    subject->found_config = ask_both_registries(import, registry_path(source, "/config", subject->name, ""));
    subject->found_mode = ask_both_registries(import, registry_path(source, "/mode", subject->name, ""));
    return true;
}

static bool ask_about_versions(struct schema_import *import, struct imported_subject *subject)
{
    const struct registry_client *source = import->source;
    const struct json_node *all = subject->all->reply.json;

    if (!json_tree_is(all, '[') || all->count == REGISTRY_PAGE_ITEMS) /* reports the error, or reads on */
        all = registry_get_list(source, registry_path(source, "/subjects", subject->name, ALL_VERSIONS));
    if (all == NULL)
        return false;
    subject->versions =
        registry_require_memory(arena_array(source->arena, all->count, sizeof *subject->versions));
    for (const struct json_node *item = all->first; item != NULL; item = item->next) {
        struct imported_version *version = &subject->versions[subject->version_count++];

        version->number = registry_number(item);
        version->found = ask_both_registries(
            import, registry_version_path(source, subject->name, version->number, "?deleted=true"));
    }
    return true;
}

static bool ask_about_ids(struct schema_import *import, struct imported_subject *subject)
{
    for (size_t i = 0; i < subject->version_count; i++) {
        struct imported_version *version = &subject->versions[i];
        const struct registry_request *theirs = version->found.theirs;
        int64_t id = registry_number(json_tree_get(theirs->reply.json, "id"));

        if (theirs->reply.json == NULL) {
            registry_report(import->source, theirs->path, &theirs->reply);
            return false;
        }
        if (id == 0 || id >= INT32_MAX) {
            cli_error(import->target->cli, "the source: %s has no usable id", theirs->path);
            return false;
        }
        if (id > import->highest_id)
            import->highest_id = id;
        if (version->found.ours->reply.json != NULL)
            continue;
        version->missing = theirs->reply.json;
        version->same_id =
            registry_batch_add(&import->to_target, "GET", registry_id_path(import->target, id, ""), NULL);
    }
    return true;
}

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

static void report_version_conflict(struct schema_import *import, struct str subject,
                                    const struct imported_version *version)
{
    const struct json_node *theirs = version->found.theirs->reply.json;
    const struct json_node *ours = (version->missing ? version->same_id : version->found.ours)->reply.json;
    int64_t id = registry_number(json_tree_get(theirs, "id"));
    bool has_other_id = version->missing == NULL && registry_number(json_tree_get(ours, "id")) != id;

    if (has_other_id || (ours != NULL && !is_same_registered_schema(ours, theirs))) {
        cli_error(import->target->cli, "%.*s@%" PRId64 " has the id %" PRId64 " in the source, but %s here",
                  STR_FORMAT(subject), version->number, id,
                  has_other_id ? "another id" : "another schema has that id");
        import->conflicts++;
    }
}

static bool lists_version_number(const struct json_node *numbers, int64_t number)
{
    const struct json_node *item = json_tree_first(numbers);

    while (item != NULL && registry_number(item) != number)
        item = item->next;
    return item != NULL;
}

static void plan_subject_versions(struct schema_import *import, struct imported_subject *subject)
{
    for (size_t i = 0; i < subject->version_count; i++) {
        struct imported_version *version = &subject->versions[i];

        report_version_conflict(import, subject->name, version);
        if (!lists_version_number(subject->live.theirs->reply.json, version->number))
            version->needs_deletion = version->missing != NULL ||
                                      lists_version_number(subject->live.ours->reply.json, version->number);
        import->copied += version->missing != NULL;
        import->present += version->missing == NULL;
        import->deleted += version->needs_deletion;
        subject->needs_change |= version->missing != NULL || version->needs_deletion;
    }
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

static void plan_subject_config(struct schema_import *import, struct imported_subject *subject)
{
    const struct json_node *theirs = subject->found_config.theirs->reply.json;
    const struct json_node *ours = subject->found_config.ours->reply.json;
    const struct json_node *normalize, *policy;
    struct str level;
    struct buf json;
    bool differs;

    report_unsupported_settings(import, subject->found_config.theirs->path, theirs);
    level = registry_text(theirs, "compatibilityLevel", NULL);
    normalize = json_tree_get(theirs, "normalize");
    differs = !str_is_null(level) && !str_equal(level, registry_text(ours, "compatibilityLevel", NULL));
    if (normalize != NULL && normalize->kind != 'n')
        differs |= !json_tree_is(json_tree_get(ours, "normalize"), normalize->kind);
    policy = json_tree_get(theirs, "compatibilityPolicy");
    if (is_supported_policy(policy))
        differs |= !str_equal(policy->text, registry_text(ours, "compatibilityPolicy", NULL));
    if (!differs)
        return;
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_put_text(&json, "compatibility", level);
    registry_copy_member(&json, theirs, "normalize");
    if (is_supported_policy(policy))
        json_put_text(&json, "compatibilityPolicy", policy->text);
    json_close(&json, '}');
    subject->config = registry_keep_text(import->target, &json);
    subject->needs_change = true;
    import->settings++;
}

/* Some registries report READWRITE for every subject, so only READONLY is copied. */
static void plan_subject_mode(struct schema_import *import, struct imported_subject *subject)
{
    const struct json_node *theirs = subject->found_mode.theirs->reply.json;
    struct str old = registry_text(subject->found_mode.ours->reply.json, "mode", NULL);

    if (str_equal_text(registry_text(theirs, "mode", NULL), "READONLY"))
        subject->mode = STR_LITERAL("READONLY");
    else if (!str_equal_text(old, "IMPORT"))
        subject->mode = old;
    if (!str_equal(subject->mode, old)) {
        subject->needs_change = true;
        import->settings++;
    }
}

static bool plan_imported_subject(struct schema_import *import, struct imported_subject *subject)
{
    plan_subject_versions(import, subject);
    plan_subject_config(import, subject);
    plan_subject_mode(import, subject);
    return true;
}

static bool take_planning_step(struct schema_import *import,
                               bool (*step)(struct schema_import *import, struct imported_subject *subject))
{
    for (size_t i = 0; i < import->subject_count; i++) {
        if (!step(import, &import->subjects[i]))
            return false;
    }
    return registry_batch_send(&import->to_source, 0) && registry_batch_send(&import->to_target, 0);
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
        if (str_starts_with(name->text, ":.")) {
            cli_error(import->target->cli, "skipped %.*s: Penstock does not support contexts",
                      STR_FORMAT(name->text));
            import->skipped++;
            continue;
        }
        import->subjects[import->subject_count++].name = name->text;
    }
    import->to_source = registry_batch_open(import->source);
    import->to_target = registry_batch_open(import->target);
    import->global.found_config = ask_both_registries(import, "/config");
    if (!take_planning_step(import, ask_about_subject) || !take_planning_step(import, ask_about_versions) ||
        !take_planning_step(import, ask_about_ids) || !take_planning_step(import, plan_imported_subject))
        return false;
    plan_subject_config(import, &import->global);
    return plan_highest_id(import);
}

/* ---- the changes ---- */

static const struct registry_request *add_mode_change(struct registry_batch *batch, struct str subject,
                                                      struct str mode)
{
    const char *path = registry_path(batch->client, "/mode", subject, "?force=true");

    if (str_is_null(mode))
        return registry_batch_add(batch, "DELETE", path, NULL);
    return registry_batch_add(
        batch, "PUT", path,
        registry_require_memory(arena_printf(batch->client->arena, "{\"mode\":\"%.*s\"}", STR_FORMAT(mode))));
}

static void add_imported_config(struct registry_batch *batch, const struct imported_subject *subject)
{
    if (subject->config != NULL)
        registry_batch_add(batch, "PUT", subject->found_config.ours->path, subject->config);
}

static void add_subject_copy(struct registry_batch *batch, struct imported_subject *subject)
{
    const char *path = registry_path(batch->client, "/subjects", subject->name, "/versions");

    subject->import_mode = add_mode_change(batch, subject->name, STR_LITERAL("IMPORT"));
    for (size_t i = 0; i < subject->version_count; i++) {
        const struct json_node *missing = subject->versions[i].missing;

        if (missing != NULL)
            registry_batch_add(batch, "POST", path,
                               registry_require_memory(arena_str_dup(batch->client->arena, missing->text)));
    }
    add_imported_config(batch, subject);
}

/* Adds the deletions that have not succeeded yet, and returns their number. */
static int64_t add_open_deletions(struct schema_import *import)
{
    int64_t count = 0;

    for (size_t i = 0; i < import->subject_count; i++) {
        const struct imported_subject *subject = &import->subjects[i];

        for (size_t k = 0; k < subject->version_count; k++) {
            struct imported_version *version = &subject->versions[k];

            if (!version->needs_deletion ||
                (version->deletion != NULL && version->deletion->reply.status == 200))
                continue;
            version->deletion = registry_batch_add(
                &import->to_target, "DELETE",
                registry_version_path(import->target, subject->name, version->number, ""), NULL);
            count++;
        }
    }
    return count;
}

/* A version that others refer to waits for the next round, as long as the rounds make progress. */
static bool write_imported_deletions(struct schema_import *import)
{
    for (int64_t before = 0, left; (left = add_open_deletions(import)) > 0; before = left) {
        if (!registry_batch_send(&import->to_target, left == before ? 0 : STILL_REFERENCED))
            return false;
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
        if (!registry_get_optional(import->source,
                                   registry_path(import->source, "/subjects", name->text, ALL_VERSIONS),
                                   &numbers))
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
        if (import->subjects[i].needs_change)
            add_subject_copy(&import->to_target, &import->subjects[i]);
    }
    if (!registry_batch_send(&import->to_target, 0) || !write_imported_deletions(import))
        return false;
    add_imported_config(&import->to_target, &import->global);
    return registry_batch_send(&import->to_target, 0);
}

static bool leave_import_mode(struct schema_import *import)
{
    for (size_t i = 0; i < import->subject_count; i++) {
        const struct imported_subject *subject = &import->subjects[i];

        if (subject->import_mode != NULL && subject->import_mode->reply.status == 200)
            add_mode_change(&import->to_target, subject->name, subject->mode);
    }
    return registry_batch_send(&import->to_target, 0);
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
