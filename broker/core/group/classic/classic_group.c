#include "broker/core/group/classic/classic_group.h"

#include "common/bug.h"

#include <stdlib.h>

const char *classic_state_text(enum classic_state state)
{
    switch (state) {
    case CLASSIC_EMPTY:
        return "Empty";
    case CLASSIC_PREPARING_REBALANCE:
        return "PreparingRebalance";
    case CLASSIC_COMPLETING_REBALANCE:
        return "CompletingRebalance";
    case CLASSIC_STABLE:
        return "Stable";
    }
    return "Unknown";
}

/* ---- the group ---- */

struct classic_group *classic_group_new(struct group *group)
{
    struct classic_group *classic = calloc(1, sizeof *classic);

    if (classic == NULL)
        return NULL;
    classic->group = group;
    classic->state_ms = -1;
    list_init(&classic->members);
    list_init(&classic->pending);
    shard_timer_init(&classic->rebalance, NULL);
    return classic;
}

void classic_group_free(struct classic_group *classic)
{
    if (classic == NULL)
        return;
    BUG_ON(classic->member_count > 0 || classic->pending_count > 0 ||
           shard_timer_is_running(&classic->rebalance));
    free((char *)classic->protocol_type.at);
    free((char *)classic->protocol.at);
    hashmap_free(classic->by_id);
    hashmap_free(classic->by_instance);
    hashmap_free(classic->pending_by_id);
    hashmap_free(classic->offered);
    free(classic);
}

/* A map is created with its first entry, so that empty groups stay small. */
static void *map_get(const struct hashmap *map, struct str key)
{
    return map == NULL ? NULL : hashmap_get(map, key);
}

static enum pst_status map_put(struct hashmap **map, struct str key, void *value)
{
    if (*map == NULL)
        *map = hashmap_new();
    return *map == NULL ? PST_NOMEM : hashmap_put(*map, key, value);
}

static void map_remove(struct hashmap **map, struct str key)
{
    if (*map == NULL)
        return;
    hashmap_remove(*map, key);
    if (hashmap_count(*map) > 0)
        return;
    hashmap_free(*map);
    *map = NULL;
}

/* ---- supported protocols ---- */

/* The number of members that support an assignor. */
struct offered {
    uint32_t members;
};

static uint32_t offered_by(const struct classic_group *classic, struct str name)
{
    const struct offered *offered = map_get(classic->offered, name);

    return offered == NULL ? 0 : offered->members;
}

static void uncount_offers(struct classic_group *classic, const struct classic_offer *offers, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct offered *offered = map_get(classic->offered, offers[i].name);

        if (--offered->members > 0)
            continue;
        map_remove(&classic->offered, offers[i].name);
        free(offered);
    }
}

static enum pst_status count_offers(struct classic_group *classic, const struct classic_offer *offers,
                                    int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct offered *offered = map_get(classic->offered, offers[i].name);

        if (offered == NULL) {
            offered = calloc(1, sizeof *offered);
            if (offered == NULL || map_put(&classic->offered, offers[i].name, offered) != PST_OK) {
                free(offered);
                uncount_offers(classic, offers, i);
                return PST_NOMEM;
            }
        }
        offered->members++;
    }
    return PST_OK;
}

static bool offer_came_before(const struct classic_offer *offers, int32_t index)
{
    for (int32_t i = 0; i < index; i++) {
        if (str_equal(offers[i].name, offers[index].name))
            return true;
    }
    return false;
}

/* The block holds the array, followed by all names and metadata. */
struct classic_offer *classic_offers_copy(const struct classic_offer *offers, int32_t count,
                                          int32_t *ret_count)
{
    size_t size = (size_t)count * sizeof *offers + 1;
    struct classic_offer *copy;
    char *at;

    for (int32_t i = 0; i < count; i++)
        size += offers[i].name.length + offers[i].metadata.length;
    copy = malloc(size);
    if (copy == NULL)
        return NULL;
    at = (char *)(copy + count);
    *ret_count = 0;
    for (int32_t i = 0; i < count; i++) {
        struct classic_offer *to = &copy[*ret_count];

        if (offer_came_before(offers, i))
            continue;
        to->name = str_of_bytes(memcpy(at, offers[i].name.at, offers[i].name.length), offers[i].name.length);
        at += offers[i].name.length;
        to->metadata = str_of_bytes(at, offers[i].metadata.length);
        if (offers[i].metadata.length > 0)
            memcpy(at, offers[i].metadata.at, offers[i].metadata.length);
        at += offers[i].metadata.length;
        (*ret_count)++;
    }
    return copy;
}

