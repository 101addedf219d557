/* The health checks and their severity, defined once for `penstock cluster status`, `penstock doctor`, the
 * console's overview and the metrics. Each caller gathers the facts that it can see. Pure functions; any
 * thread. */
#ifndef PENSTOCK_PROTOCOL_HEALTH_REPORT_H
#define PENSTOCK_PROTOCOL_HEALTH_REPORT_H

#include <stdbool.h>
#include <stdint.h>

/* Ordered from most to least severe. */
enum health_check {
    CHECK_DIR_FAILED,
    CHECK_DISK_FULL,
    CHECK_NO_CONTROLLER,
    CHECK_NO_LEADER,
    CHECK_DAMAGED,
    CHECK_UNDER_MIN_ISR,
    CHECK_BROKER_DOWN,
    CHECK_CONTROLLER_DOWN,
    CHECK_UNDER_REPLICATED,
    CHECK_REQUESTS_FAILING,
    CHECK_DISK_LOW,
    CHECK_DISK_FILLING,
    CHECK_COUNT,
    CHECK_PASSED = CHECK_COUNT,
};

enum health_level {
    HEALTH_LEVEL_OK,
    HEALTH_LEVEL_UNKNOWN,  /* no problem was found, but something could not be checked */
    HEALTH_LEVEL_AT_RISK,  /* everything works, but will not for long */
    HEALTH_LEVEL_DEGRADED, /* clients are served, with less redundancy or with errors */
    HEALTH_LEVEL_BAD,      /* some records cannot be read or written, or no failover is possible */
};

/* A zeroed report has no problems. */
struct health_report {
    int64_t counts[CHECK_COUNT]; /* of directories, partitions or nodes that fail each check */
    bool is_incomplete;          /* a check could not be made */
};

#define HEALTH_TEXT_BYTES    160
#define HEALTH_SILENCE_MS    10000                /* a controller that is silent this long is down */
#define DISK_RESERVE_DEFAULT (INT64_C(100) << 20) /* penstock.log.dirs.reserve.bytes */

/* CHECK_PASSED is not counted. */
void health_report_add(struct health_report *report, enum health_check check);
enum health_level health_report_level(const struct health_report *report);

enum health_level health_check_level(enum health_check check);
const char *health_check_name(enum health_check check); /* "disk_full", for programs */
/* Writes a message such as "2 brokers are down", with advice if there is any. */
void health_check_describe(enum health_check check, int64_t count, char to[HEALTH_TEXT_BYTES]);

struct disk_facts {
    bool has_failed;
    bool is_full;        /* the broker refuses produce requests */
    int64_t total_bytes; /* -1: not known */
    int64_t free_bytes;
};

enum health_check health_of_disk(const struct disk_facts *disk);
/* Returns whether a broker with the default reserve may be refusing produce requests. For clients, which
 * cannot see `is_full`. */
bool disk_is_within_reserve(int64_t total_bytes, int64_t free_bytes);

struct isr_facts {
    bool has_leader;
    int64_t replicas; /* including replicas that a reassignment is adding */
    int64_t adding;
    int64_t in_sync;
    int64_t min_in_sync; /* min.insync.replicas; 1 if not known */
};

enum health_check health_of_partition(const struct isr_facts *partition);

#endif
