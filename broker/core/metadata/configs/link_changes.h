/* Finds out what a change of the metadata means for the links between topics, without reading the settings of
 * the links that it does not concern. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_LINK_CHANGES_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_LINK_CHANGES_H

#include "broker/core/metadata/configs/extra_configs.h"

/* Returns false only if the delta leaves alone every penstock.deliver.to and penstock.copy.of, the topics at
 * their ends with all their settings, the ACLs and the brokers' options, and deletes no topic. */
bool delta_may_concern_links(const struct metadata_image *image, const struct metadata_delta *delta);

/* Calls `fn` once for each delay topic whose records reach a key of `topics` within DELIVERY_HOPS_MAX
 * deliveries, and perhaps for some that are further away. If `topics` is NULL or memory runs out, it calls
 * `fn` for all delay topics. */
void each_topic_delivering_to(const struct metadata_image *image, const struct hashmap *topics,
                              void (*fn)(void *arg, struct str topic), void *arg);

/* Returns the names of the delay topics' targets, as the keys of a map that the caller frees, or NULL if
 * memory runs out. It leaves out a target whose records are copied into a delay topic, which obeys their
 * headers. */
struct hashmap *delay_targets_list(const struct metadata_image *image);
/* Returns false only if the delta leaves that list as it is. */
bool delta_may_change_delay_targets(const struct metadata_image *image, const struct metadata_delta *delta);

#endif
