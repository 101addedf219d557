/* What this broker knows about the object store, for health, metrics, DescribeLogDirs and the JSON API.
 *
 * Thread: any that may block briefly. No function waits for the store or for a disk. */
#ifndef PENSTOCK_BROKER_CORE_SERVICE_STORE_HEALTH_H
#define PENSTOCK_BROKER_CORE_SERVICE_STORE_HEALTH_H

#include "broker/core/service/remote_storage.h"
#include "common/buf.h"
#include "protocol/health_report.h"

/* Both sizes are 0 unless this broker leads the partition, so sums over brokers count each object once. */
struct bucket_sizes bucket_sizes_of(const struct api_env *api, struct partition *partition);
/* A sum with an unknown part is unknown. */
void bucket_sizes_add(struct bucket_sizes *sum, struct bucket_sizes part);

#define STORE_CHECK_COUNT  6
#define STORE_DETAIL_BYTES 1024

struct store_check {
    enum health_check check;
    bool fails;
    char detail[STORE_DETAIL_BYTES]; /* may name a topic, so it is for users with DESCRIBE on the cluster */
};

struct store_health {
    bool is_used; /* the broker has a store, or a log that needs one */
    bool has_backup;
    struct bucket_sizes sizes;
    int64_t backlog_ms; /* how long the oldest segment of the backlog has waited */
    int64_t
        backup_age_ms; /* of the oldest record that is not in the bucket; 0 without a backup; -1: not known */
    int64_t backup_round_ms; /* the time of the newest backup; 0: there was none since the start */
    int64_t backup_bytes;    /* its size */
    int64_t backup_whole_ms; /* like backup_round_ms, but a round with unfinished logs does not count */
    int64_t cache_bytes;
    int64_t requests; /* these four count since the start */
    int64_t errors;
    int64_t uploaded_bytes;
    int64_t downloaded_bytes;
    struct store_check checks[STORE_CHECK_COUNT];
};

void store_health_read(const struct api_env *api, struct store_health *ret);

/* Keeps the first detail of each check. */
void store_health_fail(struct store_health *health, enum health_check check, const char *format, ...)
    PRINTF_LIKE(3, 4);

#endif
