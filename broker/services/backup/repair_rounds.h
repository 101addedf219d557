/* Chooses the round from which a partition is repaired, for the broker and for penstock recover. Only the
 * rounds that the data directory has noted count, so a clone's never does. One thread at a time. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_REPAIR_ROUNDS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_REPAIR_ROUNDS_H

#include "broker/services/backup/bucket_note.h"
#include "broker/services/backup/manifest_index.h"

/* The owner sets the first three fields, which are borrowed, and zeroes the rest. */
struct repair_rounds {
    const struct manifest_index *index;
    const struct bucket_note *note;
    const struct bucket_manifest *checked;         /* zeroed if it is lost */
    struct bucket_manifest sent[BUCKET_NOTE_RUNS]; /* the last round of each noted run, once it is needed */
};

/* A run may have ended after a round had reached the store, and before it could check that round. Later runs
 * inherit only the checked one, and repeat its entry for a log that they cannot read. So another noted round
 * wins if its entry is newer and ends later.
 *
 * The result may lack the partition, and is valid until repair_rounds_free. Blocks. Returns NULL and fills
 * the error if the store fails. */
const struct bucket_manifest *repair_rounds_choose(struct repair_rounds *rounds, const struct uuid *topic_id,
                                                   int32_t partition, struct store_error *error);
void repair_rounds_free(struct repair_rounds *rounds);

#endif
