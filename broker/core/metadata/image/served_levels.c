#include "broker/core/metadata/image/served_levels.h"

#include "broker/core/metadata/image/record.h"

const struct served_level served_levels[] = {
    {"metadata.version", METADATA_VERSION_MIN, METADATA_VERSION_MAX},
    {"kraft.version", 0, 1},
    {"transaction.version", 0, METADATA_TRANSACTION_VERSION},
    {"group.version", 0, METADATA_GROUP_VERSION},
    {"eligible.leader.replicas.version", 0, 1},
    {"share.version", 0, METADATA_SHARE_VERSION},
    {"streams.version", 0, 1},
    {FEATURE_MOVED_RECORDS, 0, 1},
    {FEATURE_MIRRORING, 0, 1},
    {FEATURE_SQL_CONDITIONS, 0, 1},
};
const unsigned served_level_count = sizeof served_levels / sizeof served_levels[0];
