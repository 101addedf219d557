#include "broker/services/schemas/schema_state.h"

#include "common/array.h"
#include "common/bisect.h"
#include "common/compare.h"

#include <stdlib.h>

/* ---- lists ---- */

static struct str key_of_version_list(const void *value)
{
    return ((const struct version_list *)value)->key;
}

static void hold_version_list(void *value)
{
    ((struct version_list *)value)->holders++;
}

static void release_version_list(void *value)
{
    struct version_list *list = value;

    if (--list->holders > 0)
        return;
    for (size_t i = 0; i < list->count; i++)
        schema_version_release(list->at[i]);
    free(list->at);
    free(list);
}

static const struct persistent_map_kind list_kind = {
    .key_of = key_of_version_list, .ref = hold_version_list, .unref = release_version_list};

static const struct version_list *find_version_list(const struct schema_state *state, enum schema_index index,
                                                    struct str key)
{
    static const struct version_list empty;
    const struct version_list *list = persistent_map_find(&state->lists[index], key);

    return list == NULL ? &empty : list;
}

static struct version_list *copy_version_list(const struct version_list *from, struct str key)
{
    struct version_list *list = calloc(1, sizeof *list + key.length);

    if (list == NULL)
        return NULL;
    if (!ARRAY_RESERVE(list->at, list->capacity, from->count + 1)) {
        free(list);
        return NULL;
    }
    list->holders = 1;
    list->key = str_of_bytes(memcpy(list + 1, key.at, key.length), key.length);
    list->count = from->count;
    for (size_t i = 0; i < from->count; i++) {
        list->at[i] = from->at[i];
        list->at[i]->holders++;
    }
    return list;
}

static struct str version_key_in(const struct schema_version *version, enum schema_index index)
{
    if (index == SCHEMAS_BY_ID)
        return str_of_bytes(&version->id, sizeof version->id);
    if (index == SCHEMAS_BY_TEXT_GUID)
        return str_of_bytes(&version->text_guid, sizeof version->text_guid);
    return index == SCHEMAS_BY_GUID ? str_of_bytes(&version->guid, sizeof version->guid) : version->subject;
}

/* Returns a list that no earlier state shares, or NULL if out of memory. */
static struct version_list *own_version_list(struct schema_state *state, enum schema_index index,
                                             struct str key)
{
    struct version_list *list = persistent_map_find(&state->lists[index], key);

    if (list != NULL && list->generation == state->generation)
        return list;
    list = copy_version_list(find_version_list(state, index, key), key);
    if (list == NULL)
        return NULL;
    list->generation = state->generation;
    if (persistent_map_put(&state->lists[index], list) != PST_OK) {
        release_version_list(list);
        return NULL;
    }
    list->holders--; /* the map holds it */
    return list;
}

/* Returns where the version is, or belongs. */
static size_t place_in_version_list(const struct version_list *list, struct str subject, int32_t number)
{
    size_t at;

    BISECT(at, list->count,
           compare_numbered_names(list->at[at]->subject, list->at[at]->number, subject, number) < 0);
    return at;
}

static bool belongs_in_index(const struct schema_version *version, enum schema_index index)
{
    return index != SCHEMAS_WITH_REFERENCES || version->reference_count > 0;
}

static bool index_version(struct schema_state *state, enum schema_index index, struct schema_version *version)
{
    struct version_list *list = own_version_list(state, index, version_key_in(version, index));
    size_t place;

    if (list == NULL || !ARRAY_RESERVE(list->at, list->capacity, list->count + 1))
        return false;
    place = place_in_version_list(list, version->subject, version->number);
    memmove(list->at + place + 1, list->at + place, (list->count - place) * sizeof *list->at);
    list->at[place] = version;
    list->count++;
    version->holders++;
    return true;
}

