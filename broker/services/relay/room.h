/* Decides which filtered topics get their tasks.
 *
 * A copy has a task for each partition of its source. As many as the filtered topic has partitions are always
 * allowed, because a partition costs more than its task. The others are the product of two numbers that a
 * user chooses, so they are limited by the memory. They are counted for the whole cluster, so that an
 * election stops no link. Thread: relay. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_ROOM_H
#define PENSTOCK_BROKER_SERVICES_RELAY_ROOM_H

#include "broker/core/metadata/configs/relay_links.h"

/* A user may have one task for so much memory. The task takes about 3 KB of it. */
#define ROOM_BYTES_PER_TASK (32u << 10)
#define ROOM_USER_TASKS_MAX 100000u
#define ROOM_USERS          3u /* all users together may have as many tasks as so many users */

struct relay_room { /* private */
    size_t user_tasks_max;
    struct hashmap *granted; /* by the id of a filtered topic: the tasks that the last decision has allowed */
    struct hashmap *users;   /* of the requests, by name: the user's index, plus 1 */
    struct room_request *requests;
    size_t count;
    size_t capacity;
};

void relay_room_init(struct relay_room *room, uint64_t memory_bytes);
void relay_room_free(struct relay_room *room);

/* Asks for the tasks of the last link. The image must live until the decision. Returns false if out of
 * memory. */
MUST_CHECK bool relay_room_ask(struct relay_room *room, const struct metadata_image *image,
                               const struct relay_links *links);
/* Sets lacks_room of the links that have asked. Those that ran before come first, and then the smaller ones.
 * Returns false if out of memory. */
MUST_CHECK bool relay_room_decide(struct relay_room *room, struct relay_links *links);
/* Forgets the requests, with or without a decision. */
void relay_room_clear(struct relay_room *room);

#endif
