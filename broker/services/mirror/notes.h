/* What a partition's next leader must know, and cannot see in the log: that the copy has stopped, and when a
 * compacted copy was last complete.
 *
 * A note is the cluster-wide broker setting "penstock.config.topic.mirror.TOPIC_ID.PARTITION", whose prefix
 * clients can neither see nor set. Its value is "OFFSET TIME_MS", followed by " STOP REASON" after a stop.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_NOTES_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_NOTES_H

#include "broker/services/mirror/task.h"

/* Leaves the reason in *value. A stop of an unknown kind is a stop all the same. Thread: any. */
struct mirror_note mirror_note_parse(struct str *value);
/* Reads the task's note from mirror->image, and applies it. */
void mirror_note_load(struct mirror_task *task, bool is_new_task);
/* Stores the notes that are out of date, and removes those of topics that are no copies. The plan runs again
 * after a write, so a call may leave work for later. */
void mirror_notes_store(struct mirror *mirror);

#endif
