/* Stores the position notes of filtered topics in the metadata, many in one write. It reports no result: a
 * task that depends on its note looks for it in the image, and submits it again. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_NOTE_WRITER_H
#define PENSTOCK_BROKER_SERVICES_RELAY_NOTE_WRITER_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/replication/copy_notes.h"

struct note_writer;

/* `control` is the control thread. Returns NULL if out of memory. */
struct note_writer *note_writer_new(struct metadata *metadata, struct workers *control);
/* Call it after the control thread has ended. */
void note_writer_free(struct note_writer *writer);
/* Replaces a note with the same key that still waits. Never waits for the write. */
void note_writer_submit(struct note_writer *writer, const struct uuid *topic_id,
                        const struct copy_source *source, const struct position_note *note);

#endif
