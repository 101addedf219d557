#include "broker/services/tier/remote/keys.h"

#include "common/bug.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define GENERATION_DIGITS 10
#define EPOCH_DIGITS      10
#define OFFSET_DIGITS     20

struct tier_key tier_key_of(const char *format, ...)
{
    struct tier_key key;
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf(key.text, sizeof key.text, format, arguments);
    va_end(arguments);
    BUG_ON(length < 0 || length >= TIER_KEY_BYTES);
    return key;
}

struct str tier_key_last_part(struct str key)
{
    size_t start = key.length;

    while (start > 0 && key.at[start - 1] != '/')
        start--;
    return str_of_bytes(key.at + start, key.length - start);
}

static bool take_padded_number(struct str *rest, size_t digits, int64_t *ret)
{
    if (rest->length < digits || rest->at[0] < '0' || !str_parse_i64(str_of_bytes(rest->at, digits), ret))
        return false;
    *rest = str_of_bytes(rest->at + digits, rest->length - digits);
    return true;
}

struct tier_key tier_owner_prefix(const char *cluster_id)
{
    return tier_key_of("%s/owner/", cluster_id);
}

struct tier_key tier_topic_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(topic_id, id);
    return tier_key_of("%s/topics/%.*s/%s/", cluster_id, STR_FORMAT(topic), id);
}

struct tier_key tier_partition_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                      int32_t partition)
{
    struct tier_key prefix = tier_topic_prefix(cluster_id, topic, topic_id);

    return tier_key_of("%s%d/", prefix.text, partition);
}

struct tier_key tier_owner_key(const char *cluster_id, int64_t generation)
{
    struct tier_key prefix = tier_owner_prefix(cluster_id);

    return tier_key_of("%s%0*" PRId64, prefix.text, GENERATION_DIGITS, generation);
}

bool tier_parse_owner(struct str name, int64_t *ret_generation)
{
    return take_padded_number(&name, GENERATION_DIGITS, ret_generation) && name.length == 0;
}

bool tier_parse_deleted(struct str name, int64_t *ret_generation, struct uuid *ret_topic_id)
{
    return take_padded_number(&name, GENERATION_DIGITS, ret_generation) && str_take_prefix(&name, "-") &&
           uuid_parse(name, ret_topic_id);
}

bool tier_parse_start(struct str name, struct start_marker *ret)
{
    if (!str_take_prefix(&name, "start-") || !take_padded_number(&name, GENERATION_DIGITS, &ret->generation))
        return false;
    if (!str_take_prefix(&name, "-") || !take_padded_number(&name, EPOCH_DIGITS, &ret->leader_epoch))
        return false;
    return str_take_prefix(&name, "-") && take_padded_number(&name, OFFSET_DIGITS, &ret->offset) &&
           name.length == 0;
}
