/* Tells the command line which settings remove records, and which options are their defaults, from the
 * broker's own table. */
#include "broker/core/metadata/configs/config_rows.h"
#include "client/cli/core/offline.h"

bool removing_setting_find(const char *key, struct removing_setting *ret)
{
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->removal != REMOVES_NEVER &&
            (strcmp(row->name, key) == 0 || (row->option != NULL && strcmp(row->option, key) == 0))) {
            *ret = (struct removing_setting){.name = row->name,
                                             .initial = row->initial,
                                             .keeps_fewer_records = config_keeps_fewer_records};
            return true;
        }
    }
    return false;
}

const char *topic_setting_of_option(const char *key)
{
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->resource == METADATA_RESOURCE_TOPIC && row->option != NULL && strcmp(row->option, key) == 0)
            return row->name;
    }
    return NULL;
}