/* The caller holds the version. */
static bool unindex_version(struct schema_state *state, enum schema_index index,
                            struct schema_version *version)
{
    struct str key = version_key_in(version, index);
    struct version_list *list = own_version_list(state, index, key);
    size_t place;

    if (list == NULL)
        return false;
    place = place_in_version_list(list, version->subject, version->number);
    list->count--;
    memmove(list->at + place, list->at + place + 1, (list->count - place) * sizeof *list->at);
    version->holders--;
    return list->count > 0 || persistent_map_remove(&state->lists[index], key) == PST_OK;
}

const struct version_list *schemas_of_subject(const struct schema_state *state, struct str subject)
{
    return find_version_list(state, SCHEMAS_BY_SUBJECT, subject);
}

const struct version_list *schemas_with_id(const struct schema_state *state, int32_t id)
{
    return find_version_list(state, SCHEMAS_BY_ID, str_of_bytes(&id, sizeof id));
}

const struct version_list *schemas_with_guid(const struct schema_state *state, const struct uuid *guid)
{
    const struct version_list *list =
        find_version_list(state, SCHEMAS_BY_GUID, str_of_bytes(guid, sizeof *guid));

    return list->count > 0 ? list : schemas_with_text_guid(state, guid);
}

const struct version_list *schemas_with_text_guid(const struct schema_state *state, const struct uuid *guid)
{
    return find_version_list(state, SCHEMAS_BY_TEXT_GUID, str_of_bytes(guid, sizeof *guid));
}

struct schema_version *schema_state_find(const struct schema_state *state, struct str subject, int32_t number)
{
    const struct version_list *list = schemas_of_subject(state, subject);
    size_t place = place_in_version_list(list, subject, number);

    return place < list->count && list->at[place]->number == number ? list->at[place] : NULL;
}

struct schema_version *version_list_latest(const struct version_list *list, bool with_deleted)
{
    for (size_t i = list->count; i > 0; i--) {
        if (with_deleted || !list->at[i - 1]->is_deleted)
            return list->at[i - 1];
    }
    return NULL;
}

bool schema_state_remove(struct schema_state *state, struct str subject, int32_t number)
{
    struct schema_version *version = schema_state_find(state, subject, number);
    bool is_done = true;

    if (version == NULL)
        return true;
    version->holders++;
    for (enum schema_index index = 0; is_done && index < SCHEMA_INDEXES; index++)
        is_done = !belongs_in_index(version, index) || unindex_version(state, index, version);
    state->size_bytes -= version->size_bytes;
    schema_version_release(version);
    return is_done;
}

bool schema_state_put(struct schema_state *state, const struct schema_version *version)
{
    struct schema_version *copy = schema_version_copy(version);
    bool is_done;

    if (copy == NULL)
        return false;
    is_done = schema_state_remove(state, copy->subject, copy->number);
    for (enum schema_index index = 0; is_done && index < SCHEMA_INDEXES; index++)
        is_done = !belongs_in_index(copy, index) || index_version(state, index, copy);
    state->size_bytes += copy->size_bytes;
    schema_version_release(copy);
    return is_done;
}

/* ---- settings ---- */

static struct str key_of_schema_setting(const void *value)
{
    return ((const struct schema_setting *)value)->subject;
}

static void hold_schema_setting(void *value)
{
    ((struct schema_setting *)value)->holders++;
}

static void release_schema_setting(void *value)
{
    struct schema_setting *setting = value;

    if (--setting->holders == 0)
        free(setting);
}

static const struct persistent_map_kind setting_kind = {
    .key_of = key_of_schema_setting, .ref = hold_schema_setting, .unref = release_schema_setting};

size_t size_of_schema_setting(const struct schema_setting *setting)
{
    return sizeof *setting + setting->subject.length + setting->json.length + setting->other_keys.length;
}

static struct schema_setting *copy_schema_setting(const struct schema_setting *from)
{
    struct schema_setting *copy = malloc(size_of_schema_setting(from));
    char *room;

