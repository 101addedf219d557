#include "broker/core/metadata/files/names.h"

#include "broker/core/log/manager/log_manager.h"

bool data_is_partition(const char *name)
{
    struct str topic;
    int32_t partition;

    return strcmp(name, METADATA_DIR_NAME) != 0 && log_dir_name_parse(str_of(name), &topic, &partition);
}
