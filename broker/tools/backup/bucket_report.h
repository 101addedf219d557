/* Prints the partitions of a bucket, as a table or as JSON lines. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_REPORT_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_REPORT_H

#include "broker/tools/backup/bucket_history.h"

/* With -q it prints only the problems. */
void bucket_report_partitions(const struct bucket_contents *bucket, const struct bucket_histories *histories);
/* Begins a JSON line with the field "type". */
struct buf *bucket_report_line(const char *type);
/* Begins the last JSON line, to which the caller may add fields. */
struct buf *bucket_report_summary(const struct bucket_contents *bucket,
                                  const struct bucket_histories *histories);

#endif
