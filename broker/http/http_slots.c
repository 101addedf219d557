#include "broker/http/http_call.h"

#include <pthread.h>

static pthread_mutex_t slots_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list taken_slots = {&taken_slots, &taken_slots};

bool http_slot_take(struct http_call *call, const char *kind, unsigned count_max, struct http_slot *ret)
{
    struct str user = call->principal->name;
    unsigned own_max = str_equal(user, principal_anonymous.name) ? count_max : (count_max + 1) / 2;
    unsigned count = 0, own = 0;
    bool is_free;

    pthread_mutex_lock(&slots_lock);
    LIST_FOR_EACH (link, &taken_slots) {
        const struct http_slot *slot = CONTAINER_OF(link, struct http_slot, link);

        if (strcmp(slot->kind, kind) != 0)
            continue;
        count++;
        if (str_equal(slot->principal->name, user))
            own++;
    }
    is_free = count < count_max && own < own_max;
    if (is_free) {
        *ret = (struct http_slot){.kind = kind, .principal = principal_ref(call->principal)};
        list_push_back(&taken_slots, &ret->link);
    }
    pthread_mutex_unlock(&slots_lock);
    if (is_free)
        return true;
    http_header(call, "Retry-After", "5");
    http_problem(call, 429, NULL, NULL, "%u %s are running, %u of them yours; try again when one has ended",
                 count, kind, own);
    return false;
}

void http_slot_release(struct http_slot *slot)
{
    pthread_mutex_lock(&slots_lock);
    list_remove(&slot->link);
    pthread_mutex_unlock(&slots_lock);
    principal_unref(slot->principal);
}
