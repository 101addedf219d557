#include "protocol/mirror_setting.h"

#include <string.h>

const char *mirror_stage_name(enum mirror_stage stage)
{
    static const char *const names[] = {"", "copying", "promoting", "promoted"};

    return names[stage];
}

/* A cluster id may contain any character, so the topic id is found by its length. */
static bool parse_source_ids(struct str ids, struct mirror_setting *ret)
{
    size_t length = ids.length - UUID_TEXT_LENGTH - 1;

    if (ids.length <= UUID_TEXT_LENGTH + 1 || length > MIRROR_CLUSTER_ID_BYTES_MAX || ids.at[length] != '/')
        return false;
    ret->cluster_id = str_of_bytes(ids.at, length);
    return uuid_parse(str_of_bytes(ids.at + length + 1, UUID_TEXT_LENGTH), &ret->topic_id);
}

bool mirror_setting_parse(struct str value, struct mirror_setting *ret)
{
    *ret = (struct mirror_setting){.cluster_id = STR_LITERAL("")};
    if (value.length == 0)
        return true;
    for (int stage = MIRROR_STAGE_COPYING; stage <= MIRROR_STAGE_PROMOTED; stage++) {
        struct str rest = value;

        ret->stage = (enum mirror_stage)stage;
        if (str_take_prefix(&rest, mirror_stage_name(ret->stage)) && str_take_prefix(&rest, ":") &&
            parse_source_ids(rest, ret))
            return true;
    }
    *ret = (struct mirror_setting){.stage = MIRROR_STAGE_COPYING, .cluster_id = STR_LITERAL("")};
    return false;
}

struct str mirror_setting_format(const struct mirror_setting *setting, char room[MIRROR_SETTING_BYTES_MAX])
{
    char *end;

    if (setting->cluster_id.length == 0 || setting->cluster_id.length > MIRROR_CLUSTER_ID_BYTES_MAX)
        return str_null();
    end = stpcpy(stpcpy(room, mirror_stage_name(setting->stage)), ":");
    end = mempcpy(end, setting->cluster_id.at, setting->cluster_id.length);
    *end++ = '/';
    uuid_format(&setting->topic_id, end);
    return str_of_bytes(room, (size_t)(end - room) + UUID_TEXT_LENGTH);
}
