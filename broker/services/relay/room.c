#include "broker/services/relay/room.h"

#include "common/array.h"
#include "common/hashmap.h"

#include <stdlib.h>

enum room_rank { ROOM_RUNNING, ROOM_GROWN, ROOM_NEW };

struct room_request {
    const struct metadata_topic *topic;
    enum room_rank rank;
    unsigned tasks;
    unsigned link;
    unsigned user;
};

void relay_room_init(struct relay_room *room, uint64_t memory_bytes)
{
    uint64_t tasks = memory_bytes / ROOM_BYTES_PER_TASK;

    *room = (struct relay_room){.user_tasks_max = tasks < ROOM_USER_TASKS_MAX ? tasks : ROOM_USER_TASKS_MAX};
}

void relay_room_clear(struct relay_room *room)
{
    hashmap_free(room->users);
    free(room->requests);
    *room = (struct relay_room){.user_tasks_max = room->user_tasks_max, .granted = room->granted};
}

void relay_room_free(struct relay_room *room)
{
    relay_room_clear(room);
    hashmap_free(room->granted);
    room->granted = NULL;
}

static struct str room_key_of(const struct metadata_topic *topic)
{
    return str_of_bytes(&topic->id, sizeof topic->id);
}

static enum room_rank rank_room_request(const struct relay_room *room, const struct room_request *request)
{
    uintptr_t had =
        room->granted == NULL ? 0 : (uintptr_t)hashmap_get(room->granted, room_key_of(request->topic));

    if (had == 0)
        return ROOM_NEW;
    return had < request->tasks ? ROOM_GROWN : ROOM_RUNNING;
}

/* The links without a known user count as those of one user. */
static bool find_room_user(struct relay_room *room, const struct metadata_image *image,
                           const struct relay_link *link, unsigned *ret)
{
    struct extra_user user;
    struct str name =
        topic_link_user(image, link->setting, link->to, &user) ? user.full_name : STR_LITERAL("");
    uintptr_t number;

    if (room->users == NULL)
        room->users = hashmap_new();
    if (room->users == NULL)
        return false;
    number = (uintptr_t)hashmap_get(room->users, name);
    if (number == 0)
        number = hashmap_count(room->users) + 1;
    *ret = (unsigned)number - 1;
    return hashmap_put(room->users, name, (void *)number) == PST_OK;
}

bool relay_room_ask(struct relay_room *room, const struct metadata_image *image,
                    const struct relay_links *links)
{
    const struct relay_link *link = &links->at[links->count - 1];
    struct room_request request = {.link = links->count - 1};
    const struct metadata_topic *source;

    if (link->setting != EXTRA_TOPIC_COPY_OF || link->state != LINK_ALLOWED)
        return true;
    source = metadata_topic_find(image, link->from);
    request.topic = metadata_topic_find(image, link->to);
    if (source == NULL || request.topic == NULL || source->partition_count <= request.topic->partition_count)
        return true;
    request.tasks = (unsigned)(source->partition_count - request.topic->partition_count);
    request.rank = rank_room_request(room, &request);
    if (!find_room_user(room, image, link, &request.user) ||
        !ARRAY_RESERVE(room->requests, room->capacity, room->count + 1))
        return false;
    room->requests[room->count++] = request;
    return true;
}

static int compare_room_requests(const void *a, const void *b)
{
    const struct room_request *first = a;
    const struct room_request *second = b;

    if (first->rank != second->rank)
        return first->rank < second->rank ? -1 : 1;
    if (first->tasks != second->tasks)
        return first->tasks < second->tasks ? -1 : 1;
    return strcmp(first->topic->name, second->topic->name);
}

bool relay_room_decide(struct relay_room *room, struct relay_links *links)
{
    struct hashmap *granted = hashmap_new();
    size_t *used = calloc(room->count + 1, sizeof *used); /* by user */
    size_t left = ROOM_USERS * room->user_tasks_max;
    bool has_memory = granted != NULL && used != NULL;

    if (room->count > 1)
        qsort(room->requests, room->count, sizeof *room->requests, compare_room_requests);
    for (size_t i = 0; i < room->count && has_memory; i++) {
        const struct room_request *request = &room->requests[i];

        if (request->tasks > left || used[request->user] + request->tasks > room->user_tasks_max) {
            links->at[request->link].lacks_room = true;
            continue;
        }
        used[request->user] += request->tasks;
        left -= request->tasks;
        has_memory =
            hashmap_put(granted, room_key_of(request->topic), (void *)(uintptr_t)request->tasks) == PST_OK;
    }
    free(used);
    hashmap_free(has_memory ? room->granted : granted);
    if (has_memory)
        room->granted = granted;
    return has_memory;
}
