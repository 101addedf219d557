/* Builds and reads all versions of OffsetCommit and OffsetFetch, for the consumer and the admin functions. */
#ifndef PENSTOCK_CLIENT_CORE_OFFSET_MESSAGES_H
#define PENSTOCK_CLIENT_CORE_OFFSET_MESSAGES_H

#include "client/include/penstock/penstock.h"
#include "common/arena.h"
#include "msg/offset_commit.h"
#include "msg/offset_fetch.h"

#define OFFSET_COMMIT_VERSION_MAX 9 /* version 10 uses topic ids */
#define OFFSET_FETCH_VERSION_MAX  9

/* The group and member on whose behalf a request is sent. */
struct group_identity {
    const char *group_id;
    const char *member_id;   /* "" if the sender is not a member */
    const char *instance_id; /* NULL for a dynamic member */
    int32_t generation;      /* -1 if the sender is not a member */
};

/* Returns false if memory runs out. */
bool offset_commit_fill(struct offset_commit_request *request, struct arena *arena,
                        const struct group_identity *identity, const struct pst_commit *commits,
                        size_t count);
/* Sets the outcome of every commit. */
void offset_commit_take(const struct offset_commit_response *response, struct pst_commit *commits,
                        size_t count);

/* Requests all partitions if `partitions` is NULL.  `stable` sets RequireStable, so that offsets pending
 * in open transactions cause a retry.  Returns false if memory runs out. */
bool offset_fetch_fill(struct offset_fetch_request *request, int16_t version, struct arena *arena,
                       const struct group_identity *identity, const struct pst_partition_name *partitions,
                       size_t count, bool stable);

typedef void (*offset_found_fn)(void *arg, const struct pst_group_offset *found, struct str topic,
                                struct str metadata);

/* Calls `found` for each partition, and returns the group's error.  The topic and metadata are passed as
 * separate views; the struct's own fields for them are NULL. */
pst_err_t offset_fetch_each(const struct offset_fetch_response *response, int16_t version,
                            offset_found_fn found, void *arg);

#endif
