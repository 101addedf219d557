/* A log directory's "meta.properties", which names its cluster and node. Java properties, versions 0 and
 * 1. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_META_PROPERTIES_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_META_PROPERTIES_H

#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

#define META_PROPERTIES_FILE  "meta.properties"
/* Kafka generates ids of 22 characters, but hand-made ones may be longer. */
#define CLUSTER_ID_LENGTH_MAX 249
#define NO_NODE_ID            (-1)

struct meta_properties {
    int version;                                /* 0 (node id in broker.id) or 1 (node.id) */
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1]; /* "": none (allowed in version 0) */
    int32_t node_id;                            /* NO_NODE_ID: none (allowed in version 0) */
    struct uuid directory_id;                   /* zero: none */
};

/* Returns PST_CORRUPT if the text is malformed or a value is missing or invalid, and PST_UNSUPPORTED for
 * another version. *ret_reason is then a static string. */
MUST_CHECK enum pst_status meta_properties_parse(struct str text, struct meta_properties *ret,
                                                 const char **ret_reason);
/* Returns PST_NOT_FOUND if there is no file. Blocks. */
MUST_CHECK enum pst_status meta_properties_load(const char *dir_path, struct meta_properties *ret,
                                                const char **ret_reason);
/* Writes the file durably, always in version 1. */
MUST_CHECK enum pst_status meta_properties_save(const struct file_ops *files, const char *dir_path,
                                                const struct meta_properties *properties);

#endif
