#include "broker/core/share/queue_troubles.h"

#define LASTING_TROUBLE_MS 5000 /* a shorter one is a burst, or a change of leader */

void queue_troubles_init(struct queue_troubles *troubles)
{
    *troubles = (struct queue_troubles){.lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&troubles->all);
}

void queue_trouble_set(struct queue_troubles *troubles, struct queue_trouble *trouble, enum trouble_kind kind,
                       const char *advice, int64_t now_ms)
{
    if (kind == trouble->kind && advice == trouble->advice)
        return;
    pthread_mutex_lock(&troubles->lock);
    if (trouble->kind == TROUBLE_NONE)
        list_push_back(&troubles->all, &trouble->link);
    if (kind == TROUBLE_NONE)
        list_remove(&trouble->link);
    if (kind != trouble->kind)
        trouble->since_ms = now_ms;
    trouble->kind = kind;
    trouble->advice = advice;
    pthread_mutex_unlock(&troubles->lock);
}

bool queue_trouble_find(struct queue_troubles *troubles, enum trouble_kind kind, int64_t now_ms,
                        struct found_trouble *ret)
{
    bool is_found = false;

    pthread_mutex_lock(&troubles->lock);
    LIST_FOR_EACH (link, &troubles->all) {
        const struct queue_trouble *trouble = CONTAINER_OF(link, struct queue_trouble, link);

        if (is_found || trouble->kind != kind || now_ms - trouble->since_ms < LASTING_TROUBLE_MS)
            continue;
        is_found = true;
        queue_topic_name(trouble->queue, QUEUE_JOBS, ret->queue);
        ret->advice = trouble->advice;
    }
    pthread_mutex_unlock(&troubles->lock);
    return is_found;
}