bool classic_group_accepts(const struct classic_group *classic, struct str protocol_type,
                           const struct classic_offer *offers, int32_t count)
{
    if (classic == NULL || classic->state == CLASSIC_EMPTY)
        return protocol_type.length > 0 && count > 0;
    if (!str_equal(classic->protocol_type, protocol_type))
        return false;
    for (int32_t i = 0; i < count; i++) {
        if (offered_by(classic, offers[i].name) == classic->member_count)
            return true;
    }
    return false;
}

struct str classic_group_choose(const struct classic_group *classic)
{
    const struct classic_member *first;
    struct str chosen = str_null();
    uint32_t votes_chosen = 0;

    if (classic->member_count == 0)
        return str_null();
    first = CONTAINER_OF(classic->members.next, struct classic_member, link);
    for (int32_t i = 0; i < first->offer_count; i++) {
        struct str name = first->offers[i].name;
        uint32_t votes = 0;

        if (offered_by(classic, name) != classic->member_count)
            continue;
        LIST_FOR_EACH (link, &classic->members) {
            const struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);
            int32_t k = 0;

            while (offered_by(classic, member->offers[k].name) != classic->member_count)
                k++; /* terminates, because all members support `name` */
            votes += str_equal(member->offers[k].name, name);
        }
        if (votes > votes_chosen) {
            votes_chosen = votes;
            chosen = name;
        }
    }
    return chosen;
}

struct str classic_member_metadata(const struct classic_member *member, struct str protocol)
{
    for (int32_t i = 0; i < member->offer_count; i++) {
        if (str_equal(member->offers[i].name, protocol))
            return member->offers[i].metadata;
    }
    return STR_LITERAL("");
}

/* ---- members ---- */

struct classic_member *classic_member_find(const struct classic_group *classic, struct str id)
{
    return map_get(classic->by_id, id);
}

struct classic_member *classic_member_find_static(const struct classic_group *classic, struct str instance_id)
{
    return map_get(classic->by_instance, instance_id);
}

static void classic_member_free(struct classic_member *member)
{
    free((char *)member->id.at);
    free((char *)member->instance_id.at);
    free((char *)member->client_id.at);
    free((char *)member->client_host.at);
    free((char *)member->assignment.at);
    free(member->offers);
    free(member);
}

static struct classic_member *member_new(struct group *group, const struct classic_member_spec *spec)
{
    struct classic_member *member = calloc(1, sizeof *member);

    if (member == NULL)
        return NULL;
    member->group = group;
    member->session_timeout_ms = spec->session_timeout_ms;
    member->rebalance_timeout_ms = spec->rebalance_timeout_ms;
    shard_timer_init(&member->session, NULL);
    member->offers = classic_offers_copy(spec->offers, spec->offer_count, &member->offer_count);
    if (member->offers == NULL || group_set_text(&member->id, spec->id) != PST_OK ||
        group_set_text(&member->instance_id, spec->instance_id) != PST_OK ||
        group_set_text(&member->client_id, spec->client_id) != PST_OK ||
        group_set_text(&member->client_host, spec->client_host) != PST_OK) {
        classic_member_free(member);
        return NULL;
    }
    return member;
}

struct classic_member *classic_member_add(struct group *group, const struct classic_member_spec *spec)
{
    struct classic_group *classic = group->classic;
    struct classic_member *member = member_new(group, spec);

