#include "broker/core/metadata/configs/drained_brokers.h"

#include "protocol/drain_settings.h"
#include "protocol/error_texts.h"

#include <stdio.h>
#include <string.h>

bool broker_is_drained(const struct metadata_image *image, int32_t id)
{
    const struct metadata_configs *own;
    char name[16];

    snprintf(name, sizeof name, "%d", (int)id);
    own = metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(name));
    return !str_is_null(metadata_config_get(own, STR_LITERAL(DRAINED_KEY))) &&
           str_equal_text(metadata_config_get(own, STR_LITERAL(CORDON_KEY)), CORDON_ALL);
}

struct str add_drain_advice(const struct metadata_image *image, struct str message, struct arena *arena)
{
    if (message.length == 0 ||
        memmem(message.at, message.length, CORDONED_TEXT, strlen(CORDONED_TEXT)) == NULL)
        return message;
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        int id = metadata_broker_at(image, i)->id;
        const char *text;

        if (!broker_is_drained(image, id))
            continue;
        /* The advice comes first, because the library shortens a long message. */
        text = arena_printf(
            arena, "Broker %d is cordoned until you run `penstock cluster drain %d --undo --execute`. %.*s",
            id, id, STR_FORMAT(message));
        if (text != NULL)
            message = str_of(text);
    }
    return message;
}
