#include "broker/services/schemas/schema_replay.h"

#include "broker/services/schemas/schema_identity.h"
#include "broker/services/schemas/schema_records.h"
#include "common/json/json_scan.h"

struct replay {
    struct schema_state *state;
    const struct record *record;
    struct arena *arena;
    struct str type;    /* this and the next three are from the key */
    struct str subject; /* empty if there is none */
    int32_t number;
    struct str sequence;
    struct str value; /* a JSON object, or null for a tombstone */
    const char *problem;
};

static enum pst_status skip_schema_record(struct replay *replay, const char *problem)
{
    replay->problem = problem;
    return PST_INVALID;
}

static enum pst_status read_schema_key(struct replay *replay)
{
    static const char *const names[] = {"keytype", "subject", "version", "seq"};
    struct str key = replay->record->key.length == 0 ? str_null() : json_checked(replay->record->key);
    struct str fields[4];

    if (json_kind(key) != '{')
        return skip_schema_record(replay, "the key is no JSON object");
    json_find_members(key, names, 4, fields);
    if (json_kind(fields[0]) != '"' || !schema_json_number(fields[2], &replay->number))
        return skip_schema_record(replay, "the key has no type, or an invalid version");
    replay->type = json_unquote(fields[0], replay->arena);
    replay->subject = json_kind(fields[1]) == '"' ? json_unquote(fields[1], replay->arena) : STR_LITERAL("");
    replay->sequence = fields[3];
    return str_is_null(replay->type) || str_is_null(replay->subject) ? PST_NOMEM : PST_OK;
}

/* Redpanda's writers put the offset that they expect into the key. A tombstone repeats an earlier key. */
static bool has_lost_offset_race(const struct replay *replay)
{
    int64_t expected;

    return !str_is_null(replay->record->value) && replay->sequence.length > 0 &&
           str_parse_i64(replay->sequence, &expected) && expected != replay->record->offset;
}

/* Adds the record's key to *keys, unless it is there or is spelled as we would. Returns false if out of
 * memory. */
static bool remember_key_spelling(const struct replay *replay, int32_t number, struct str *keys)
{
    struct str key = replay->record->key;
    size_t length = keys->length + key.length + 1;
    struct buf own;
    bool is_known;
    char *room;

    buf_init(&own, INT32_MAX);
    schema_key_write(&own, replay->type, replay->subject, number);
    is_known = str_equal(buf_view(&own), key);
    buf_free(&own);
    for (size_t at = 0; !is_known && at < keys->length; at += strlen(keys->at + at) + 1)
        is_known = str_equal_text(key, keys->at + at);
    if (is_known)
        return true;
    room = arena_alloc_zero(replay->arena, length);
    if (room == NULL)
        return false;
    if (keys->length > 0)
        memcpy(room, keys->at, keys->length);
    memcpy(room + keys->length, key.at, key.length);
    *keys = str_of_bytes(room, length);
    return true;
}

static void note_used_schema_id(struct schema_state *state, int32_t id)
{
    if (id > state->last_id)
        state->last_id = id;
}

static enum pst_status keep_replayed_version(struct replay *replay, struct schema_version *version)
{
    const struct schema_version *old = schema_state_find(replay->state, replay->subject, replay->number);
    const struct version_list *same_id = schemas_with_id(replay->state, version->id);

    if (version->id < 0 || replay->number <= 0 || replay->subject.length == 0)
        return skip_schema_record(replay, "the subject, the version or the id is invalid");
    if (str_is_null(version->text))
        return skip_schema_record(replay, "it has no schema");
    if (same_id->count > 0 && !str_equal(same_id->at[0]->text, version->text))
        return skip_schema_record(replay, "its id belongs to another schema");
    version->subject = replay->subject;
    version->number = replay->number;
    version->other_keys = old == NULL ? str_null() : old->other_keys;
    if (!schema_identify(version))
        return PST_NOMEM;
    if (!remember_key_spelling(replay, replay->number, &version->other_keys))
        return PST_NOMEM;
    return schema_state_put(replay->state, version) ? PST_OK : PST_NOMEM;
}

static enum pst_status skip_version_in_context(struct replay *replay, int32_t id)
{
    if (!schema_state_add_context_id(replay->state, schema_context_key(id, replay->subject, replay->arena)))
        return PST_NOMEM;
    return skip_schema_record(replay, "contexts are not supported");
}

static enum pst_status replay_schema_version(struct replay *replay)
{
    struct schema_version version;
    enum pst_status status;

