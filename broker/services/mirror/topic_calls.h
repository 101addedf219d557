/* The requests and changes of the metadata with which topics.c makes copies, as blocking calls.
 *
 * All arguments and results of a call live in a batch's arena. A call returns false if the mirror stops or
 * memory runs out. Its work may then go on, so the caller must only release the batch.
 *
 * Thread: one that is neither the reactor's nor the control thread. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_TOPIC_CALLS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_TOPIC_CALLS_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/services/mirror/source.h"

#include "msg/describe_configs.h"
#include "msg/describe_log_dirs.h"
#include "msg/list_config_resources.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"

struct topic_batch {
    const struct api_env *api;
    struct reactor *reactor;
    struct mirror_source *source;
    const _Atomic bool *is_stopping;
    struct arena *arena;
    _Atomic unsigned references; /* private */
};

/* Copies the first four fields. Returns NULL if memory runs out. */
struct topic_batch *topic_batch_new(const struct topic_batch *model);
void topic_batch_release(struct topic_batch *batch); /* any thread */

/* In these functions, *ret_fault is NULL after a success, and otherwise says why the call has failed. */

/* These four send the request to any broker of the source. */
MUST_CHECK bool topic_batch_describe(struct topic_batch *batch,
                                     const struct describe_configs_request *request,
                                     const struct describe_configs_response **ret, const char **ret_fault);
MUST_CHECK bool topic_batch_look_up(struct topic_batch *batch, const struct metadata_request *request,
                                    const struct metadata_response **ret, const char **ret_fault);
MUST_CHECK bool topic_batch_list_cuts(struct topic_batch *batch,
                                      const struct describe_log_dirs_response **ret, const char **ret_fault);
/* A source without this request lists nothing. */
MUST_CHECK bool topic_batch_list_configured(struct topic_batch *batch,
                                            const struct list_config_resources_request *request,
                                            const struct list_config_resources_response **ret,
                                            const char **ret_fault);
MUST_CHECK bool topic_batch_list_offsets(struct topic_batch *batch, int32_t source_broker,
                                         const struct list_offsets_request *request,
                                         const struct list_offsets_response **ret, const char **ret_fault);
/* Asks the partition's leader here for its offset at TIME_EARLIEST or TIME_LATEST. */
MUST_CHECK bool topic_batch_find_offset(struct topic_batch *batch, const struct metadata_topic *topic,
                                        int32_t index, int64_t time, int64_t *ret_offset,
                                        const char **ret_fault);
/* Asks the leaders here whether a partition of the topic has ever had a record. */
MUST_CHECK bool topic_batch_find_records(struct topic_batch *batch, const struct metadata_topic *topic,
                                         bool *ret_has_records, const char **ret_fault);
/* Reserves room for extra settings, for the life of the batch. */
MUST_CHECK bool topic_batch_reserve(struct topic_batch *batch, unsigned count, const char **ret_fault);
MUST_CHECK bool topic_batch_store_extras(struct topic_batch *batch, const struct metadata_config *configs,
                                         unsigned count, const char **ret_fault);

/* These set the error of each item, also if the whole call fails. In a cluster, the last two do not wait for
 * the image. */

MUST_CHECK bool topic_batch_create(struct topic_batch *batch, struct metadata_new_topic *topics,
                                   unsigned count);
MUST_CHECK bool topic_batch_alter(struct topic_batch *batch, struct metadata_altered_resource *topics,
                                  unsigned count);
MUST_CHECK bool topic_batch_grow(struct topic_batch *batch, struct metadata_more_partitions *topics,
                                 unsigned count);

#endif
