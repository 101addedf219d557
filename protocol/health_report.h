/* What counts as a problem, and how bad it is: the one definition behind `penstock cluster status`,
 * `penstock doctor`, the console's overview and the metrics.  Each of them gathers the facts it can see.
 *
 * Pure functions; any thread. */
#ifndef PENSTOCK_PROTOCOL_HEALTH_REPORT_H
#define PENSTOCK_PROTOCOL_HEALTH_REPORT_H

#include <stdbool.h>
#include <stdint.h>

/* The worst first. */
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

/* All zero: no problem. */
struct health_report {
    int64_t counts[CHECK_COUNT]; /* of directories, partitions or nodes that fail each check */
    bool is_incomplete;          /* a check could not be made */
};

#define HEALTH_TEXT_BYTES    160
#define HEALTH_SILENCE_MS    10000                /* after which a controller counts as down */
#define DISK_RESERVE_DEFAULT (INT64_C(100) << 20) /* penstock.log.dirs.reserve.bytes */

/* CHECK_PASSED is not counted. */
void health_report_add(struct health_report *report, enum health_check check);
enum health_level health_report_level(const struct health_report *report);

enum health_level health_check_level(enum health_check check);
const char *health_check_name(enum health_check check); /* "disk_full", for programs */
/* "2 partitions have no leader ...", with what to do next. */
void health_check_describe(enum health_check check, int64_t count, char to[HEALTH_TEXT_BYTES]);

struct disk_facts {
    bool has_failed;
    bool is_full;        /* the broker refuses produce requests */
    int64_t total_bytes; /* -1: not known */
    int64_t free_bytes;
};

enum health_check health_of_disk(const struct disk_facts *disk);
/* For clients, which are not told `is_full`: whether a broker with the default reserve may be refusing. */
bool disk_is_within_reserve(int64_t total_bytes, int64_t free_bytes);

struct isr_facts {
    bool has_leader;
    int64_t replicas; /* with those that a reassignment adds */
    int64_t adding;
    int64_t in_sync;
    int64_t min_in_sync; /* min.insync.replicas; 1 if not known */
};

enum health_check health_of_partition(const struct isr_facts *partition);

#endif
