/* What the core tells and asks the service that keeps logs in an object store. Reads go through the
 * partition's struct remote_source. Thread: control, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_SERVICE_REMOTE_STORAGE_H
#define PENSTOCK_BROKER_CORE_SERVICE_REMOTE_STORAGE_H

#include <stdbool.h>
#include <stdint.h>

struct api_env;
struct partition;

struct bucket_sizes {
    int64_t remote_bytes;  /* of the uploaded segments; -1: not known */
    int64_t backlog_bytes; /* of the sealed segments that wait for their upload; -1: not known */
};

struct remote_storage {
    /* Sets `remote` and `remote_source` of a new partition. Returns false if out of memory. */
    bool (*attach)(const struct api_env *api, struct partition *partition);
    void (*note_election)(struct partition *partition);
    /* Returns true if this broker's data was restored from the store. */
    bool (*is_restored)(const struct api_env *api);
    /* Only the partition's leader asks. Thread: any. */
    struct bucket_sizes (*sizes)(struct partition *partition);
};

#endif
