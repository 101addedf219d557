/* Asks the brokers about the mirror, and sums up their responses by topic, for the command line and the JSON
 * API. A partition that no broker reports makes its topic unknown.
 *
 * Thread: the sender's; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_MIRROR_STATUS_H
#define PENSTOCK_PROTOCOL_OPS_MIRROR_STATUS_H

#include "common/buf.h"
#include "protocol/mirror_setting.h"
#include "protocol/ops/sender.h"

#include "msg/describe_log_dirs.h"

/* A topic has the last of these that one of its partitions has. */
enum copy_state {
    COPY_PROMOTED,
    COPY_CAUGHT_UP,
    COPY_BEHIND,
    COPY_PROMOTING,
    COPY_STARTING,
    COPY_WAITING,
    COPY_UNKNOWN,
    COPY_UNPROTECTED,
    COPY_STOPPED,
};

struct copy_status {
    struct str topic;
    enum copy_state state;
    int32_t partition_count;
    int32_t unchecked_count; /* of partitions whose position could not be compared with the source */
    int64_t lag_records;     /* the sum of the partitions; -1 if one of them is not known */
    int64_t lag_ms;          /* their maximum; likewise */
    struct str problem;      /* of the first partition that has the topic's state; null if there is none */
    int32_t problem_partition;
    struct str stop_cause; /* a word for programs; null unless the copy has stopped */
    bool is_at_risk;       /* a compacted copy is behind by half of delete.retention.ms */
    bool lacks_tiering;    /* the source is tiered, and the copy is not */
    /* The first partition in which the source has deleted records before they were copied, or NULL. */
    const struct describe_log_dirs_response_mirror_partition *skipped;
};

/* A replica on a broker that runs Apache Kafka or a release without mirroring. */
struct unprotected_replica {
    int32_t broker; /* -1: there is none */
    int32_t partition;
};

#define NO_UNPROTECTED_REPLICA ((struct unprotected_replica){-1, -1})

/* Set `sender` and `arena`, and leave the rest zero. All data is in the arena. */
struct mirror_status {
    struct request_sender *sender;
    struct arena *arena;

    /* These are null or zero unless a broker has reported them. */
    struct str source;
    struct str source_problem;
    struct str groups_problem;
    bool may_hide_groups;

    /* set by mirror_status_finish, and sorted by name */
    struct copy_status *copies;
    size_t copy_count;
    struct describe_log_dirs_response_mirror_refused_topic *refused;
    size_t refused_count;

    /* private */
    struct copy_row *rows;
    size_t row_count;
    struct broker_response *responses;
    bool is_out_of_memory;
};

/* Sends the request for the mirror's state. KAFKA_UNSUPPORTED_VERSION means that the broker has no mirror. */
MUST_CHECK enum kafka_error mirror_status_request(struct mirror_status *status, int32_t broker,
                                                  bool wants_source_access,
                                                  struct describe_log_dirs_response *ret);
/* Adds what one broker knows. Needs DESCRIBE on the cluster. */
MUST_CHECK enum kafka_error mirror_status_add_broker(struct mirror_status *status, int32_t broker);
/* Adds a topic of the metadata, whose name is borrowed. A topic with MIRROR_STAGE_NONE is listed only if a
 * broker reports it. */
void mirror_status_add_topic(struct mirror_status *status, struct str topic, enum mirror_stage stage,
                             int32_t partition_count, struct unprotected_replica unprotected);
/* Returns false if memory has run out, now or before. */
MUST_CHECK bool mirror_status_finish(struct mirror_status *status);

const char *copy_state_name(enum copy_state state); /* "caught_up", for programs */
/* These write members into an open JSON object. */
void mirror_source_put_json(struct buf *to, const struct mirror_status *status);
void refused_topic_put_json(struct buf *to,
                            const struct describe_log_dirs_response_mirror_refused_topic *topic);
void copy_status_put_json(struct buf *to, const struct copy_status *copy);

#endif
