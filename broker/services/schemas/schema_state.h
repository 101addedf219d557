/* The content of the registry at one offset of its topic. A copy takes constant time, so a request keeps a
 * state for as long as it likes, without a lock.
 *
 * Thread: a state belongs to one thread while it changes, and is immutable once it is shared or copied.
 * All results are borrowed from the state. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_STATE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_STATE_H

#include "broker/services/schemas/schema_version.h"
#include "common/minmax.h"
#include "common/persistent_map.h"
#include "protocol/access/topic_name.h"

#define SKIPPED_SCHEMA_IDS 100000

/* Returns how many ids to leave unused after so many restores, each of which may have lost the newest
 * schemas. The restore records that in _schemas. If the bucket has no schema, the broker starts its ids there
 * instead. */
static inline int32_t schema_ids_to_skip(int64_t restores)
{
    return (int32_t)min_i64(restores, INT32_MAX / 2 / SKIPPED_SCHEMA_IDS) * SKIPPED_SCHEMA_IDS;
}

/* The versions with one subject, id or GUID, sorted by subject and number. */
struct version_list {
    struct schema_version **at;
    size_t count;
    struct str key;

    /* private */
    _Atomic unsigned holders;
    size_t capacity;
    uint64_t generation; /* of the state that may change it in place */
};

enum schema_index {
    SCHEMAS_BY_SUBJECT,
    SCHEMAS_BY_ID,
    SCHEMAS_BY_GUID,
    SCHEMAS_BY_TEXT_GUID,
    SCHEMAS_WITH_REFERENCES, /* by subject; has no other versions */
    SCHEMA_INDEXES
};
enum schema_setting_kind { SCHEMA_CONFIG, SCHEMA_MODE, SCHEMA_SETTING_KINDS };

struct schema_setting {
    struct str subject;    /* empty for the whole registry */
    struct str json;       /* the stored object */
    struct str other_keys; /* as in struct schema_version */
    _Atomic unsigned holders;
};

/* Who leads the topic. The id is zero if there is no topic. */
struct schema_leader {
    struct uuid topic_id;
    int32_t broker_id;
    int32_t epoch;
};

struct schema_state {
    struct persistent_map lists[SCHEMA_INDEXES];          /* struct version_list; none is empty */
    struct persistent_map settings[SCHEMA_SETTING_KINDS]; /* struct schema_setting */
    struct persistent_map context_ids; /* struct schema_setting, whose subject is a schema_context_key */
    int32_t last_id;                   /* the highest that was ever seen */
    size_t size_bytes;
    struct schema_leader leader; /* from which it was read */
    int64_t end_offset;

    /* private */
    _Atomic unsigned holders;
    uint64_t generation;
};

/* Copies `from`, or makes an empty state if that is NULL. Returns NULL if out of memory. */
struct schema_state *schema_state_new(const struct schema_state *from);
struct schema_state *schema_state_hold(struct schema_state *state);
void schema_state_release(struct schema_state *state); /* accepts NULL */

/* These four return an empty list, never NULL. A GUID that no version has is tried as a text GUID. */
const struct version_list *schemas_of_subject(const struct schema_state *state, struct str subject);
const struct version_list *schemas_with_id(const struct schema_state *state, int32_t id);
const struct version_list *schemas_with_guid(const struct schema_state *state, const struct uuid *guid);
const struct version_list *schemas_with_text_guid(const struct schema_state *state, const struct uuid *guid);
/* These three return NULL if there is none. */
struct schema_version *schema_state_find(const struct schema_state *state, struct str subject,
                                         int32_t number);
struct schema_version *version_list_latest(const struct version_list *list, bool with_deleted);
const struct schema_setting *schema_state_setting(const struct schema_state *state,
                                                  enum schema_setting_kind kind, struct str subject);
size_t size_of_schema_setting(const struct schema_setting *setting); /* in bytes */

/* The changes copy their arguments. They return false if out of memory; the state can then only
 * be released. */
MUST_CHECK bool schema_state_put(struct schema_state *state, const struct schema_version *version);
MUST_CHECK bool schema_state_remove(struct schema_state *state, struct str subject, int32_t number);
/* A setting whose JSON is null is removed. */
MUST_CHECK bool schema_state_set(struct schema_state *state, enum schema_setting_kind kind,
                                 const struct schema_setting *setting);

/* Each context of Confluent's registry has its own ids, so the same id means another schema here. The state
 * remembers such ids, to refuse them. The key leaves the context out of the subject, as clients may. It is
 * null if out of memory. */
#define CONTEXT_KEY_PREFIX "penstock.context.id."
struct str schema_context_key(int32_t id, struct str subject, struct arena *arena);
MUST_CHECK bool schema_state_add_context_id(struct schema_state *state, struct str key);

#endif
