/* Recognizes messages of formats 0 and 1 (before Kafka 0.11), which the log cannot read. They are valid
 * data, so they must be neither truncated nor reported as damage. Any thread; blocks on the disk. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_OLD_FORMAT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_OLD_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

/* Whether a whole old message with a matching CRC starts at byte `position` of the segment file. Also
 * returns false if the file cannot be read. */
bool old_format_is_at(const char *path, int64_t position);

#endif
