/* Models Kafka's controller as the replicas of one partition see it: registration, fencing, elections,
 * eligible leader replicas, reassignment and AlterPartition. It responds as Apache Kafka 4.3.1 does with
 * metadata.version 30 and eligible.leader.replicas.version 1.
 *
 * Each change creates a metadata version, which the simulation delivers to the brokers later. */
#ifndef PENSTOCK_TESTS_SIM_MODEL_CONTROLLER_H
#define PENSTOCK_TESTS_SIM_MODEL_CONTROLLER_H

#include "broker/core/partition/isr.h"
#include "broker/core/partition/leader_eligibility.h"
#include "protocol/error_codes.h"

#define MODEL_BROKERS_MAX  5
#define MODEL_VERSIONS_MAX 4096

/* An ordered list of broker ids. */
struct model_ids {
    int32_t at[MODEL_BROKERS_MAX];
    int32_t count;
};

struct model_partition {
    struct model_ids replicas, isr, elr, removing, adding;
    int32_t last_known_leader; /* -1: none */
    int32_t leader;            /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state;
    enum replica_mark marks[MODEL_BROKERS_MAX]; /* by broker id */
};

struct model_registration {
    int64_t epoch; /* -1: never registered */
    bool fenced;
    bool leaving;
    bool lost_directory; /* the directory that holds the partition */
    int changed_version; /* of the last registration or fencing */
};

struct model_version {
    struct model_partition partition;
    struct model_registration brokers[MODEL_BROKERS_MAX];
};

struct model_controller {
    struct model_version now;
    struct model_version versions[MODEL_VERSIONS_MAX]; /* [0]: the partition was just created */
    int version_count;
    int32_t min_in_sync;
    bool begins_anew[MODEL_VERSIONS_MAX]; /* by leader epoch: whether it began with an unclean election */
    /* the epoch of the last unclean election, which may have lost committed records; -1: none */
    int32_t unclean_epoch;
    bool elects_uncleanly;                       /* unclean.leader.election.enable */
    void (*on_unclean_election)(int32_t leader); /* called before any broker learns of it */
};

/* All brokers are registered and unfenced; the first `replicas` of them have the partition. */
void model_begin(struct model_controller *controller, int brokers, int replicas, int32_t min_in_sync);
/* Registers a new incarnation of a fenced broker, which stays fenced. `clean`: its clean-shutdown marker
 * has its last broker epoch. */
void model_register(struct model_controller *controller, int32_t id, bool clean);
void model_fence(struct model_controller *controller, int32_t id);
void model_unfence(struct model_controller *controller, int32_t id);
void model_leave(struct model_controller *controller, int32_t id); /* a controlled shutdown begins */
void model_lose_directory(struct model_controller *controller, int32_t id);
/* Does nothing while another reassignment is in progress. */
void model_reassign(struct model_controller *controller, const struct model_ids *replicas);
void model_elect_preferred(struct model_controller *controller);
void model_elect_uncleanly(struct model_controller *controller); /* ElectLeaders */
/* AssignReplicasToDirs: to the directory id of a mark, or with MARK_NONE to the real directory. */
void model_mark(struct model_controller *controller, int32_t id, enum replica_mark mark);
/* Returns the error of the partition or of the request (STALE_BROKER_EPOCH). Fills *ret on success. */
enum kafka_error model_alter_partition(struct model_controller *controller, int32_t id, int64_t broker_epoch,
                                       const struct isr_proposal *proposal, struct model_partition *ret);

bool model_ids_have(const struct model_ids *ids, int32_t id);

#endif
