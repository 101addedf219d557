#include "broker/services/schemas/rest/schema_deletion.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_settings.h"
#include "common/json/json_writer.h"

struct referrer_search {
    struct str subject;
    int32_t number;
    bool with_deleted;
    const struct schema_version *found;
};

static bool has_no_referrer(void *arg, void *value)
{
    struct referrer_search *search = arg;
    const struct version_list *list = value;

    if (search->number == 0 && str_equal(list->key, search->subject))
        return true;
    for (size_t i = 0; i < list->count; i++) {
        if ((search->with_deleted || !list->at[i]->is_deleted) &&
            schema_version_refers_to(list->at[i], search->subject, search->number)) {
            search->found = list->at[i];
            return false;
        }
    }
    return true;
}

static const struct schema_version *find_referrer(const struct schema_call *call, int32_t number,
                                                  bool by_deleted)
{
    struct referrer_search search = {call->subject, number, by_deleted};

    persistent_map_each(&call->state->lists[SCHEMAS_WITH_REFERENCES], has_no_referrer, &search);
    return search.found;
}

bool schema_is_referenced(const struct schema_call *call, int32_t number, bool by_deleted)
{
    return find_referrer(call, number, by_deleted) != NULL;
}

/* A softly deleted schema still decodes records, and needs its references for that. */
static bool require_unreferenced(struct schema_call *call, int32_t number, bool is_permanent)
{
    const struct schema_version *referrer = find_referrer(call, number, is_permanent);

    if (referrer == NULL)
        return true;
    if (!schema_may(call, ACL_DESCRIBE, referrer->subject))
        return schema_fail(call, SR_REFERENCED,
                           "Schema %d, which you may not read, refers to subject '%.*s' and needs it to "
                           "decode records. An administrator can tell you whose it is.",
                           referrer->id, STR_FORMAT(call->subject));
    return schema_fail(call, SR_REFERENCED,
                       "Version %d of '%.*s'%s refers to subject '%.*s' and needs it to decode records.",
                       referrer->number, STR_FORMAT(referrer->subject),
                       referrer->is_deleted ? ", which is softly deleted," : "", STR_FORMAT(call->subject));
}

/* Compaction will remove the records that have these ids, so the highest id gets a record of its own. */
static void remove_whole_subject(struct schema_call *call, const struct version_list *list)
{
    schema_records_put_last_id(&call->records, call->state->last_id);
    for (size_t i = 0; i < list->count; i++)
        schema_records_remove_version(&call->records, list->at[i]);
    for (enum schema_setting_kind kind = 0; kind < SCHEMA_SETTING_KINDS; kind++)
        schema_records_remove_setting(&call->records, kind,
                                      schema_state_setting(call->state, kind, call->subject));
}

bool schema_delete_subject(struct schema_call *call)
{
    const struct version_list *list = schema_path_subject(call, true);
    bool is_permanent = schema_flag(call, "permanent");
    bool is_live;

    if (list == NULL || !schema_require_writable(call))
        return false;
    is_live = version_list_latest(list, false) != NULL;
    if (is_permanent && is_live)
        return schema_fail(call, SR_SUBJECT_NOT_DELETED,
                           "Subject '%.*s' must be deleted without permanent=true first.",
                           STR_FORMAT(call->subject));
    if (!is_permanent && !is_live)
        return schema_fail(call, SR_SUBJECT_DELETED,
                           "Subject '%.*s' was soft deleted. Add permanent=true to remove it.",
                           STR_FORMAT(call->subject));
    if (!require_unreferenced(call, 0, is_permanent))
        return false;
    if (is_permanent)
        remove_whole_subject(call, list);
    else
        schema_records_delete_subject(&call->records, call->subject, version_list_latest(list, true)->number);
    schema_note_change(call, "schema.deleted", "version=all permanent=%s", is_permanent ? "true" : "false");
    json_open(call->response, NULL, '[');
    for (size_t i = 0; i < list->count; i++) {
        if (is_permanent || !list->at[i]->is_deleted)
            json_put_number(call->response, NULL, list->at[i]->number);
    }
    json_close(call->response, ']');
    return true;
}

bool schema_delete_version(struct schema_call *call)
{
    const struct schema_version *version = schema_path_version(call, true);
    bool is_permanent = schema_flag(call, "permanent");

    if (version == NULL || !schema_require_writable(call))
        return false;
    if (is_permanent && !version->is_deleted)
        return schema_fail(call, SR_VERSION_NOT_DELETED,
                           "Version %d must be deleted without permanent=true first.", version->number);
    if (!is_permanent && version->is_deleted)
        return schema_fail(call, SR_VERSION_DELETED,
                           "Version %d was soft deleted. Add permanent=true to remove it.", version->number);
    if (!require_unreferenced(call, version->number, is_permanent))
        return false;
    if (is_permanent && schemas_of_subject(call->state, call->subject)->count == 1) {
        remove_whole_subject(call, schemas_of_subject(call->state, call->subject));
    } else if (is_permanent) {
        schema_records_put_last_id(&call->records, call->state->last_id);
        schema_records_remove_version(&call->records, version);
    } else {
        schema_records_put_version(&call->records, version, true);
    }
    schema_note_change(call, "schema.deleted", "version=%d permanent=%s", version->number,
                       is_permanent ? "true" : "false");
    json_put_number(call->response, NULL, version->number);
    return true;
}
