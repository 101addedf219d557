/* The topology of a Streams application: its subtopologies, and the topics that they read and write.
 *
 *   topology.c            the copy and its index, comparison, description
 *   topology_request.c    the checks of a topology that a member sends
 *   topology_graph.c      the checks of its structure, and the order in which partition counts propagate
 *   topology_configure.c  the numbers of partitions and tasks, and the internal topics to create
 *
 * Each function costs at most the topology's size times a logarithm. Thread: the topology's owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_TOPOLOGY_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_TOPOLOGY_H

#include "common/arena.h"
#include "msg/streams_group_topology_log.h"
#include "protocol/error_codes.h"

struct create_topics_request;
struct metadata_image;
struct metadata_topic;
struct streams_group_describe_response_topology;
struct streams_group_heartbeat_request_topology;

/* The limits of a topology that a member sends. */
#define TOPOLOGY_SUBTOPOLOGIES_MAX 4096
#define TOPOLOGY_ID_BYTES_MAX      255 /* of a subtopology's id */
#define TOPOLOGY_TOPICS_MAX        32768 /* a topic counts once for each list and co-partition group that has it */
#define TOPOLOGY_SETTINGS_MAX      65536   /* of all internal topics together */
#define TOPOLOGY_BYTES_MAX         1000000 /* encoded; the record then fits a batch of the default size */
/* A topology that needs more than these has the status TOPOLOGY_INCORRECTLY_PARTITIONED. */
#define TOPOLOGY_TASKS_MAX         100000
#define TOPOLOGY_PARTITIONS_MAX    1000000 /* of the tasks' inputs and changelogs together */

#define TOPOLOGY_TEXT_BYTES        1024 /* of an error message or a status detail, with its NUL */

/* The positive values are the status codes of a heartbeat's response. */
enum topology_status {
    TOPOLOGY_UNCONFIGURED = -3, /* before topology_configure */
    TOPOLOGY_INVALID = -2,      /* only a stored one: heartbeats get STREAMS_INVALID_TOPOLOGY with `detail` */
    TOPOLOGY_READY = -1,
    TOPOLOGY_MISSING_SOURCE_TOPICS = 1,
    TOPOLOGY_INCORRECTLY_PARTITIONED = 2,
    TOPOLOGY_MISSING_INTERNAL_TOPICS = 3,
};

struct topology_topic {
    struct str name;
    const struct subtopology *reader; /* NULL if no subtopology has it as an input */
    /* The definition of a repartition topic or a changelog; NULL for other topics. */
    const struct streams_group_topology_value_topic_info *internal;
    bool is_source;
    bool is_repartition;
    int32_t partitions; /* in the image that topology_configure saw last; 0 if it was missing */
    int32_t decided;    /* the partitions that an internal topic must have */
};

struct topology_topics {
    struct topology_topic **items;
    uint32_t count;
};

struct subtopology {
    struct str id;
    const struct streams_group_topology_value_subtopology *stored;
    struct str encoded;                /* the bytes of `stored` */
    struct topology_topics inputs;     /* the source topics, then the repartition topics that it reads */
    struct topology_topics sinks;      /* the repartition topics that it writes */
    struct topology_topics changelogs; /* its tasks are stateful if it has any */
    int32_t task_count;                /* 0 unless the topology is ready */
    uint32_t first_task;               /* the sum of the earlier subtopologies' task counts */
};

/* Only this module changes the fields. */
struct topology {
    struct streams_group_topology_value record; /* the value to store; it has the topology's epoch */
    struct subtopology *subtopologies;          /* sorted by id */
    uint32_t subtopology_count;
    struct topology_topic *topics; /* every topic once, sorted by name */
    uint32_t topic_count;

    /* the result of topology_configure */
    enum topology_status status;
    char detail[TOPOLOGY_TEXT_BYTES]; /* empty if it is ready */
    uint64_t topics_hash;             /* the group's metadata hash, as Kafka computes it */
    uint32_t task_count;              /* 0 unless it is ready */

    /* private */
    struct arena *memory;
    struct subtopology **kafka_order; /* all subtopologies, in the order in which Kafka visits them */
    struct subtopology **flow_order;  /* all, each after the partition count of one of its inputs is known */
    const struct metadata_topic **existing; /* scratch space with topic_count entries */
};

/* Checks the limits and the topics' names in one pass without allocating, which is what must hold before the
 * topics are authorized. Returns no error, or STREAMS_INVALID_TOPOLOGY with a message. Thread: any. */
enum kafka_error topology_check_request(const struct streams_group_heartbeat_request_topology *sent,
                                        char message[TOPOLOGY_TEXT_BYTES]);
/* Makes those checks and all others that need no metadata, and copies the topology. The errors come with a
 * message: STREAMS_INVALID_TOPOLOGY, INVALID_REQUEST for a source pattern, and COORDINATOR_NOT_AVAILABLE if
 * out of memory. */
enum kafka_error topology_of_request(const struct streams_group_heartbeat_request_topology *sent,
                                     struct topology **ret, char message[TOPOLOGY_TEXT_BYTES]);
/* Copies a stored topology, whatever it holds. Returns NULL if out of memory, or if a string is longer than
 * any broker can write. */
struct topology *topology_of_record(const struct streams_group_topology_value *stored);
void topology_free(struct topology *topology); /* accepts NULL */

/* Compares the epochs and the subtopologies, which may have been sent in any order. */
bool topology_equal(const struct topology *a, const struct topology *b);

/* Both return NULL if the topology lacks it. */
const struct subtopology *topology_find_subtopology(const struct topology *topology, struct str id);
const struct topology_topic *topology_find_topic(const struct topology *topology, struct str name);
/* Returns the task's number, which is below task_count, or -1 if the topology has no such task now. */
int32_t topology_task_number(const struct topology *topology, struct str subtopology, int32_t partition);

/* Computes the status, the hash and the numbers of partitions and tasks. Call it again when the image has
 * changed. It allocates nothing, and keeps no pointer into the image, which may be NULL. The hash costs time
 * for each partition of the topics. */
void topology_configure(struct topology *topology, const struct metadata_image *image);

/* Fills `topics` and `topics_count` of *ret with the internal topics to create: none unless the status is
 * TOPOLOGY_MISSING_INTERNAL_TOPICS. The arrays are in the arena and borrow the topology's strings. Returns
 * false if the arena's budget is exhausted. */
MUST_CHECK bool topology_missing_topics(const struct topology *topology, struct arena *arena,
                                        struct create_topics_request *ret);

/* The result is in the arena and borrows the topology's strings. Returns NULL if the arena's budget is
 * exhausted. */
struct streams_group_describe_response_topology *topology_describe(const struct topology *topology,
                                                                   struct arena *arena);

/* ---- for the files of this module ---- */

/* Copies an array of subtopologies of a request or a record, which have the same wire format. Returns NULL if
 * out of memory. */
struct topology *topology_new(int32_t epoch, const struct message_schema *schema, const void *subtopologies,
                              int32_t count);
/* Fills the two orders, or sets the status TOPOLOGY_INVALID. Returns false if out of memory. */
MUST_CHECK bool topology_analyze(struct topology *topology);
/* Sets the status and its detail. Returns false. */
bool topology_fail(struct topology *topology, enum topology_status status, const char *format, ...)
    PRINTF_LIKE(3, 4);

#endif
