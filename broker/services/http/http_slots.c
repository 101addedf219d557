#include "broker/services/http/http_call.h"

#include <pthread.h>

static pthread_mutex_t slots_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t slot_released = PTHREAD_COND_INITIALIZER;
static struct list taken_slots = {.next = &taken_slots, .previous = &taken_slots};
static uint64_t tickets_given, tickets_served; /* for http_slot_await */

struct slot_use {
    size_t all;
    size_t own;
};

/* The caller holds the lock. *ret_use gets what is taken. */
static bool has_room_for_slot(struct str user, const char *kind, size_t amount, size_t amount_max,
                              struct slot_use *ret_use)
{
    size_t own_max = str_equal(user, principal_anonymous.name) ? amount_max : (amount_max + 1) / 2;
    struct slot_use use = {0};

    LIST_FOR_EACH (link, &taken_slots) {
        const struct http_slot *slot = CONTAINER_OF(link, struct http_slot, link);

        if (strcmp(slot->kind, kind) != 0)
            continue;
        use.all += slot->amount;
        if (str_equal(slot->principal->name, user))
            use.own += slot->amount;
    }
    *ret_use = use;
    return (use.all == 0 || use.all + amount <= amount_max) && (use.own == 0 || use.own + amount <= own_max);
}

static bool take_slot_if_free(const struct http_call *call, const char *kind, size_t amount,
                              size_t amount_max, struct http_slot *ret, struct slot_use *ret_use)
{
    if (!has_room_for_slot(call->principal->name, kind, amount, amount_max, ret_use))
        return false;
    *ret = (struct http_slot){.kind = kind, .principal = principal_ref(call->principal), .amount = amount};
    list_push_back(&taken_slots, &ret->link);
    return true;
}

bool http_slot_take(struct http_call *call, const char *kind, unsigned count_max, struct http_slot *ret)
{
    struct slot_use use;
    bool is_taken;

    pthread_mutex_lock(&slots_lock);
    is_taken = take_slot_if_free(call, kind, 1, count_max, ret, &use);
    pthread_mutex_unlock(&slots_lock);
    if (is_taken)
        return true;
    http_header(call, "Retry-After", "5");
    http_problem(call, 429, NULL, NULL, "%zu %s are running, %zu of them yours; try again when one has ended",
                 use.all, kind, use.own);
    return false;
}

void http_slot_await(struct http_call *call, const char *kind, unsigned count_max, struct http_slot *ret)
{
    struct slot_use use;
    uint64_t ticket;

    pthread_mutex_lock(&slots_lock);
    ticket = tickets_given++;
    while (ticket != tickets_served || !take_slot_if_free(call, kind, 1, count_max, ret, &use))
        pthread_cond_wait(&slot_released, &slots_lock);
    tickets_served++;
    pthread_cond_broadcast(&slot_released);
    pthread_mutex_unlock(&slots_lock);
}

bool http_slot_take_bytes(struct http_call *call, const char *kind, size_t bytes, size_t bytes_max,
                          struct http_slot *ret)
{
    struct slot_use use;
    bool is_taken;

    pthread_mutex_lock(&slots_lock);
    is_taken = take_slot_if_free(call, kind, bytes, bytes_max, ret, &use);
    pthread_mutex_unlock(&slots_lock);
    return is_taken;
}

bool http_slot_resize(struct http_slot *slot, size_t bytes, size_t bytes_max)
{
    size_t before = slot->amount;
    struct slot_use use;
    bool fits;

    pthread_mutex_lock(&slots_lock);
    slot->amount = 0;
    fits = bytes <= before || has_room_for_slot(slot->principal->name, slot->kind, bytes, bytes_max, &use);
    slot->amount = fits ? bytes : before;
    pthread_mutex_unlock(&slots_lock);
    return fits;
}

void http_slot_release(struct http_slot *slot)
{
    pthread_mutex_lock(&slots_lock);
    list_remove(&slot->link);
    pthread_cond_broadcast(&slot_released);
    pthread_mutex_unlock(&slots_lock);
    principal_unref(slot->principal);
}
