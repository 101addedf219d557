/* OffsetCommit and OffsetFetch in all their versions, for the consumer's background and for administration.
 */
#ifndef PENSTOCK_CLIENT_CORE_OFFSET_MESSAGES_H
#define PENSTOCK_CLIENT_CORE_OFFSET_MESSAGES_H

#include "client/include/penstock/penstock.h"
#include "common/arena.h"
#include "msg/offset_commit.h"
#include "msg/offset_fetch.h"

#define OFFSET_COMMIT_VERSION_MAX 9 /* 10 names topics by id */
#define OFFSET_FETCH_VERSION_MAX  9

/* In whose name. */
struct group_identity {
    const char *group_id;
    const char *member_id;   /* "": nobody in particular */
    const char *instance_id; /* NULL: none */
    int32_t generation;      /* -1: none */
};

/* False: out of memory. */
bool offset_commit_fill(struct offset_commit_request *request, struct arena *arena,
                        const struct group_identity *identity, const struct pst_commit *commits,
                        size_t count);
/* Sets every outcome. */
void offset_commit_take(const struct offset_commit_response *response, struct pst_commit *commits,
                        size_t count);

/* partitions NULL: all.  stable: offsets of open transactions are waited for. */
bool offset_fetch_fill(struct offset_fetch_request *request, int16_t version, struct arena *arena,
                       const struct group_identity *identity, const struct pst_partition_name *partitions,
                       size_t count, bool stable);

typedef void (*offset_found_fn)(void *arg, const struct pst_group_offset *found, struct str topic,
                                struct str metadata);

/* Calls `found` for each partition; its topic and metadata are NULL, they come as views beside it.  Returns
 * the group's error. */
pst_err_t offset_fetch_each(const struct offset_fetch_response *response, int16_t version,
                            offset_found_fn found, void *arg);

#endif
