#include "broker/core/peers/peer_batch.h"

struct peer_item *peer_items_pop(struct list *items)
{
    struct list *first = items->next;

    if (first == items)
        return NULL;
    list_remove(first);
    return CONTAINER_OF(first, struct peer_item, link);
}

bool peer_batch_take(struct peer_batch *batch, const struct peer_batch_kind *kind, struct list *waiting)
{
    struct peer_item *item = peer_items_pop(waiting);

    if (item == NULL)
        return false;
    batch->kind = kind;
    batch->broker_id = item->broker_id;
    batch->count = 1;
    list_init(&batch->items);
    list_push_back(&batch->items, &item->link);
    LIST_FOR_EACH (link, waiting) {
        item = CONTAINER_OF(link, struct peer_item, link);
        if (batch->count == kind->items_max)
            break;
        if (item->broker_id != batch->broker_id || (kind->fits != NULL && !kind->fits(batch, item)))
            continue;
        list_remove(link);
        list_push_back(&batch->items, link);
        batch->count++;
    }
    return true;
}

bool peer_batch_send(struct peer_batch *batch, struct peers *peers)
{
    if (batch->arena == NULL)
        batch->arena = arena_new(batch->kind->bytes_max);
    else
        arena_clear(batch->arena);
    if (batch->arena == NULL || !batch->kind->build(batch))
        return false;
    peers_send(peers, batch->broker_id, &batch->request);
    return true;
}