    if (copy == NULL)
        return NULL;
    room = (char *)(copy + 1);
    copy->subject = schema_pack_text(&room, from->subject);
    copy->json = schema_pack_text(&room, from->json);
    copy->other_keys = schema_pack_text(&room, from->other_keys);
    copy->holders = 1;
    return copy;
}

const struct schema_setting *schema_state_setting(const struct schema_state *state,
                                                  enum schema_setting_kind kind, struct str subject)
{
    return persistent_map_find(&state->settings[kind], subject);
}

static bool set_in_schema_map(struct schema_state *state, struct persistent_map *map,
                              const struct schema_setting *setting)
{
    const struct schema_setting *old = persistent_map_find(map, setting->subject);
    struct schema_setting *copy;
    enum pst_status status;

    if (old != NULL)
        state->size_bytes -= size_of_schema_setting(old);
    if (str_is_null(setting->json))
        return persistent_map_remove(map, setting->subject) != PST_NOMEM;
    copy = copy_schema_setting(setting);
    if (copy == NULL)
        return false;
    state->size_bytes += size_of_schema_setting(copy);
    status = persistent_map_put(map, copy);
    release_schema_setting(copy);
    return status == PST_OK;
}

bool schema_state_set(struct schema_state *state, enum schema_setting_kind kind,
                      const struct schema_setting *setting)
{
    return set_in_schema_map(state, &state->settings[kind], setting);
}

struct str schema_context_key(int32_t id, struct str subject, struct arena *arena)
{
    struct str context;

    if (str_take_prefix(&subject, ":."))
        str_next_part(&subject, ':', &context);
    return str_of(arena_printf(arena, CONTEXT_KEY_PREFIX "%d.%.*s", id, STR_FORMAT(subject)));
}

bool schema_state_add_context_id(struct schema_state *state, struct str key)
{
    return !str_is_null(key) &&
           set_in_schema_map(state, &state->context_ids,
                             &(struct schema_setting){.subject = key, .json = STR_LITERAL("{}")});
}

/* ---- states ---- */

static void share_schema_state(struct schema_state *state, const struct schema_state *from)
{
    for (unsigned i = 0; i < SCHEMA_INDEXES; i++)
        persistent_map_copy(&state->lists[i], &from->lists[i]);
    for (unsigned i = 0; i < SCHEMA_SETTING_KINDS; i++)
        persistent_map_copy(&state->settings[i], &from->settings[i]);
    persistent_map_copy(&state->context_ids, &from->context_ids);
    state->last_id = from->last_id;
    state->size_bytes = from->size_bytes;
    state->leader = from->leader;
    state->end_offset = from->end_offset;
    state->generation = from->generation + 1;
}

struct schema_state *schema_state_new(const struct schema_state *from)
{
    struct schema_state *state = calloc(1, sizeof *state);

    if (state == NULL)
        return NULL;
    state->holders = 1;
    for (unsigned i = 0; i < SCHEMA_INDEXES; i++)
        persistent_map_init(&state->lists[i], &list_kind);
    for (unsigned i = 0; i < SCHEMA_SETTING_KINDS; i++)
        persistent_map_init(&state->settings[i], &setting_kind);
    persistent_map_init(&state->context_ids, &setting_kind);
    if (from != NULL)
        share_schema_state(state, from);
    return state;
}

struct schema_state *schema_state_hold(struct schema_state *state)
{
    state->holders++;
    return state;
}

void schema_state_release(struct schema_state *state)
{
    if (state == NULL || --state->holders > 0)
        return;
    for (unsigned i = 0; i < SCHEMA_INDEXES; i++)
        persistent_map_drop(&state->lists[i]);
    for (unsigned i = 0; i < SCHEMA_SETTING_KINDS; i++)
        persistent_map_drop(&state->settings[i]);
    persistent_map_drop(&state->context_ids);
    free(state);
}
