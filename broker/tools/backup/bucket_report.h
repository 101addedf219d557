/* Prints the heads, rounds and partitions of a bucket, as tables or as JSON lines. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_REPORT_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_REPORT_H

#include "broker/tools/backup/bucket_history.h"

/* These return false after printing an error. The second prints the rounds of the chosen history. */
bool bucket_report_heads(const struct bucket_contents *bucket);
bool bucket_report_rounds(const struct bucket_contents *bucket);
/* Tells the user of each broker whose chosen round has no backup although an earlier one has.
 * Fails likewise. */
bool bucket_report_ended_backups(const struct bucket_contents *bucket, bool *ret_is_found);
/* Prints only the partitions with problems. */
void bucket_report_problems(const struct bucket_histories *histories);
/* Begins a JSON line with a group's position. */
struct buf *bucket_report_position(struct str group, struct str topic, int32_t partition, int64_t offset);
/* With -q it prints only the problems. */
void bucket_report_partitions(const struct bucket_contents *bucket, const struct bucket_histories *histories);
/* Begins a JSON line with the field "type". */
struct buf *bucket_report_line(const char *type);
/* Begins the last JSON line, to which the caller may add fields. */
struct buf *bucket_report_summary(const struct bucket_contents *bucket,
                                  const struct bucket_histories *histories);

#endif
