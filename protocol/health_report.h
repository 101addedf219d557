/* The health checks and their severity, defined once for `penstock cluster status`, `penstock doctor`, the
 * console's overview and the metrics. ops/health applies them to a cluster. Pure functions; any
 * thread. */
#ifndef PENSTOCK_PROTOCOL_HEALTH_REPORT_H
#define PENSTOCK_PROTOCOL_HEALTH_REPORT_H

#include "common/str.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Ordered from most to least severe. */
enum health_check {
    CHECK_DIR_FAILED,
    CHECK_DIR_STALLED,
    CHECK_DISK_FULL,
    CHECK_NO_INODES,
    CHECK_ACLS_SUSPENDED,
    CHECK_NO_CONTROLLER,
    CHECK_NO_LEADER,
    CHECK_DAMAGED,
    CHECK_RECORDS_LOST,
    CHECK_REMOTE_MISSING,
    CHECK_TXN_HANGING,
    CHECK_UNDER_MIN_ISR,
    CHECK_BROKER_DOWN,
    CHECK_BROKER_SILENT,
    CHECK_CONTROLLER_DOWN,
    CHECK_NOT_VOTING,
    CHECK_CONTROLLER_LOG_REMOVED,
    CHECK_UNDER_REPLICATED,
    CHECK_METADATA_UNPROTECTED,
    CHECK_REGISTRY_BROKEN,
    CHECK_QUEUE_INCOMPLETE,
    CHECK_QUEUE_BLOCKED,
    CHECK_BUCKET_TAKEN,
    CHECK_STORE_FAILING,
    CHECK_MIRROR_STOPPED,
    CHECK_MIRROR_UNPROTECTED,
    CHECK_MIRROR_WAITING,
    CHECK_PROGRESS_STOPPED,
    CHECK_CONTROLLER_UNREACHABLE,
    CHECK_REQUESTS_FAILING,
    CHECK_CONNECTIONS_REFUSED,
    CHECK_LOG_BLOCKED,
    CHECK_METADATA_BEHIND,
    CHECK_CERTIFICATE_EXPIRING,
    CHECK_CRL_EXPIRING,
    CHECK_RENEWAL_REFUSED,
    CHECK_TOKEN_KEYS_FAILING,
    CHECK_SETTINGS_UNAPPLIED,
    CHECK_SETTINGS_DIFFER,
    CHECK_SINGLE_REPLICA,
    CHECK_MIRROR_BEHIND,
    CHECK_MIRROR_INCOMPLETE,
    CHECK_ACLS_UNENFORCED,
    CHECK_UPLOAD_BEHIND,
    CHECK_BACKUP_BEHIND,
    CHECK_STRAY_OBJECTS,
    CHECK_CLEANUP_PAUSED,
    CHECK_DEFAULT_MISSING,
    CHECK_SET_ASIDE,
    CHECK_PARTITION_LOST,
    CHECK_STRAY_FOLDERS,
    CHECK_APPLY_FAILED,
    CHECK_COMPACTION_FAILED,
    CHECK_COMPACTION_BEHIND,
    CHECK_REMOVAL_FAILED,
    CHECK_TOPIC_CLOSED,
    CHECK_QUEUE_AT_LIMIT,
    CHECK_DELIVERY_BLOCKED,
    CHECK_TXN_OPEN,
    CHECK_DRAINED,
    CHECK_OPEN_FILES_HIGH,
    CHECK_DISK_LIMIT_EXCEEDED,
    CHECK_DISK_LOW,
    CHECK_INODES_LOW,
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

#define HEALTH_AWAITED_MAX 8u

/* A zeroed report has no problems. */
struct health_report {
    int64_t counts[CHECK_COUNT]; /* of directories, partitions or nodes that fail each check */
    bool is_incomplete;          /* a check could not be made */
    /* the first few absent brokers that have a replica of a partition without a leader */
    int32_t awaited[HEALTH_AWAITED_MAX];
    unsigned awaited_count;
    bool needs_election; /* a partition has no leader although none of its brokers is absent */
};

#define HEALTH_TEXT_BYTES      320
#define HEALTH_SILENCE_MS      10000                /* a controller that is silent this long is down */
#define TXN_LONG_MS            10000                /* an ordinary transaction ends sooner */
#define DISK_RESERVE_DEFAULT   (INT64_C(100) << 20) /* penstock.log.dirs.reserve.bytes */

#define CLEANUP_PAUSED_KEY     "penstock.log.cleanup.paused"
#define CLEANUP_RESUME_COMMAND "penstock cluster defaults " CLEANUP_PAUSED_KEY "= --execute"
#define CLEANUP_PAUSED_TEXT                                                                                  \
    "retention and compaction are paused, as after a restore or a loss of metadata: check the settings of "  \
    "the topics and the cluster, look for folders DIR/*-stray, and then run `" CLEANUP_RESUME_COMMAND "`"

#define CLEANUP_CONFIRMED_KEY   "penstock.log.cleanup.confirmed"
#define CLEANUP_CONFIRM_COMMAND "penstock cluster defaults " CLEANUP_CONFIRMED_KEY "=true --execute"

/* Slow disks or a bad network can keep intact controllers from electing one, and a rebuilt quorum can lose
 * metadata. So no health check names recover-quorum. */
#define NO_CONTROLLER_HELP                                                                                   \
    "start a majority of the controllers; if they run already, check their disks and their network, and "    \
    "see 'No controller is active' in the manual's page on recovery"

#define CONTROLLER_LOG_REMOVED_HELP                                                                          \
    "restart such a node only if a majority of the controllers still have their logs; see 'A controller's "  \
    "log was removed' in the manual's page on recovery"

#define ACLS_SUSPENDED_KEY  "penstock.acls.suspended"
#define ACLS_RESUME_COMMAND "penstock cluster defaults " ACLS_SUSPENDED_KEY "= --execute"
#define ACLS_SUSPENDED_TEXT                                                                                  \
    "only super.users have access, because lost metadata may have withdrawn someone's: as a super user, "    \
    "check the ACLs and the users, and then run `" ACLS_RESUME_COMMAND "`"

/* CHECK_PASSED is not counted. */
void health_report_add(struct health_report *report, enum health_check check);
/* Counts a check that a broker has named. An unknown name makes the report incomplete. */
void health_report_add_named(struct health_report *report, struct str name);
/* Notes that a partition without a leader has a replica on this fenced or unregistered broker. */
void health_report_await(struct health_report *report, int32_t broker_id);
enum health_level health_report_level(const struct health_report *report);

enum health_level health_check_level(enum health_check check);
const char *health_check_name(enum health_check check); /* "disk_full", for programs */
enum health_check health_check_named(struct str name);  /* CHECK_PASSED if the name is unknown */
/* Writes a message such as "2 brokers are down", with advice if there is any. */
void health_check_describe(enum health_check check, int64_t count, char to[HEALTH_TEXT_BYTES]);
/* Like health_check_describe, and says what the partitions without a leader wait for. */
void health_report_describe(const struct health_report *report, enum health_check check,
                            char to[HEALTH_TEXT_BYTES]);

struct disk_facts {
    bool has_failed;
    bool is_full;        /* the broker refuses produce requests */
    int64_t total_bytes; /* -1: not known */
    int64_t free_bytes;
    bool is_stalled;
    int64_t set_aside_bytes; /* of committed records */
};

/* Returns the worst problem of the disk itself; records that were set aside are none. */
enum health_check health_of_disk(const struct disk_facts *disk);
/* Counts that problem and the records that were set aside, and notes if the free space is unknown. */
void health_report_add_disk(struct health_report *report, const struct disk_facts *disk);
/* Returns whether a broker with the default reserve may be refusing produce requests. For brokers that
 * do not report `is_full`. */
bool disk_is_within_reserve(int64_t total_bytes, int64_t free_bytes);

/* Returns whether a partition with one replica deserves a warning, given default.replication.factor.  An
 * operator who has set that to 1 has chosen so. */
bool health_expects_replicas(int64_t default_factor, bool is_factor_set, size_t broker_count);
/* Returns whether a topic is meant to have one replica, which its own min.insync.replicas=1 says.
 * `own_minimum` is null or empty if the topic inherits that setting. */
bool health_accepts_single_replica(bool is_internal, struct str own_minimum);

/* A problem that only the replica's broker can see. */
struct replica_problem {
    enum health_check check; /* CHECK_NO_LEADER stands for a leader whose log is offline */
    struct str topic;
    int32_t partition;
    int32_t broker;
};

/* Sorts the problems of all brokers, and counts each damaged partition once. It does not count offline
 * leaders. */
void health_report_add_replicas(struct health_report *report, struct replica_problem *problems, size_t count);
/* Returns whether the sorted problems say that this leader cannot serve the partition. */
bool health_leader_is_offline(const struct replica_problem *problems, size_t count, struct str topic,
                              int32_t partition, int32_t leader);

#endif
