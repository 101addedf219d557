/* The one list of the topics and groups that make up a queue, a filtered topic and the schema registry. An
 * operation on such an owner goes through its parts, so that it leaves none of them out. The list has only
 * names: a part may not exist. Nothing is allocated. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_PART_LIST_H
#define PENSTOCK_PROTOCOL_OPS_PART_LIST_H

#include "common/str.h"

#define QUEUE_TOPIC_SETTING "penstock.queue"      /* of a queue's topics: the queue's name */
#define DELAY_TOPIC_SETTING "penstock.deliver.to" /* of a delay topic: its target */
#define FILTERED_TOPIC_SETTING                                                                               \
    "penstock.copy.of" /* of a filtered topic: its source, which is no part of it */

#define PART_NAME_BYTES 528 /* holds the name of any part, with its NUL */

enum part_owner_kind { OWNER_TOPIC, OWNER_QUEUE, OWNER_FILTERED_TOPIC, OWNER_REGISTRY };

/* An owner has the name of its first part. Its topics come before its groups. */
enum part_id {
    PART_QUEUE_JOBS,
    PART_QUEUE_DELAYED,
    PART_QUEUE_DEAD,
    PART_QUEUE_WORKERS,
    PART_QUEUE_REDRIVES, /* exists after the first redrive or discard; its commits name their topic's id */
    PART_FILTERED_TOPIC, /* the producer ids and sequences of its batches are its position in the source */
    PART_SCHEMAS,
    PART_PLAIN_TOPIC,
    PART_ID_COUNT
};

enum part_type { PART_IS_TOPIC, PART_IS_SHARE_GROUP, PART_IS_CONSUMER_GROUP };

struct part_row {
    enum part_id id;
    enum part_owner_kind kind;
    enum part_type type;
    const char *pattern; /* of its name, with * for the owner's name */
    enum part_id topic;  /* the topic in which a group has its offsets; a topic names itself */
    bool holds_jobs;     /* that have yet to run, and that a purge removes */
};

extern const struct part_row part_list[PART_ID_COUNT];

struct part_owner {
    enum part_owner_kind kind;
    struct str name;
};

/* Returns the owner that a topic belongs to. `queue` and `source` are the topic's values of the two settings
 * above, and may be null or empty. The name points into `topic`. */
struct part_owner part_owner_of_topic(struct str topic, struct str queue, struct str source);

/* Returns the part that follows `part`, the first one for NULL, and NULL after the last one. */
const struct part_row *part_list_next(enum part_owner_kind kind, const struct part_row *part);

#define FOR_EACH_PART(part, kind)                                                                            \
    for (const struct part_row *part = part_list_next(kind, NULL); part != NULL;                             \
         part = part_list_next(kind, part))

/* Writes the part's name to `room` with a NUL, and returns it. A name that does not fit is cut. */
struct str part_name_in(enum part_id id, struct str owner, char *room, size_t room_bytes);
/* Returns the name of the owner whose part `id` would have this name, or a null string. The result points
 * into `name`. The caller must check that there is such an owner. */
struct str part_owner_name(enum part_id id, struct str name);

#endif
