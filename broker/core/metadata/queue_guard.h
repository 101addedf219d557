/* Decides which general changes would damage a queue, and words their refusals. Each handler asks here after
 * it has checked the permission, and responds with POLICY_VIOLATION. The HTTP API and the commands send those
 * same requests.
 *
 * A refusal is a text in the arena or a static one, and NULL means that the change may be made. A queue whose
 * penstock.queue.state is not "ready" has no protection, so that it can be created and repaired.
 * Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUEUE_GUARD_H
#define PENSTOCK_BROKER_CORE_METADATA_QUEUE_GUARD_H

#include "broker/core/metadata/metadata.h"
#include "protocol/ops/part_list.h"

/* `is_check` means that the request only validates the change. */
const char *queue_guard_settings(const struct metadata_image *image,
                                 const struct metadata_altered_resource *resource, bool is_check,
                                 struct arena *arena);

const char *queue_guard_topic_deletion(const struct metadata_image *image, struct str topic,
                                       struct arena *arena);

/* Returns true if the topic has the due or the delayed jobs of a queue. A user may delete those records, but
 * the broker warns of it. */
bool queue_guard_holds_jobs(const struct metadata_image *image, struct str topic);

/* Returns the topic in which the group's progress must not be deleted, or NULL. The image may be NULL. */
const struct metadata_topic *queue_guard_progress(const struct metadata_image *image, enum part_type type,
                                                  struct str group);
/* Returns the refusal of such a change to the share group. */
const char *queue_guard_progress_refusal(struct str group, struct arena *arena);

#endif
