#include "protocol/ops/part_list.h"

#include "common/minmax.h"
#include "protocol/access/redrive_group.h"
#include "protocol/access/topic_name.h"

#define TOPIC_PART(id, kind, pattern, holds_jobs)  [id] = {id, kind, PART_IS_TOPIC, pattern, id, holds_jobs}
#define GROUP_PART(id, kind, type, pattern, topic) [id] = {id, kind, type, pattern, topic}

const struct part_row part_list[PART_ID_COUNT] = {
    TOPIC_PART(PART_QUEUE_JOBS, OWNER_QUEUE, "*", true),
    TOPIC_PART(PART_QUEUE_DELAYED, OWNER_QUEUE, "*.later", true),
    TOPIC_PART(PART_QUEUE_DEAD, OWNER_QUEUE, "*.dead", false),
    GROUP_PART(PART_QUEUE_WORKERS, OWNER_QUEUE, PART_IS_SHARE_GROUP, "*", PART_QUEUE_JOBS),
    GROUP_PART(PART_QUEUE_REDRIVES, OWNER_QUEUE, PART_IS_CONSUMER_GROUP, REDRIVE_GROUP_PREFIX "*.dead:*",
               PART_QUEUE_DEAD),
    TOPIC_PART(PART_FILTERED_TOPIC, OWNER_FILTERED_TOPIC, "*", false),
    TOPIC_PART(PART_SCHEMAS, OWNER_REGISTRY, SCHEMAS_TOPIC, false),
    TOPIC_PART(PART_PLAIN_TOPIC, OWNER_TOPIC, "*", false),
};

const struct part_row *part_list_next(enum part_owner_kind kind, const struct part_row *part)
{
    for (size_t i = part == NULL ? 0 : (size_t)part->id + 1; i < PART_ID_COUNT; i++)
        if (part_list[i].kind == kind)
            return &part_list[i];
    return NULL;
}

struct str part_name_in(enum part_id id, struct str owner, char *room, size_t room_bytes)
{
    size_t length = 0;

    for (const char *at = part_list[id].pattern; *at != '\0'; at++) {
        struct str piece = *at == '*' ? owner : str_of_bytes(at, 1);
        size_t fitting = min_size(piece.length, room_bytes - 1 - length);

        if (fitting > 0)
            memcpy(room + length, piece.at, fitting);
        length += fitting;
    }
    room[length] = '\0';
    return str_of(room);
}

struct str part_owner_name(enum part_id id, struct str name)
{
    const char *pattern = part_list[id].pattern;
    size_t stars = 0, fixed = 0;
    struct str owner;

    for (const char *at = pattern; *at != '\0'; at++) {
        stars += *at == '*';
        fixed += *at != '*';
    }
    if (stars == 0)
        return str_equal_text(name, pattern) ? name : str_null();
    if (str_is_null(name) || name.length < fixed)
        return str_null();
    owner = str_of_bytes(name.at + strcspn(pattern, "*"), (name.length - fixed) / stars);
    for (const char *at = pattern; *at != '\0'; at++) {
        struct str piece = *at == '*' ? owner : str_of_bytes(at, 1);

        if (!str_has_prefix(name, piece))
            return str_null();
        name = str_of_bytes(name.at + piece.length, name.length - piece.length);
    }
    return name.length == 0 ? owner : str_null();
}

struct part_owner part_owner_of_topic(struct str topic, struct str queue, struct str source)
{
    FOR_EACH_PART (part, OWNER_QUEUE) {
        struct str name = part_owner_name(part->id, topic);

        if (part->type == PART_IS_TOPIC && queue.length > 0 && str_equal(name, queue))
            return (struct part_owner){OWNER_QUEUE, name};
    }
    if (!str_is_null(part_owner_name(PART_SCHEMAS, topic)))
        return (struct part_owner){OWNER_REGISTRY, topic};
    return (struct part_owner){source.length > 0 ? OWNER_FILTERED_TOPIC : OWNER_TOPIC, topic};
}
