/* How batches get into the file: copied into the window where it is ready, written with pwritev otherwise. */
#ifndef PENSTOCK_BROKER_LOG_WRITE_H
#define PENSTOCK_BROKER_LOG_WRITE_H

#include "common/status.h"

#include <stdint.h>
#include <sys/uio.h>

struct log;

#define LANDING_PARTS_MAX 16u

/* Puts the parts one after the other at the end of the active segment, where the next append overwrites them
 * unless they are published.  A fault in the mapping is PST_IO, or PST_NOSPACE on a full disk.  Uses `parts`
 * up.  append_lock. */
MUST_CHECK enum pst_status land_parts(struct log *log, struct iovec *parts, unsigned count,
                                      int64_t size_bytes);

enum landing_method { LANDING_MMAP, LANDING_WRITE, LANDING_METHOD_COUNT };
/* What all logs of the process have appended by that method.  Any thread. */
uint64_t landing_total_bytes(enum landing_method method);

#endif
