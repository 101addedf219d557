/* What a cluster has under a queue's names. Only for this folder; errors and threads are as in queue.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_PARTS_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_PARTS_H

#include "protocol/ops/queue/names.h"
#include "protocol/ops/queue/queue_types.h"
#include "protocol/ops/queue/rules.h"

#include "msg/describe_configs.h"
#include "msg/describe_share_group_offsets.h"

#define QUEUE_GROUP             QUEUE_TOPIC_COUNT /* the index of the part that follows the topics */

#define QUEUE_SOURCE_SETTING    FILTERED_TOPIC_SETTING
#define QUEUE_CONDITION_SETTING "penstock.copy.filter"

enum { QUEUE_RESOURCE_TOPIC = 2, QUEUE_RESOURCE_GROUP = 32 }; /* Kafka's resource types */

struct queue_setting {
    const char *key, *value;
};

/* Each topic of a queue is created with these. The list ends with a NULL key. */
extern const struct queue_setting queue_topic_settings[];

/* A rule for which Kafka's setting takes only some values, unless the brokers' options allow more. The others
 * go into a setting of Penstock's, which then replaces Kafka's. The list ends with a NULL key. */
struct queue_wide_rule {
    enum queue_rule rule;
    const char *key;
    int64_t kafka_min, kafka_max;
};

extern const struct queue_wide_rule queue_wide_rules[];

struct queue_part {
    struct str name;
    int8_t resource_type;
    const struct describe_configs_response_result *settings; /* NULL: the topic does not exist */
    int32_t partitions, replicas;
    struct uuid id;
    bool may_delete;
};

struct queue_parts {
    struct str name;
    struct queue_part at[QUEUE_GROUP + 1];
    /* from queue_group_read */
    int32_t coordinator;
    bool is_consumer_group;
    struct str other_topic; /* that the share group reads, or null */
    const struct describe_share_group_offsets_response_topic *offsets; /* may be NULL */
};

/* Sets the client's error and problem, and returns false. */
bool queue_fail(struct queue_client *client, enum kafka_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool queue_lacks_memory(struct queue_client *client);
bool queue_is_missing(struct queue_client *client, struct str name);
/* Returns whether there is a response. */
bool queue_send(struct queue_client *client, int32_t broker, int16_t api_key, int16_t version, void *request,
                void *ret_response);
/* Returns whether `error` is 0. The broker's message may be null. */
bool queue_succeeded(struct queue_client *client, const struct queue_part *part, enum kafka_error error,
                     struct str message);
/* Returns whether a response has as many results as its request asked for. */
bool queue_has_results(struct queue_client *client, int32_t count, int32_t wanted);

/* It starts zeroed. */
struct queue_retries {
    int64_t began_us; /* when the first attempt failed */
    int64_t paused_us;
};

/* Pauses, the longer the more time has passed. Returns false if the pauses or the repeated attempts have
 * taken timeout_ms. */
bool queue_wait_for_retry(struct queue_client *client, struct queue_retries *retries);

bool queue_part_read_settings(struct queue_client *client, struct queue_part *part);
bool queue_parts_read(struct queue_client *client, struct str name, struct queue_parts *ret);
bool queue_find_coordinator(struct queue_client *client, const struct queue_part *group, int32_t *ret);
bool queue_group_read(struct queue_client *client, struct queue_parts *parts);

/* Lets the group begin the partitions that it has not seen, at their first record. */
bool queue_start_new_partitions(struct queue_client *client, struct str name);

bool queue_setting_is_own(const struct describe_configs_response_resource_result *config);
/* These return a null string if the part has no such value in effect, or none of its own. */
struct str queue_part_value(const struct queue_part *part, const char *key);
struct str queue_part_own_value(const struct queue_part *part, const char *key);
bool queue_state_is(const struct queue_parts *parts, const char *state);
bool queue_group_is_paused(const struct queue_part *group);
bool queue_owns_topic(const struct queue_parts *parts, enum queue_topic which);
/* Returns the value of QUEUE_CONDITION_SETTING as a user would give it, or a null string for none. */
struct str queue_condition_of(struct str filter);
void queue_parts_rules(const struct queue_parts *parts, struct queue_rules *rules);
bool queue_has_parts(const struct queue_parts *parts);
bool queue_is_complete(const struct queue_parts *parts);

#endif
