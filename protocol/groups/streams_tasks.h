/* Reads the topics and the tasks out of the messages about streams groups. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_GROUPS_STREAMS_TASKS_H
#define PENSTOCK_PROTOCOL_GROUPS_STREAMS_TASKS_H

#include "protocol/message.h"

#include "msg/streams_group_describe.h"

/* Tests each topic of the topology in a StreamsGroupHeartbeat request, or of the topology of a described
 * group. Returns false at the first one that is not accepted. */
bool streams_topics_accepted(const struct message_schema *schema, const void *message,
                             bool (*accepts)(void *arg, struct str topic), void *arg);

enum described_role { DESCRIBED_ACTIVE, DESCRIBED_STANDBY, DESCRIBED_WARMUP };

/* One member's copy of a task. */
struct described_task {
    struct str subtopology;
    int32_t partition;
    enum described_role role;
    int32_t member; /* an index into the group's members */
    /* The source and repartition topics of the subtopology. The task reads its partition of each of them that
     * has so many partitions. */
    const struct str *topics;
    int32_t topic_count;
};

/* Returns the assigned tasks, sorted by subtopology, partition and role, or NULL if the arena is full. The
 * strings are views into `group`. */
struct described_task *described_tasks(const struct streams_group_describe_response_described_group *group,
                                       struct arena *arena, size_t *ret_count);
/* Returns the name that Kafka Streams uses, such as "0_3", or NULL if the arena is full. */
const char *described_task_id(const struct described_task *task, struct arena *arena);
const char *described_role_name(enum described_role role); /* "active", "standby" or "warmup" */

#endif
