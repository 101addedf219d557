#include "protocol/ops/apply/check.h"

#include "common/hashmap.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/access/topic_name.h"
#include "protocol/access/user_names.h"

#define CYCLE_LENGTH_MAX 16

const char *apply_acl_flaw(const struct apply_item *item)
{
    if (item->kind != APPLY_ACL)
        return NULL;
    return item->is_forced ? acl_deny_flaw(&item->acl) : acl_flaw(&item->acl);
}

static bool is_in_declared_cycle(const struct apply_items *items, struct str topic, const char *key)
{
    const struct apply_item *link = apply_items_find_setting(items, topic, key);

    for (int i = 0; link != NULL && i < CYCLE_LENGTH_MAX; i++) {
        if (str_equal(link->value, topic))
            return true;
        link = apply_items_find_setting(items, link->value, key);
    }
    return false;
}

/* A broker validates one new topic at a time, so it cannot see that two of them clash.  `seen` may
 * be NULL. */
static const char *declared_topic_flaw(const struct apply_items *items, struct str name, struct hashmap *seen)
{
    char room[TOPIC_NAME_LENGTH_MAX];
    struct str key = topic_collision_key(name, room);

    if (!topic_name_is_valid(name))
        return TOPIC_NAME_RULE " (INVALID_TOPIC_EXCEPTION)";
    for (size_t i = 0; i < APPLY_LINK_KEYS; i++)
        if (is_in_declared_cycle(items, name, apply_link_keys[i]))
            return "its records would come back to it in a cycle";
    if (str_is_null(key))
        return NULL;
    if (seen != NULL && hashmap_get(seen, key) != NULL)
        return "another topic of the file differs from it only in dots and underscores; rename one";
    return seen != NULL && hashmap_put(seen, key, seen) == PST_OK ? NULL : "out of memory";
}

static const char *declared_quota_flaw(const struct apply_item *item)
{
    const char *flaw = NULL;

    for (size_t i = 0; i < APPLY_ENTITY_PARTS && flaw == NULL; i++)
        if (!str_equal_text(item->entity[i], "*"))
            flaw = quota_name_flaw(str_of(apply_entity_types[i]), item->entity[i]);
    return flaw;
}

size_t apply_items_check(const struct apply_items *wanted, const struct apply_items *found,
                         struct buf *mistakes, struct buf *warnings)
{
    struct hashmap *seen = hashmap_new();
    size_t count = 0;

    for (size_t i = 0; i < wanted->count; i++) {
        const struct apply_item *item = &wanted->at[i];
        const char *flaw = item->kind == APPLY_TOPIC   ? declared_topic_flaw(wanted, item->topic, seen)
                           : item->kind == APPLY_QUOTA ? declared_quota_flaw(item)
                                                       : apply_acl_flaw(item);
        bool exists = item->kind != APPLY_TOPIC && apply_items_find(found, item) != NULL;

        if (item->kind == APPLY_ACL && flaw == NULL && (found->kinds & APPLY_ACL) == 0)
            flaw = "ACLs need a broker with authorizer.class.name (SECURITY_DISABLED)";
        if (flaw == NULL)
            continue;
        apply_item_complain(item, str_of(flaw), exists ? warnings : mistakes);
        count += !exists;
    }
    hashmap_free(seen);
    return count;
}

void apply_items_warn(const struct apply_items *items, struct buf *warnings)
{
    for (size_t i = 0; i < items->count; i++) {
        const struct apply_item *item = &items->at[i];
        const char *doubt = NULL;

        if (item->kind == APPLY_ACL && !item->is_forced && acl_flaw(&item->acl) == NULL)
            doubt = acl_doubt(&item->acl);
        else if (item->kind == APPLY_GROUP)
            doubt = acl_name_doubt(item->topic);
        for (size_t k = 0; item->kind == APPLY_QUOTA && k < APPLY_ENTITY_PARTS && doubt == NULL; k++)
            doubt = acl_name_doubt(item->entity[k]);
        if (doubt != NULL)
            apply_item_complain(item, str_of(doubt), warnings);
    }
}
