/* Kafka's rules for the name of a topic. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_TOPIC_NAME_H
#define PENSTOCK_PROTOCOL_ACCESS_TOPIC_NAME_H

#include "common/str.h"

#define SCHEMAS_TOPIC         "_schemas" /* the schema registry's */

#define TOPIC_NAME_LENGTH_MAX 249u
#define TOPIC_NAME_RULE       "a topic's name has up to 249 letters, digits, dots, underscores and dashes"

static inline bool topic_name_has_valid_characters(struct str name)
{
    for (size_t i = 0; i < name.length; i++) {
        char c = name.at[i];

        if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' &&
            c != '-')
            return false;
    }
    return true;
}

static inline bool topic_name_is_valid(struct str name)
{
    return name.length > 0 && name.length <= TOPIC_NAME_LENGTH_MAX && topic_name_has_valid_characters(name) &&
           !str_equal_text(name, ".") && !str_equal_text(name, "..");
}

/* '.' and '_' are the same character in metric names. Returns the name with '_' for both, or a null string if
 * it cannot collide. */
static inline struct str topic_collision_key(struct str name, char room[TOPIC_NAME_LENGTH_MAX])
{
    bool may_collide = false;

    for (size_t i = 0; i < name.length && name.length <= TOPIC_NAME_LENGTH_MAX; i++) {
        room[i] = name.at[i] == '.' ? '_' : name.at[i];
        may_collide |= room[i] == '_';
    }
    return may_collide ? str_of_bytes(room, name.length) : str_null();
}

#endif
