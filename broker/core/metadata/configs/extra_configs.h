/* Extra settings: the topic and group settings that Kafka's controllers do not know (STORAGE_EXTRA in
 * config_rows.def).
 *
 * The controllers refuse such names for a topic or a group, but accept any name for a cluster-wide broker
 * setting. So the metadata has them as "penstock.config.topic.<topic id>.<name>" and
 * "penstock.config.group.<group id>.<name>", and the API shows them as settings of the topic or group.
 * Those that Kafka has learned since are also stored with their topic or group (config_home.h).
 *
 * A lookup is a binary search, and allocates only to validate a filter's condition. A change appears in a
 * metadata delta as a change of the broker resource "". Strings point into the image or are static. Thread:
 * any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_EXTRA_CONFIGS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_EXTRA_CONFIGS_H

#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/metadata/configs/config_home.h"
#include "common/hashmap.h"

#define EXTRA_CONFIGS_MAX     20000 /* of all topics and groups together */
#define EXTRA_GROUP_BYTES_MAX 255   /* a group with a longer id has no extra settings */
#define EXTRA_KEY_BYTES_MAX   384

#define EXTRA_IF_KAFKA(item)
#define EXTRA_IF_EXTRA(item) item,

enum extra_config {
#define CONFIG(id, resource, storage, ...) EXTRA_IF_##storage(EXTRA_##id)
#include "broker/core/metadata/configs/config_rows.def"
#undef CONFIG
    EXTRA_CONFIG_COUNT
};

extern const struct config_row *const extra_config_rows[EXTRA_CONFIG_COUNT];

/* ---- reading ---- */

/* `owner` is a group id for a group setting, and a topic's name for a topic setting.
 *
 * Returns the value as it was set, or a null string if it is not set, or the topic is internal or does not
 * exist. */
struct str extra_config_stored(const struct metadata_image *image, enum extra_config which, struct str owner);
/* Returns the value in effect, which is always valid and never null: the default replaces a value that is
 * missing, or invalid because it was written directly to the controllers. A list comes without brackets:
 * iterate with str_next_item over str_items(value). */
struct str extra_config_text(const struct metadata_image *image, enum extra_config which, struct str owner);
/* Returns any setting of a resource as it was set, whatever its storage, or a null string. */
struct str config_stored(const struct metadata_image *image, const struct config_row *row, struct str owner);
/* Returns true if a value is stored but invalid. Ask this where the default would lose or reveal records. */
bool extra_config_is_unusable(const struct metadata_image *image, enum extra_config which, struct str owner);
/* Like extra_config_text, for a number or a boolean (0 or 1). */
int64_t extra_config_number(const struct metadata_image *image, enum extra_config which, struct str owner);

/* Returns whether the settings with `is_in_kafka` get copied to their homes. */
bool image_has_config_homes(const struct metadata_image *image);
/* Returns all that is stored for a setting with `is_in_kafka`. */
struct config_places extra_config_places(const struct metadata_image *image, enum extra_config which,
                                         struct str owner);

/* ---- validating and storing ---- */

/* Returns EXTRA_CONFIG_COUNT if the name is not that of an extra setting of this resource type. */
enum extra_config extra_config_find(enum metadata_resource resource, struct str name);
bool extra_config_is_valid(enum extra_config which, struct str value);
/* Kafka's nodes resolve "${provider:path:key}" in every cluster-wide broker setting, and apply none of these
 * settings if that fails. Requests therefore refuse such a value, but one that is stored stays in effect. */
bool extra_value_has_reference(struct str value);

/* Returns the name of the broker setting, written to `room`. `topic_id` is read for a topic setting and
 * `group` for a group setting. Returns a null string if the group id is too long. */
struct str extra_config_key(enum extra_config which, const struct uuid *topic_id, struct str group,
                            char room[EXTRA_KEY_BYTES_MAX]);
/* The same by the topic's name or the group id. Returns a null string if it can have no extra settings. */
struct str extra_key_of(const struct metadata_image *image, enum extra_config which, struct str owner,
                        char room[EXTRA_KEY_BYTES_MAX]);
/* Returns the start of all keys of this topic, written to `room`. */
struct str extra_topic_prefix(const struct uuid *topic_id, char room[EXTRA_KEY_BYTES_MAX]);
/* Returns true for the names of broker settings that are reserved for extra settings. */
bool extra_key_is_reserved(struct str key);

