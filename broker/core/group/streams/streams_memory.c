#include "broker/core/group/streams/streams_memory.h"

#include "broker/core/quota/state_reserve.h"
#include "broker/core/quota/work_accounts.h"

#include <pthread.h>

#define EIGHTHS_PER_GROUP 3 /* of the limit for state; so one group never keeps another from starting */

static const int eighths_for_growth[] = {
    [STREAMS_NEW_GROUP] = 4, [STREAMS_NEW_WORK] = 6, [STREAMS_MORE_TASKS] = 7};

/* A heartbeat that changes nothing does not take the lock. */
static pthread_mutex_t streams_memory_lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t all_streams_bytes;
static struct hashmap *streams_users; /* struct work_account, by name; NULL while there is none */

static struct str name_of_streams_user(const struct principal *user)
{
    return (user == NULL ? &principal_anonymous : user)->name;
}

void streams_charge_add(struct streams_charge *charge, int64_t bytes)
{
    if (bytes == 0)
        return;
    charge->bytes += bytes;
    memory_state_add(bytes);
    pthread_mutex_lock(&streams_memory_lock);
    all_streams_bytes += bytes;
    if (charge->user != NULL)
        charge->user->share_state_bytes += bytes;
    pthread_mutex_unlock(&streams_memory_lock);
}

/* If memory runs out, the next heartbeat tries again. */
void streams_charge_adopt(struct streams_charge *charge, const struct principal *user)
{
    if (charge->user != NULL)
        return;
    pthread_mutex_lock(&streams_memory_lock);
    if (streams_users == NULL)
        streams_users = hashmap_new();
    if (streams_users != NULL)
        charge->user = work_account_get(streams_users, name_of_streams_user(user));
    if (charge->user != NULL)
        charge->user->share_state_bytes += charge->bytes;
    pthread_mutex_unlock(&streams_memory_lock);
}

void streams_charge_end(struct streams_charge *charge)
{
    pthread_mutex_lock(&streams_memory_lock);
    work_account_unref(charge->user);
    charge->user = NULL;
    if (streams_users != NULL && hashmap_count(streams_users) == 0) {
        hashmap_free(streams_users);
        streams_users = NULL;
    }
    pthread_mutex_unlock(&streams_memory_lock);
}

/* Returns what the group's user holds, with the group. The caller holds the lock. */
static int64_t bytes_of_streams_user(const struct streams_charge *charge, const struct principal *user)
{
    const struct work_account *account;

    if (charge->user != NULL)
        return charge->user->share_state_bytes;
    account = streams_users == NULL ? NULL : hashmap_get(streams_users, name_of_streams_user(user));
    return charge->bytes + (account == NULL ? 0 : account->share_state_bytes);
}

bool streams_memory_allows(const struct streams_charge *charge, const struct principal *user,
                           enum streams_growth growth, int64_t bytes)
{
    static const struct streams_charge new_group;
    int64_t eighth = memory_state_limit() / 8;
    bool has_room;

    if (charge == NULL)
        charge = &new_group;
    pthread_mutex_lock(&streams_memory_lock);
    has_room =
        all_streams_bytes + bytes < eighths_for_growth[growth] * eighth ||
        (bytes_of_streams_user(charge, user) + bytes < small_user_bytes() && !is_state_far_past_limit());
    pthread_mutex_unlock(&streams_memory_lock);
    return has_room && charge->bytes + bytes < EIGHTHS_PER_GROUP * eighth;
}

bool streams_memory_allows_optional(struct streams_charge *charge, const struct principal *user,
                                    size_t old_bytes, size_t new_bytes)
{
    streams_charge_adopt(charge, user);
    return new_bytes <= old_bytes ||
           streams_memory_allows(charge, user, STREAMS_NEW_GROUP, (int64_t)(new_bytes - old_bytes));
}

int64_t streams_memory_excess(void)
{
    int64_t room = eighths_for_growth[STREAMS_NEW_GROUP] * (memory_state_limit() / 8), bytes;

    pthread_mutex_lock(&streams_memory_lock);
    bytes = all_streams_bytes;
    pthread_mutex_unlock(&streams_memory_lock);
    return bytes - room / 4 * 3;
}