    if (str_is_null(replay->value))
        return schema_state_remove(replay->state, replay->subject, replay->number) ? PST_OK : PST_NOMEM;
    status = schema_version_read(replay->value, replay->arena, &version, &replay->problem);
    note_used_schema_id(replay->state, version.id); /* also if the record is skipped */
    if (status != PST_NOMEM && str_starts_with(replay->subject, ":."))
        return skip_version_in_context(replay, version.id);
    return status == PST_OK ? keep_replayed_version(replay, &version) : status;
}

static enum pst_status replay_schema_setting(struct replay *replay, enum schema_setting_kind kind)
{
    const struct schema_setting *old = schema_state_setting(replay->state, kind, replay->subject);
    struct schema_setting setting = {.subject = replay->subject, .json = replay->value};

    if (old != NULL)
        setting.other_keys = old->other_keys;
    if (!remember_key_spelling(replay, 0, &setting.other_keys))
        return PST_NOMEM;
    return schema_state_set(replay->state, kind, &setting) ? PST_OK : PST_NOMEM;
}

static bool mark_version_deleted(struct schema_state *state, const struct schema_version *version)
{
    struct schema_version *copy = schema_version_copy(version);
    bool is_done;

    if (copy == NULL)
        return false;
    copy->is_deleted = true;
    is_done = schema_state_put(state, copy);
    schema_version_release(copy);
    return is_done;
}

/* Each change may replace the subject's list, here and in the next function. */
static enum pst_status replay_subject_deletion(struct replay *replay)
{
    int32_t last;

    if (!schema_json_number(schema_json_member(replay->value, "version"), &last))
        return skip_schema_record(replay, "the version is invalid");
    for (size_t i = schemas_of_subject(replay->state, replay->subject)->count; i > 0; i--) {
        const struct schema_version *version = schemas_of_subject(replay->state, replay->subject)->at[i - 1];

        if (version->number <= last && !version->is_deleted && !mark_version_deleted(replay->state, version))
            return PST_NOMEM;
    }
    return PST_OK;
}

static bool forget_deleted_versions(struct schema_state *state, struct str subject)
{
    for (size_t i = schemas_of_subject(state, subject)->count; i > 0; i--) {
        const struct schema_version *version = schemas_of_subject(state, subject)->at[i - 1];

        if (version->is_deleted && !schema_state_remove(state, subject, version->number))
            return false;
    }
    return true;
}

static bool forget_deleted_of_list(void *state, void *list)
{
    return forget_deleted_versions(state, ((const struct version_list *)list)->key);
}

static enum pst_status replay_subject_clearing(struct replay *replay)
{
    struct persistent_map subjects;
    bool is_done;

    if (replay->subject.length > 0)
        return forget_deleted_versions(replay->state, replay->subject) ? PST_OK : PST_NOMEM;
    persistent_map_copy(&subjects, &replay->state->lists[SCHEMAS_BY_SUBJECT]);
    is_done = persistent_map_each(&subjects, forget_deleted_of_list, replay->state);
    persistent_map_drop(&subjects);
    return is_done ? PST_OK : PST_NOMEM;
}

static enum pst_status replay_by_key_type(struct replay *replay)
{
    struct str value = replay->record->value;
    int32_t id;

    replay->value = value.length == 0 ? str_null() : json_checked(value);
    if (value.length > 0 && json_kind(replay->value) != '{')
        return skip_schema_record(replay, "the value is no JSON object");
    if (str_equal_text(replay->type, "SCHEMA"))
        return replay_schema_version(replay);
    if (str_equal_text(replay->type, "CONFIG"))
        return replay_schema_setting(replay, SCHEMA_CONFIG);
    if (str_equal_text(replay->type, "MODE"))
        return replay_schema_setting(replay, SCHEMA_MODE);
    if (str_equal_text(replay->type, "DELETE_SUBJECT"))
        return replay_subject_deletion(replay);
    if (str_equal_text(replay->type, "CLEAR_SUBJECT") && value.length > 0)
        return replay_subject_clearing(replay);
    if (str_starts_with(replay->subject, CONTEXT_KEY_PREFIX))
        return schema_state_add_context_id(replay->state, replay->subject) ? PST_OK : PST_NOMEM;
    if (str_equal_text(replay->subject, LAST_ID_SUBJECT) &&
        schema_json_number(schema_json_member(replay->value, "id"), &id))
        note_used_schema_id(replay->state, id);
    return PST_OK;
}

enum pst_status schema_replay(struct schema_state *state, const struct record *record, struct arena *scratch,
                              const char **ret_problem)
{
    struct replay replay = {.state = state, .record = record, .arena = scratch};
    enum pst_status status = read_schema_key(&replay);

    if (status == PST_OK && !has_lost_offset_race(&replay))
        status = replay_by_key_type(&replay);
    *ret_problem = replay.problem;
    return status;
}
