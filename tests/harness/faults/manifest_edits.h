/* Gives a single node's last round a state that only a cluster or a rare moment leaves. */
#ifndef PENSTOCK_TESTS_FAULTS_MANIFEST_EDITS_H
#define PENSTOCK_TESTS_FAULTS_MANIFEST_EDITS_H

#include "common/store/store.h"

/* Publishes a changed copy of a manifest as its successor. The fields are CLUSTER MANIFEST, and then one of:
 *
 *   metadata EARLIER         takes the metadata of an earlier manifest
 *   log EARLIER TOPIC_ID     takes its entry for partition 0
 *   object EARLIER TOPIC_ID  keeps only the first object
 *   nothing EARLIER TOPIC_ID drops the copy, as before the first backup has finished
 *   unreadable EARLIER TOPIC_ID  also drops the end, as for a log that the broker has never read
 *   batch EARLIER TOPIC_ID   drops the last batch, which has one record; the round is still from
 * one moment */
enum pst_status edit_manifest(struct store *store, char **fields, struct store_error *error);

#endif
