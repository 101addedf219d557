/* Records as JSON: text where they are text, base64 where not, and no more of a long value than is wanted. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_JSON_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_JSON_H

#include "broker/admin/search/record_scan.h"

struct record_view {
    int32_t partition;
    const struct record_batch_info *batch;
    const struct record *record;
    enum batch_state state;
    size_t bytes_max; /* of a key, a value or a header */
    bool hidden;      /* penstock.http.records=false: only sizes are told */
};

/* The members of the record's object, without its brackets. */
void record_json_put(const struct record_view *view, struct buf *to);

#endif