struct extra_entry {
    struct str key;
    struct str value; /* as stored */
    enum extra_config which;
    struct uuid topic_id; /* of a topic setting; the topic may have been deleted */
    struct str group;     /* of a group setting */
};

/* Reads the key of an extra setting, or of a note about it. Leaves the value null. */
bool extra_key_parse(struct str key, struct extra_entry *ret);
/* Iterates over all stored extra settings. Start with *cursor = 0; returns false at the end. */
bool extra_config_next(const struct metadata_image *image, unsigned *cursor, struct extra_entry *ret);
/* The same for the kinds of setting that `is_wanted` accepts, and much faster. */
bool extra_config_next_if(const struct metadata_image *image, bool (*is_wanted)(enum extra_config which),
                          unsigned *cursor, struct extra_entry *ret);
/* Likewise for penstock.deliver.to and penstock.copy.of. */
bool extra_relay_link_next(const struct metadata_image *image, unsigned *cursor, struct extra_entry *ret);
/* Likewise for those whose value is a key of `topics`. Each of the others costs only a lookup there. */
bool extra_relay_link_next_naming(const struct metadata_image *image, const struct hashmap *topics,
                                  unsigned *cursor, struct extra_entry *ret);

/* ---- notes: what the broker records about a stored extra setting ----
 *
 * A note is a broker setting whose name is that of the extra setting and a suffix. Earlier releases ignore
 * notes, so they may change an extra setting and leave them behind. */

enum extra_note {
    EXTRA_NOTE_USER,   /* who has set it (extra_user.h) */
    EXTRA_NOTE_TOPIC,  /* the topic that a link without a user may reach (topic_links.h) */
    EXTRA_NOTE_UNUSED, /* since when its group is missing, or after "idle:" idle; in ms since 1970 */
    EXTRA_NOTE_COPIED, /* what its home has (config_home.h); it outlasts a deleted setting */
    EXTRA_NOTE_COUNT
};

/* In the keys of a filtered topic's notes (replication/copy_notes.h), this follows extra_topic_prefix. These
 * notes stay until the topic is deleted. */
#define COPY_NOTE_INFIX ".examined."

/* The two topics that such a note names. Either may have been deleted. */
struct copy_pair {
    struct uuid filtered;
    struct uuid source;
};

/* Iterates, like extra_config_next, over the pairs that have notes: those of one filtered topic, or with NULL
 * all. */
bool extra_copy_pair_next(const struct metadata_image *image, const struct uuid *filtered, unsigned *cursor,
                          struct copy_pair *ret);

/* `key` is that of the extra setting, and may be in `room` already. */
struct str extra_note_key(struct str key, enum extra_note note, char room[EXTRA_KEY_BYTES_MAX]);
/* Returns a null string if there is no such note. */
struct str extra_note_at(const struct metadata_image *image, struct str key, enum extra_note note);
/* The same by the topic's name or the group id. */
struct str extra_note_of(const struct metadata_image *image, enum extra_config which, struct str owner,
                         enum extra_note note);
/* Iterates, like extra_config_next, over the keys that begin with `prefix` and have no use: extra settings of
 * deleted topics, and notes without their extra setting. */
bool extra_stale_key_next(const struct metadata_image *image, struct str prefix, unsigned *cursor,
                          struct str *ret);
/* Returns the group id or the topic's name, or a null string if the topic is deleted or internal. */
struct str extra_entry_owner(const struct metadata_image *image, const struct extra_entry *entry);

/* ---- changes ---- */

/* Compares the cluster-wide broker settings before and after a delta. */
struct config_diff extra_diff_of(const struct metadata_image *image, const struct metadata_delta *delta);
/* Skips all but the extra settings. The value of a removed one is null. */
bool extra_diff_next_entry(struct config_diff *diff, struct extra_entry *ret);
/* The same, but a changed note counts as a change of its setting, which may then be returned again. */
bool extra_diff_next_entry_or_note(struct config_diff *diff, struct extra_entry *ret);
/* Returns true if the delta sets an option of brokers, even to its old value. Extra settings are none. */
bool delta_sets_broker_options(const struct metadata_image *image, const struct metadata_delta *delta);

#endif
