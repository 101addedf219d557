/* The age of a log's first segment. */
#ifndef PENSTOCK_BROKER_CORE_LOG_OLDEST_TIME_H
#define PENSTOCK_BROKER_CORE_LOG_OLDEST_TIME_H

#include <stdint.h>

struct log;

/* Returns the time from which retention counts the age of the first local segment that has records, in
 * milliseconds since 1970, or -1 if there is none or its time is unknown. Any thread; may read the disk. */
int64_t log_oldest_time(struct log *log);

#endif
