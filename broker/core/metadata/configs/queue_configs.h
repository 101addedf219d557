/* Recognizes queues (protocol/ops/queue) in the metadata. Nothing is allocated. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_QUEUE_CONFIGS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_QUEUE_CONFIGS_H

#include "protocol/ops/queue/names.h"

struct metadata_image;

/* Returns whether the topic is this part of a queue, which may be incomplete. */
bool topic_is_of_queue(const struct metadata_image *image, struct str topic, enum queue_topic which);
/* Returns the name of the topic's queue, as a part of `topic`, or a null string. */
struct str queue_of_topic(const struct metadata_image *image, struct str topic);
/* Returns the queue's name, as a part of `topic`, for the first of the topics that a queue still has. Returns
 * a null string for any other topic. */
struct str queue_listed_by_topic(const struct metadata_image *image, struct str topic);
/* Returns whether the queue was completely created and still has the topic of its jobs. */
bool queue_is_in_service(const struct metadata_image *image, struct str name);
/* Returns whether there is a complete queue of this name, so that its three topics exist. */
bool queue_is_ready(const struct metadata_image *image, struct str name);
/* Returns whether the queue is complete, and copies the jobs that it gives up to its dead letter topic. */
bool queue_keeps_dead_letters(const struct metadata_image *image, struct str name);
/* Iterates over the names of all queues, also incomplete ones. Start with *cursor = 0; returns false at the
 * end. */
bool queue_next(const struct metadata_image *image, unsigned *cursor, struct str *ret_name);
/* Returns NULL, or a static text that says why a queue forbids more partitions in this topic. */
const char *queue_growth_fault(const struct metadata_image *image, struct str topic);

#endif
