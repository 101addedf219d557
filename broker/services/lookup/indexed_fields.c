#include "broker/services/lookup/indexed_fields.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "protocol/ops/redrive/dead_letter.h"
#include "protocol/ops/scheduled/headers.h"

#include <stdio.h>

struct str indexed_fields_of(const struct metadata_image *image, struct str topic,
                             char room[INDEXED_FIELDS_BYTES])
{
    struct str chosen = extra_config_text(image, EXTRA_TOPIC_INDEX, topic);

    if (str_is_null(queue_of_topic(image, topic)))
        return chosen;
    snprintf(room, INDEXED_FIELDS_BYTES, "header:" HEADER_ID "%s%s%.*s",
             topic_is_of_queue(image, topic, QUEUE_DEAD) ? ",header:" DEAD_LETTER_OFFSET : "",
             chosen.length > 0 ? "," : "", STR_FORMAT(chosen));
    return str_of(room);
}
