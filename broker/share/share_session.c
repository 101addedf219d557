#include "broker/share/share_session.h"

#include "broker/options/options.h"
#include "broker/share/share_partition.h"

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

    while (group->shares->settings.peers != NULL && hashmap_next(group->partitions, &cursor, NULL, &value)) {
        struct share_partition *share = value;

        share->needs_write = share->needs_check = true;
        share_partition_touch(share);
    }
}

struct share_session *share_session_open(struct shares *shares, struct str group_id, struct str member_id)
{
    struct served_group *group =
        shares->session_count >= shares->settings.options->group_share_max_share_sessions
            ? NULL
            : served_group_get(shares, group_id);
    struct share_session *session = group == NULL ? NULL : calloc(1, sizeof *session + member_id.length);

    if (session == NULL || hashmap_put(group->sessions, member_id, session) != PST_OK) {
        free(session);
        if (group != NULL)
            served_group_unref(group);
        return NULL;
    }
    session->group = group;
    session->owner = ++shares->sessions_opened;
    session->member_id =
        str_of_bytes(memcpy(session->text, member_id.at, member_id.length), member_id.length);
    list_init(&session->link);
    shares->session_count++;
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
    }
    if (count > 0)
        memcpy(session->partitions, keys, count * sizeof *keys);
    session->partition_count = count;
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

void share_session_close(struct share_session *session)
{
    struct served_group *group = session->group;
    size_t cursor = 0;
    void *value;

    while (!atomic_load(&group->shares->is_stopping) &&
           hashmap_next(group->partitions, &cursor, NULL, &value)) {
        struct share_partition *share = value;

        in_flight_release_all(&share->flight, session->owner);
        share_partition_wake(share);
    }
    hashmap_remove(group->sessions, session->member_id);
    list_remove(&session->link);
    group->shares->session_count--;
    group->shares->session_partition_count -= session->partition_count;
    group->shares->session_unusable_count -= session->unusable_count;
    free(session->partitions);
    free(session);
    served_group_unref(group);
}