    if (member == NULL)
        return NULL;
    if (count_offers(classic, member->offers, member->offer_count) != PST_OK)
        goto fail;
    if (map_put(&classic->by_id, member->id, member) != PST_OK)
        goto fail_uncount;
    if (!str_is_null(member->instance_id) &&
        map_put(&classic->by_instance, member->instance_id, member) != PST_OK) {
        map_remove(&classic->by_id, member->id);
        goto fail_uncount;
    }
    list_push_back(&classic->members, &member->link);
    classic->member_count++;
    if (classic->leader == NULL)
        classic->leader = member;
    return member;

fail_uncount:
    uncount_offers(classic, member->offers, member->offer_count);
fail:
    classic_member_free(member);
    return NULL;
}

enum pst_status classic_member_update(struct classic_member *member, const struct classic_member_spec *spec)
{
    struct classic_group *classic = member->group->classic;
    int32_t count;
    struct classic_offer *offers = classic_offers_copy(spec->offers, spec->offer_count, &count);

    if (offers == NULL)
        return PST_NOMEM;
    if (count_offers(classic, offers, count) != PST_OK) {
        free(offers);
        return PST_NOMEM;
    }
    uncount_offers(classic, member->offers, member->offer_count);
    free(member->offers);
    member->offers = offers;
    member->offer_count = count;
    member->session_timeout_ms = spec->session_timeout_ms;
    member->rebalance_timeout_ms = spec->rebalance_timeout_ms;
    return PST_OK;
}

void classic_member_remove(struct classic_member *member)
{
    struct classic_group *classic = member->group->classic;

    BUG_ON(member->join != NULL || member->sync != NULL || shard_timer_is_running(&member->session));
    classic_member_owe_sync(member, false);
    uncount_offers(classic, member->offers, member->offer_count);
    map_remove(&classic->by_id, member->id);
    if (!str_is_null(member->instance_id) &&
        classic_member_find_static(classic, member->instance_id) == member)
        map_remove(&classic->by_instance, member->instance_id);
    list_remove(&member->link);
    classic->member_count--;
    if (classic->leader == member)
        classic->leader = list_is_empty(&classic->members)
                              ? NULL
                              : CONTAINER_OF(classic->members.next, struct classic_member, link);
    classic_member_free(member);
}

enum pst_status classic_member_assign(struct classic_member *member, struct str assignment)
{
    return group_set_text(&member->assignment, assignment);
}

void classic_member_wait_join(struct classic_member *member, struct shard_request *join)
{
    if (member->join != NULL)
        member->group->classic->join_count--;
    if (join != NULL)
        member->group->classic->join_count++;
    member->join = join;
}

void classic_member_owe_sync(struct classic_member *member, bool owes)
{
    member->group->classic->owed_syncs += owes - member->owes_sync;
    member->owes_sync = owes;
}

int32_t classic_group_rebalance_timeout_ms(const struct classic_group *classic)
{
    int32_t longest_ms = 0;

    LIST_FOR_EACH (link, &classic->members) {
        const struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (member->rebalance_timeout_ms > longest_ms)
            longest_ms = member->rebalance_timeout_ms;
    }
    return longest_ms;
}

bool classic_group_all_joined(const struct classic_group *classic)
{
    return classic->join_count == classic->member_count && classic->pending_count == 0;
}

/* ---- pending member ids ---- */

struct classic_pending *classic_pending_add(struct group *group, struct str id)
{
    struct classic_group *classic = group->classic;
    struct classic_pending *pending = calloc(1, sizeof *pending + id.length);

    if (pending == NULL)
        return NULL;
    pending->group = group;
    pending->id_length = id.length;
    memcpy(pending->id, id.at, id.length);
    shard_timer_init(&pending->expiry, NULL);
    if (map_put(&classic->pending_by_id, id, pending) != PST_OK) {
        free(pending);
        return NULL;
    }
    list_push_back(&classic->pending, &pending->link);
    classic->pending_count++;
    return pending;
}

struct classic_pending *classic_pending_find(const struct classic_group *classic, struct str id)
{
    return map_get(classic->pending_by_id, id);
}

void classic_pending_remove(struct classic_pending *pending)
{
    struct classic_group *classic = pending->group->classic;

    BUG_ON(shard_timer_is_running(&pending->expiry));
    map_remove(&classic->pending_by_id, str_of_bytes(pending->id, pending->id_length));
    list_remove(&pending->link);
    classic->pending_count--;
    free(pending);
}
