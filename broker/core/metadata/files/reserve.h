/* A file that holds disk space back for metadata, so that changes go on when another program fills the disk.
 *
 * Thread: one at a time for each reserve. All functions block. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_RESERVE_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_RESERVE_H

#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>

#define RESERVE_STEP_BYTES_MIN                                                                               \
    (INT64_C(256) << 10) /* enough for the files that a start or an election writes */

/* All pointers are borrowed. */
struct reserve {
    const struct file_ops *files;
    const char *dir;   /* has the file */
    int64_t bytes_max; /* the reserve also takes at most 2 % of the disk */
    const char *event; /* of the log line for a release */
};

struct reserve_space {
    int64_t free_bytes;
    int64_t wanted_bytes; /* the whole reserve */
    int64_t step_bytes;   /* what is released at once */
};

MUST_CHECK enum pst_status reserve_measure(const struct reserve *reserve, struct reserve_space *ret);
/* Releases one step. Returns false if nothing was released. */
bool reserve_release(const struct reserve *reserve);
/* Leaves as much free as the whole reserve, so that a broker's offset commits keep their room. */
void reserve_refill(const struct reserve *reserve);

#endif
