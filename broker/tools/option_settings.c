/* Tells the command line which options are the defaults of topic settings, from the broker's own table. */
#include "broker/core/metadata/configs/config_rows.h"
#include "client/cli/core/offline.h"

const char *topic_setting_of_option(const char *key)
{
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->resource == METADATA_RESOURCE_TOPIC && row->option != NULL && strcmp(row->option, key) == 0)
            return row->name;
    }
    return NULL;
}
