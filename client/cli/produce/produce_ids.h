/* Chooses partitions for records that have the id of a delayed record, because an id names a record only
 * within its partition.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_IDS_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_IDS_H

#include "client/cli/core/cli.h"

/* What is known of the last topic.  Begins zeroed. */
struct produce_ids {
    char topic[256];
    int32_t partition_count; /* 0: it is no delay topic */
};

/* Also returns true if the user may not describe the topic's settings. */
bool may_be_delay_topic(const struct cli *cli, const char *name);
/* Returns true only if the broker shows a queue of this name. */
bool is_topic_of_jobs(const struct cli *cli, const char *name);
/* Returns false if the producer may choose.  Otherwise it sets the record's partition, and may give it a key.
 * The record then goes to each partition from that one up to *ret_end, which is exclusive. */
bool produce_ids_place(struct produce_ids *ids, const struct cli *cli, struct pst_record *record,
                       int32_t *ret_end);

#endif
