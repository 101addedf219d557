/* The parts of the broker that a backup uses. Constant; any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SETTINGS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

struct broker_options;
struct clock;
struct deletion_records;
struct file_ops;
struct log_env;
struct log_manager;
struct metadata;
struct partition_table;
struct tier;

/* Everything is borrowed, and outlives backup_stop. */
struct backup_settings {
    const struct broker_options *options;
    const struct clock *clock;
    struct tier *tier;
    struct partition_table *partition_table;
    struct log_manager *logs;      /* may be NULL */
    const struct log_env *log_env; /* goes with `logs` */
    struct metadata *metadata;
    struct deletion_records *deletions; /* may be NULL */
    const struct file_ops *files;
    const char *dir;          /* holds the files of bucket_note.h */
    const char *urgent_topic; /* is copied soon after each change, because other records depend on it */
    int32_t node_id;
    bool has_authorizer;
};

#endif
