#include "broker/core/share/share_session.h"

#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/core/share/share_partition.h"

#include <stdlib.h>

struct share_session *share_session_find(struct shares *shares, struct str group_id, struct str member_id)
{
    const struct served_group *group = hashmap_get(shares->groups, group_id);

    return group == NULL ? NULL : hashmap_get(group->sessions, member_id);
}

/* A coordinator on another broker does not report that an operator has changed the group's offsets or has
 * deleted the group. A checked write finds that out, and after a change the first member opens a session. */
static void check_stored_states(const struct served_group *group)
{
    size_t cursor = 0;
    void *value;

    while (in_cluster(group->shares->settings.peers) &&
           hashmap_next(group->partitions, &cursor, NULL, &value)) {
        struct share_partition *share = value;

        share->needs_write = share->needs_check = true;
        share_partition_touch(share);
    }
}

static bool are_all_sessions_taken(const struct shares *shares)
{
    return shares->session_count >= shares->settings.options->group_share_max_share_sessions;
}

static struct share_session *newest_session_of(const struct shares *shares,
                                               const struct work_account *account)
{
    struct share_session *newest = NULL;
    size_t group_cursor = 0;
    void *group, *value;

    while (hashmap_next(shares->groups, &group_cursor, NULL, &group)) {
        size_t cursor = 0;

        while (hashmap_next(((struct served_group *)group)->sessions, &cursor, NULL, &value)) {
            struct share_session *session = value;

            if (session->account == account && (newest == NULL || session->owner > newest->owner))
                newest = session;
        }
    }
    return newest;
}

struct share_session *share_session_to_displace(struct shares *shares, struct str user)
{
    const struct work_account *own = hashmap_get(shares->accounts, user);
    const struct work_account *largest = NULL;
    unsigned most = own == NULL ? 1 : own->share_sessions + 1;
    size_t cursor = 0;
    void *value;

    while (are_all_sessions_taken(shares) && hashmap_next(shares->accounts, &cursor, NULL, &value)) {
        const struct work_account *account = value;

        if (account->share_sessions > most) {
            most = account->share_sessions;
            largest = account;
        }
    }
    return largest == NULL ? NULL : newest_session_of(shares, largest);
}

static void charge_share_session(const struct share_session *session, bool is_added)
{
    size_t bytes = sizeof *session + 2 * session->member_id.length +
                   session->partition_count * sizeof *session->partitions;

    served_group_charge(session->group, session->account, is_added ? (int64_t)bytes : -(int64_t)bytes);
}

struct share_session *share_session_open(struct shares *shares, struct str user, struct str group_id,
                                         struct str member_id)
{
    struct served_group *group = are_all_sessions_taken(shares) ? NULL : served_group_get(shares, group_id);
    struct work_account *account = group == NULL ? NULL : work_account_get(shares->accounts, user);
    struct share_session *session = account == NULL ? NULL : calloc(1, sizeof *session + member_id.length);

    if (session == NULL || hashmap_put(group->sessions, member_id, session) != PST_OK) {
        free(session);
        work_account_unref(account);
        if (group != NULL)
            served_group_unref(group);
        return NULL;
    }
    account->share_sessions++;
    session->account = account;
    session->group = group;
    session->owner = ++shares->sessions_opened;
    session->member_id =
        str_of_bytes(memcpy(session->text, member_id.at, member_id.length), member_id.length);
    list_init(&session->link);
    share_timer_init(&session->expiry, NULL);
    shares->session_count++;
    charge_share_session(session, true);
    check_stored_states(group);
    return session;
}

bool share_session_set(struct share_session *session, const struct partition_key *keys, uint32_t count)
{
    struct shares *shares = session->group->shares;
    uint32_t others = shares->session_partition_count - session->partition_count;
    uint32_t usable_of_others = others - (shares->session_unusable_count - session->unusable_count);

    if ((uint64_t)count + usable_of_others > SESSION_PARTITIONS_MAX)
        return false;
    if (count != session->partition_count) {
        struct partition_key *partitions = realloc(session->partitions, (count + 1) * sizeof *partitions);

        if (partitions == NULL)
            return false;
        session->partitions = partitions;
        charge_share_session(session, false);
        session->partition_count = count;
        charge_share_session(session, true);
    }
    if (count > 0)
        memcpy(session->partitions, keys, count * sizeof *keys);
    shares->session_partition_count = others + count;
    return true;
}

bool share_session_set_unusable(struct share_session *session, uint32_t count)
{
    struct shares *shares = session->group->shares;

    shares->session_unusable_count -= session->unusable_count;
    session->unusable_count = count < session->partition_count ? count : session->partition_count;
    shares->session_unusable_count += session->unusable_count;
    return session->unusable_count <= SESSION_UNUSABLE_MIN ||
           shares->session_unusable_count <= SESSION_PARTITIONS_MAX;
}

int64_t share_session_lock_end_ms(const struct share_session *session)
{
    int64_t end_ms = 0;
    size_t cursor = 0;
    void *value;

    while (end_ms == 0 && hashmap_next(session->group->partitions, &cursor, NULL, &value))
        end_ms = in_flight_lock_end_ms(&((struct share_partition *)value)->flight, session->owner);
    return end_ms;
}

void share_session_close(struct share_session *session)
{
    struct served_group *group = session->group;
    size_t cursor = 0;
    void *value;

    while (!atomic_load(&group->shares->is_stopping) &&
           hashmap_next(group->partitions, &cursor, NULL, &value)) {
        struct share_partition *share = value;

        if (session->is_lost && group->is_queue)
            in_flight_lose_all(&share->flight, session->owner, shares_time_ms(group->shares));
        else
            in_flight_release_all(&share->flight, session->owner, shares_time_ms(group->shares));
        share_partition_wake(share);
    }
    hashmap_remove(group->sessions, session->member_id);
    list_remove(&session->link);
    share_timer_stop(group->shares, &session->expiry);
    group->shares->session_count--;
    group->shares->session_partition_count -= session->partition_count;
    group->shares->session_unusable_count -= session->unusable_count;
    session->account->share_sessions--;
    charge_share_session(session, false);
    work_account_unref(session->account);
    free(session->partitions);
    free(session);
    served_group_unref(group);
}
