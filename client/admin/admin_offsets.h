/* What the command line needs of ListOffsets beyond the public interface. */
#ifndef PENSTOCK_CLIENT_ADMIN_ADMIN_OFFSETS_H
#define PENSTOCK_CLIENT_ADMIN_ADMIN_OFFSETS_H

#include "client/include/penstock/penstock.h"
#include "protocol/groups/offset_gaps.h"

/* Like pst_list_offsets. Unless ret_gaps is NULL, it has room for `count` entries, and each successful query
 * stores the gaps of its partition there. */
pst_err_t admin_list_offsets(struct pst_client *client, struct pst_offset_query *queries, size_t count,
                             int64_t timeout_ms, struct offset_gaps *ret_gaps, struct pst_error *error);
/* The same up to the high watermark, whatever the client's isolation.level is. */
pst_err_t admin_list_uncommitted_offsets(struct pst_client *client, struct pst_offset_query *queries,
                                         size_t count, int64_t timeout_ms, struct offset_gaps *ret_gaps,
                                         struct pst_error *error);

#endif
