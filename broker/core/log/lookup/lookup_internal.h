/* What lookup.c, which reads the key indexes, shares with lookup_build.c, which writes them. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOOKUP_LOOKUP_INTERNAL_H
#define PENSTOCK_BROKER_CORE_LOG_LOOKUP_LOOKUP_INTERNAL_H

#include "broker/core/log/files/key_index.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"

#define LOOKUP_SCAN_BYTES (256u << 10) /* the buffer for sequential reads */

/* An open segment, with the runs of its key index that describe it. */
struct indexed_segment {
    struct segment *segment;
    int64_t size_bytes;
    int64_t end_offset; /* the next segment's base offset, or INT64_MAX */
    struct key_index index;
};

/* Opens the segment that holds `offset`. Returns PST_CORRUPT if its file is missing, PST_IO or PST_NOMEM;
 * only `end_offset` is set then, and there is nothing to close. */
MUST_CHECK enum pst_status indexed_segment_open(struct log *log, int64_t offset, struct str fields,
                                                struct indexed_segment *ret);
void indexed_segment_close(struct indexed_segment *indexed);

uint32_t lookup_fields_hash(struct str fields); /* never 0 */
/* Returns the header's name, or a null string for the field "key". */
struct str lookup_header_name(struct str field);
/* The hash in the index. `name` is a result of lookup_header_name. */
uint32_t lookup_hash(struct str name, struct str value);

#endif
