/* What a partition's next leader must know, and cannot see in the log: that the copy has stopped, and when a
 * compacted copy was last complete.
 *
 * A note is the cluster-wide broker setting "penstock.config.topic.mirror.TOPIC_ID.PARTITION", whose prefix
 * clients can neither see nor set. Its value is "OFFSET TIME_MS", followed by " STOP REASON" after a stop.
 *
 * A promotion has a note too, which outlasts the topic here: "penstock.config.topic.promoted.TOPIC". Its
 * value is that of penstock.mirror, and so has the ids of the source's cluster and topic.
 *
 * Three more notes hold one number each:
 * - "penstock.config.topic.cut.TOPIC_ID.PARTITION": the end of the copy when its promotion began.
 * - "penstock.config.topic.attached.TOPIC_ID.PARTITION": on a single node, the log's end when it became a
 * copy.
 * - "penstock.config.topic.producer.ids": a single node's next producer id when it first had a source.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_NOTES_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_NOTES_H

#include "broker/services/mirror/task.h"
#include "common/arena.h"

/* Leaves the reason in *value. A stop of an unknown kind is a stop all the same. Thread: any. */
struct mirror_note mirror_note_parse(struct str *value);
/* Reads the task's note from mirror->image, and applies it. */
void mirror_note_load(struct mirror_task *task, bool is_new_task);
/* Returns the ids of the source's topic whose copy of this name was promoted. The stage is MIRROR_STAGE_NONE
 * if there is no such note. Thread: any. */
struct mirror_setting mirror_noted_promotion(const struct metadata_image *image, struct str topic);
/* Thread: any. */
bool mirror_has_noted_promotions(const struct metadata_image *image);
/* Whether the task's cut is stored, or the lower one of an earlier leader. */
bool mirror_note_has_cut(const struct mirror_task *task);
/* Thread: any. */
struct shared_producers mirror_shared_producers(const struct mirror *mirror,
                                                const struct metadata_image *image,
                                                const struct uuid *topic_id, int32_t index);
/* Makes the note that stops a partition's task on any broker, for the caller to store. Returns false if the
 * partition has stopped for good already, or if memory runs out. Thread: any. */
bool mirror_note_make_stop(const struct metadata_image *image, const struct uuid *topic_id, int32_t index,
                           enum mirror_stop stop, const char *reason, struct arena *arena,
                           struct metadata_config *ret);
/* Stores the notes that are out of date, and removes those of topics that are no copies. The plan runs again
 * after a write, so a call may leave work for later. */
void mirror_notes_store(struct mirror *mirror);

#endif
