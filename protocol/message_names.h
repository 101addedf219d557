/* Finds the topics, groups or other names in any message, by the name of the field that holds them.
 *
 * `field` is spelled as in Kafka's JSON, such as "groupId". It stands for all string fields of that name, at
 * any depth. A field that the version lacks counts only if it is not empty. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_NAMES_H
#define PENSTOCK_PROTOCOL_MESSAGE_NAMES_H

#include "protocol/message.h"

struct name_test {
    const char *field;
    int16_t version; /* of the message */
    bool (*accepts)(void *arg, struct str name);
    void *arg;
};

/* Tests the names in the message's order. Returns false at the first one that is not accepted. */
bool message_names_accepted(const struct message_schema *schema, const void *message,
                            const struct name_test *test);
/* Removes from the message's arrays each struct whose own `field` is not accepted. */
void message_names_filter(const struct message_schema *schema, void *message, const struct name_test *test);

#endif
