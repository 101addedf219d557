#include "broker/services/schemas/rest/schema_deletion.h"

#include "broker/services/schemas/rest/schema_settings.h"
#include "common/json/json_writer.h"

struct referrer_search {
    struct str subject;
    int32_t number;
    bool with_deleted;
};

static bool has_no_referrer(void *arg, void *value)
{
    const struct referrer_search *search = arg;
    const struct version_list *list = value;

    if (search->number == 0 && str_equal(list->key, search->subject))
        return true;
    for (size_t i = 0; i < list->count; i++) {
        if ((search->with_deleted || !list->at[i]->is_deleted) &&
            schema_version_refers_to(list->at[i], search->subject, search->number))
            return false;
    }
    return true;
}

bool schema_is_referenced(const struct schema_call *call, int32_t number, bool by_deleted)
{
    struct referrer_search search = {call->subject, number, by_deleted};

    return !persistent_map_each(&call->state->lists[SCHEMAS_BY_SUBJECT], has_no_referrer, &search);
}

/* A softly deleted schema still decodes records, and needs its references for that. */
static bool require_unreferenced(struct schema_call *call, int32_t number, bool is_permanent)
{
    if (!schema_is_referenced(call, number, is_permanent))
        return true;
    return schema_fail(call, SR_REFERENCED, "Other schemas refer to subject '%.*s'. Delete them%s first.",
                       STR_FORMAT(call->subject), is_permanent ? " permanently" : "");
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
    if (is_permanent) {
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
