#include "broker/core/group/core/group.h"

#include "protocol/error_codes.h"

#include <stdlib.h>

bool group_id_is_blank(struct str id)
{
    for (size_t i = 0; i < id.length; i++)
        if ((unsigned char)id.at[i] > ' ')
            return false;
    return !str_is_null(id);
}

enum pst_status group_set_text(struct str *text, struct str value)
{
    char *copy = str_dup(value);

    if (copy == NULL && !str_is_null(value))
        return PST_NOMEM;
    free((char *)text->at);
    *text = str_of_bytes(copy, value.length);
    return PST_OK;
}

struct group *group_find(const struct shard *shard, struct str id)
{
    return hashmap_get(group_table(shard)->groups, id);
}

struct group *group_get(struct shard *shard, struct str id)
{
    struct group *group = group_find(shard, id);
    unsigned bit;

    if (group != NULL)
        return group;
    group = calloc(1, sizeof *group + id.length + 1);
    if (group == NULL)
        return NULL;
    group->protocol = group_table(shard)->default_protocol;
    list_init(&group->txns);
    group->id_length = (uint32_t)id.length;
    if (id.length > 0)
        memcpy(group->id, id.at, id.length);
    if (hashmap_put(group_table(shard)->groups, id, group) != PST_OK) {
        free(group);
        return NULL;
    }
    bit = recent_id_bit(group_table(shard), id);
    group_table(shard)->recent_ids[bit / 8] |= (uint8_t)(1u << bit % 8);
    return group;
}

void group_clear_members(struct shard *shard, struct group *group, enum kafka_error error)
{
    group->protocol->clear(shard, group, error);
    group->protocol = group_table(shard)->default_protocol;
    group->classic = NULL;
}

void txn_offsets_free(struct txn_offsets *txn)
{
    list_remove(&txn->of_shard);
    list_remove(&txn->of_group);
    offsets_free(&txn->offsets);
    free(txn);
}

void group_free(struct shard *shard, struct group *group, enum kafka_error error)
{
    group_clear_members(shard, group, error);
    LIST_FOR_EACH (link, &group->txns)
        txn_offsets_free(CONTAINER_OF(link, struct txn_offsets, of_group));
    offsets_free(&group->offsets);
    free(group);
}

bool group_drop_if_unused(struct shard *shard, struct group *group)
{
    if (group->protocol != group_table(shard)->default_protocol || group->classic != NULL ||
        !offsets_is_empty(&group->offsets) || !list_is_empty(&group->txns))
        return false;
    hashmap_remove(group_table(shard)->groups, group_id(group));
    group_free(shard, group, KAFKA_NONE);
    return true;
}
