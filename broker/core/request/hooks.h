/* The places at which requests and partitions reach a service. A service sets its hooks before the logs are
 * loaded, and they never change afterwards. A hook is NULL if no service has set it. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_HOOKS_H
#define PENSTOCK_BROKER_CORE_REQUEST_HOOKS_H

#include "common/str.h"

struct api_env;
struct call;
struct list_offsets_response_partition_response;
struct log_append;
struct metadata_image;
struct partition;
struct principal;
struct remote_storage;
struct uuid;

struct hooks {
    /* Decides whether Produce calls checked_append for this topic. The partitions keep the result in
     * has_append_check. Thread: control. */
    bool (*wants_append_check)(const struct api_env *api, const struct metadata_image *image,
                               struct str topic);
    /* Takes the place of partition_append_blocking. Thread: a worker or a user worker. */
    void (*checked_append)(const struct api_env *api, const struct principal *sender,
                           struct partition *partition, struct log_append *append);

    /* The store for the offsets below a log's local start; see remote_storage.h. */
    const struct remote_storage *remote;

    /* These three serve Penstock's tagged fields of ListOffsets. The first two respond to the call. Thread: a
     * user worker. */
    void (*find_offsets)(struct call *call);
    void (*list_scheduled)(struct call *call);
    void (*describe_delivery)(const struct call *call, const struct partition *partition,
                              struct list_offsets_response_partition_response *ret);

    /* Returns why this broker's partitions of a filtered topic or a delay topic move no records, as a static
     * text, or NULL. Thread: control. */
    const char *(*find_relay_problem)(const struct api_env *api, const struct uuid *topic_id, bool is_copy);

    /* Responds to DescribeLogDirs with WantsMirror. Thread: a worker. */
    void (*describe_mirror)(struct call *call);

    /* Returns true if another program has removed the log of this node's controller. Thread: any. */
    bool (*is_controller_log_removed)(void);
};

#endif
