#include "broker/services/tier/remote/download_queue.h"

#include <stdlib.h>

#define QUEUED_MAX 1024

struct topic_downloads {
    struct list turn;
    struct list waiting; /* never empty */
    struct uuid id;
};

static struct str download_queue_key(const struct uuid *topic_id)
{
    return str_of_bytes(topic_id->bytes, sizeof topic_id->bytes);
}

bool download_queue_init(struct download_queue *queue)
{
    *queue = (struct download_queue){.by_topic = hashmap_new()};
    list_init(&queue->turns);
    return queue->by_topic != NULL;
}

void download_queue_free(struct download_queue *queue)
{
    while (download_queue_pop(queue) != NULL)
        continue;
    hashmap_free(queue->by_topic);
}

static struct topic_downloads *add_topic_downloads(struct download_queue *queue, const struct uuid *topic_id)
{
    struct topic_downloads *topic = calloc(1, sizeof *topic);

    if (topic == NULL || hashmap_put(queue->by_topic, download_queue_key(topic_id), topic) != PST_OK) {
        free(topic);
        return NULL;
    }
    topic->id = *topic_id;
    list_init(&topic->waiting);
    list_push_back(&queue->turns, &topic->turn);
    return topic;
}

bool download_queue_push(struct download_queue *queue, const struct uuid *topic_id, struct list *link)
{
    struct topic_downloads *topic = hashmap_get(queue->by_topic, download_queue_key(topic_id));

    if (topic == NULL)
        topic = add_topic_downloads(queue, topic_id);
    else if (queue->count >= QUEUED_MAX)
        return false;
    if (topic == NULL)
        return false;
    list_push_back(&topic->waiting, link);
    queue->count++;
    return true;
}

struct list *download_queue_pop(struct download_queue *queue)
{
    struct topic_downloads *topic;
    struct list *link;

    if (queue->count == 0)
        return NULL;
    topic = CONTAINER_OF(queue->turns.next, struct topic_downloads, turn);
    link = topic->waiting.next;
    list_remove(link);
    queue->count--;
    list_remove(&topic->turn);
    if (list_is_empty(&topic->waiting))
        free(hashmap_remove(queue->by_topic, download_queue_key(&topic->id)));
    else
        list_push_back(&queue->turns, &topic->turn);
    return link;
}
