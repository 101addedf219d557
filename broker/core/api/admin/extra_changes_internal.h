/* The steps of extra_changes.h. A step that refuses a change sets the resource's error, whose text is
 * constant or lives in the call's arena. Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CHANGES_INTERNAL_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CHANGES_INTERNAL_H

#include "broker/core/api/admin/extra_changes.h"

/* ---- extra_values.c ---- */

/* Always returns false. */
bool extras_refuse(struct metadata_altered_resource *resource, enum kafka_error error, const char *text);
bool extras_lack_memory(struct metadata_altered_resource *resource);
/* The broker moves records on the permissions of the users of these settings. */
bool extra_acts_for_its_user(enum extra_config which);
struct str extra_stored_with_resource(const struct extra_changes *changes,
                                      const struct metadata_altered_resource *resource,
                                      enum extra_config which);
/* Leaves the resource with its other changes. */
bool extras_split(const struct extra_changes *changes, struct extra_change *change, bool is_new);
bool extras_change_selection(const struct extra_changes *changes, const struct extra_change *change);
unsigned extras_count_writes(const struct extra_change *change);

/* ---- extra_links.c ---- */

/* The broker moves the records with its own rights, so the user must have the rights to move them. */
bool extras_check_topic_link(struct extra_changes *changes, struct extra_change *change,
                             enum extra_config which);
/* A wider filter shows more of the source, and this broker may not have seen the newest source. So the source
 * that was authorized is written together with the filter. */
bool extras_pin_filtered_source(struct extra_changes *changes, struct extra_change *change);
bool extras_check_group(struct extra_changes *changes, struct extra_change *change);

/* ---- extra_guards.c ---- */

bool extras_check_topic(struct extra_changes *changes, struct extra_change *change);
void extras_refuse_reserved_keys(struct arena *arena, struct metadata_altered_resource *resource);
/* Kafka's controllers accept the setting for an internal topic that is not compacted. */
void extras_refuse_internal_tiering(struct metadata_altered_resource *resource);
/* The permission is checked here too, because a controller lets every wildcard match _schemas. */
bool extras_spare_schemas_topic(const struct extra_changes *changes,
                                struct metadata_altered_resource *resource, bool is_new);
/* A restore can leave a topic's older records in the bucket, where the cleaner does not reach them. Kafka's
 * rules decide for a tiered topic, whose remote records go if it is no longer tiered. */
bool extras_allow_compaction(const struct extra_changes *changes, struct metadata_altered_resource *resource);
bool extras_spare_queue(const struct extra_changes *changes, struct metadata_altered_resource *resource);

#endif
