#include "tests/sim/model_controller.h"

#include "common/bug.h"
#include "protocol/error_codes.h"

#include <string.h>

#define NOBODY (-1)

/* ---- sets ---- */

bool model_ids_have(const struct model_ids *ids, int32_t id)
{
    for (int32_t i = 0; i < ids->count; i++)
        if (ids->at[i] == id)
            return true;
    return false;
}

static void add_id(struct model_ids *ids, int32_t id)
{
    if (!model_ids_have(ids, id))
        ids->at[ids->count++] = id;
}

static struct model_ids without(const struct model_ids *ids, int32_t id)
{
    struct model_ids rest = {.count = 0};

    for (int32_t i = 0; i < ids->count; i++)
        if (ids->at[i] != id)
            add_id(&rest, ids->at[i]);
    return rest;
}

static struct model_ids difference(const struct model_ids *ids, const struct model_ids *taken)
{
    struct model_ids rest = *ids;

    for (int32_t i = 0; i < taken->count; i++)
        rest = without(&rest, taken->at[i]);
    return rest;
}

static bool same_ids(const struct model_ids *a, const struct model_ids *b)
{
    return a->count == b->count && memcmp(a->at, b->at, (size_t)a->count * sizeof *a->at) == 0;
}

/* ---- a change of the partition (PartitionChangeBuilder) ---- */

/* The requested change. */
struct model_change {
    struct model_ids isr;
    int32_t removed; /* can no longer be the leader */
    int32_t unclean; /* shut down uncleanly, so it cannot be the leader either */
    int32_t added;   /* can be the leader although it is still fenced */
    bool preferred;
    bool may_be_unclean;
    int8_t recovery_state;
};

static void publish(struct model_controller *controller)
{
    BUG_ON(controller->version_count == MODEL_VERSIONS_MAX);
    controller->versions[controller->version_count++] = controller->now;
}

static struct model_change change_nothing(const struct model_controller *controller)
{
    return (struct model_change){.isr = controller->now.partition.isr,
                                 .removed = NOBODY,
                                 .unclean = NOBODY,
                                 .added = NOBODY,
                                 .may_be_unclean = controller->elects_uncleanly,
                                 .recovery_state = controller->now.partition.recovery_state};
}

static bool can_lead(const struct model_controller *controller, const struct model_change *change, int32_t id)
{
    const struct model_registration *broker = &controller->now.brokers[id];

    return id != change->removed && id != change->unclean && !broker->lost_directory && !broker->leaving &&
           controller->now.partition.marks[id] == MARK_NONE &&
           (id == change->added || (broker->epoch >= 0 && !broker->fenced));
}

static int32_t effective_minimum(const struct model_controller *controller)
{
    int32_t replicas = controller->now.partition.replicas.count;

    return controller->min_in_sync < replicas ? controller->min_in_sync : replicas;
}

static void complete_reassignment(struct model_partition *wanted)
{
    struct model_ids isr = difference(&wanted->isr, &wanted->removing);
    struct model_ids replicas = difference(&wanted->replicas, &wanted->removing);

    if ((wanted->removing.count == 0 && wanted->adding.count == 0) || isr.count == 0 || replicas.count == 0 ||
        difference(&wanted->adding, &isr).count > 0 ||
        (wanted->adding.count < wanted->removing.count && difference(&replicas, &isr).count > 0))
        return;
    wanted->isr = isr;
    wanted->replicas = replicas;
    wanted->removing.count = wanted->adding.count = 0;
}

static void find_eligible(const struct model_controller *controller, const struct model_change *change,
                          struct model_partition *wanted)
{
    const struct model_partition *before = &controller->now.partition;
    struct model_ids away;

    if (wanted->isr.count >= effective_minimum(controller)) {
        wanted->elr.count = 0;
        return;
    }
    for (int32_t i = 0; i < before->isr.count; i++)
        add_id(&wanted->elr, before->isr.at[i]);
    /* Kafka also keeps eligible replicas that were reassigned away. A partition can then stay without a
     * leader forever, or elect such a replica when it returns empty. Kafka does not check that the last
     * known leader is a replica either. */
    away = difference(&wanted->elr, &wanted->replicas);
    wanted->elr = difference(&wanted->elr, &away);
    wanted->elr = difference(&wanted->elr, &wanted->isr);
    wanted->elr = without(&wanted->elr, change->unclean);
}

static bool is_valid_leader(const struct model_controller *controller, const struct model_change *change,
                            const struct model_partition *wanted, int32_t id)
{
    return id != NOBODY &&
           (model_ids_have(&wanted->isr, id) ||
            (wanted->isr.count == 0 && model_ids_have(&wanted->elr, id))) &&
           can_lead(controller, change, id);
}

static int32_t find_leader(const struct model_controller *controller, const struct model_change *change,
                           const struct model_partition *wanted, bool *ret_unclean)
{
    int32_t present = controller->now.partition.leader;
    int32_t last_known = controller->now.partition.last_known_leader;

    *ret_unclean = false;
    if (change->preferred && is_valid_leader(controller, change, wanted, wanted->replicas.at[0]))
        return wanted->replicas.at[0];
    if (is_valid_leader(controller, change, wanted, present))
        return present;
    for (int32_t i = 0; i < wanted->replicas.count; i++)
        if (is_valid_leader(controller, change, wanted, wanted->replicas.at[i]))
            return wanted->replicas.at[i];
    *ret_unclean = true;
    if (wanted->isr.count == 0 && wanted->elr.count == 0 && model_ids_have(&wanted->replicas, last_known) &&
        can_lead(controller, change, last_known))
        return last_known;
    for (int32_t i = 0; i < wanted->replicas.count && change->may_be_unclean; i++)
        if (can_lead(controller, change, wanted->replicas.at[i]))
            return wanted->replicas.at[i];
    *ret_unclean = false;
    return NOBODY;
}

static void elect(struct model_controller *controller, const struct model_change *change,
                  struct model_partition *wanted)
{
    bool unclean;
    int32_t leader = find_leader(controller, change, wanted, &unclean);

    if (leader == wanted->leader)
        return;
    if (leader != NOBODY && (unclean || model_ids_have(&wanted->elr, leader))) {
        wanted->isr = (struct model_ids){{leader}, 1};
        wanted->elr = without(&wanted->elr, leader);
    }
    if (unclean) {
        wanted->elr.count = 0;
        wanted->recovery_state = 1;
        controller->unclean_epoch = wanted->leader_epoch + 1;
        controller->begins_anew[controller->unclean_epoch] = true;
        controller->on_unclean_election(leader);
    }
    if (leader == NOBODY && wanted->last_known_leader == NOBODY)
        wanted->last_known_leader = wanted->leader;
    else if (leader != NOBODY)
        wanted->last_known_leader = NOBODY;
    wanted->leader = leader;
    wanted->leader_epoch++;
}

static void change_partition(struct model_controller *controller, const struct model_change *change)
{
    struct model_partition *partition = &controller->now.partition;
    struct model_partition wanted = *partition;

    wanted.isr = change->isr;
    wanted.recovery_state = change->recovery_state;
    complete_reassignment(&wanted);
    find_eligible(controller, change, &wanted);
    elect(controller, change, &wanted);
    for (int32_t id = 0; id < MODEL_BROKERS_MAX; id++)
        if (!model_ids_have(&wanted.replicas, id))
            wanted.marks[id] = MARK_NONE;
    if (wanted.leader_epoch == partition->leader_epoch &&
        difference(&partition->replicas, &wanted.replicas).count > 0)
        wanted.leader_epoch++;
    if (wanted.leader_epoch != partition->leader_epoch ||
        wanted.recovery_state != partition->recovery_state || !same_ids(&wanted.isr, &partition->isr) ||
        !same_ids(&wanted.elr, &partition->elr) || !same_ids(&wanted.replicas, &partition->replicas) ||
        !same_ids(&wanted.adding, &partition->adding) || !same_ids(&wanted.removing, &partition->removing))
        wanted.partition_epoch++;
    *partition = wanted;
}

/* ---- brokers ---- */

void model_begin(struct model_controller *controller, int brokers, int replicas, int32_t min_in_sync)
{
    struct model_partition *partition = &controller->now.partition;

    memset(&controller->now, 0, sizeof controller->now);
    memset(controller->begins_anew, 0, sizeof controller->begins_anew);
    controller->version_count = 0;
    controller->min_in_sync = min_in_sync;
    controller->unclean_epoch = -1;
    controller->elects_uncleanly = false;
    for (int32_t i = 0; i < MODEL_BROKERS_MAX; i++)
        controller->now.brokers[i].epoch = i < brokers ? i : -1;
    for (int32_t i = 0; i < replicas; i++)
        add_id(&partition->replicas, i);
    partition->isr = partition->replicas;
    partition->last_known_leader = NOBODY;
    publish(controller);
}

static void leave_isr(struct model_controller *controller, int32_t id)
{
    struct model_change change = change_nothing(controller);

    if (!model_ids_have(&change.isr, id))
        return;
    change.isr = without(&change.isr, id);
    change.removed = id;
    change_partition(controller, &change);
}

void model_register(struct model_controller *controller, int32_t id, bool clean)
{
    struct model_change change = change_nothing(controller);
    const struct model_partition *partition = &controller->now.partition;

    if (clean) {
        leave_isr(controller, id);
    } else if (model_ids_have(&partition->isr, id) || model_ids_have(&partition->elr, id)) {
        change.isr = without(&change.isr, id);
        change.unclean = id;
        change_partition(controller, &change);
    }
    controller->now.brokers[id] = (struct model_registration){
        .epoch = MODEL_BROKERS_MAX + controller->version_count, /* rises like a metadata offset */
        .fenced = true,
        .changed_version = controller->version_count,
    };
    publish(controller);
}

void model_fence(struct model_controller *controller, int32_t id)
{
    leave_isr(controller, id);
    controller->now.brokers[id].fenced = true;
    controller->now.brokers[id].changed_version = controller->version_count;
    publish(controller);
}

void model_unfence(struct model_controller *controller, int32_t id)
{
    struct model_change change = change_nothing(controller);

    controller->now.brokers[id].fenced = false;
    change.added = id;
    if (controller->now.partition.leader == NOBODY)
        change_partition(controller, &change);
    publish(controller);
}

void model_leave(struct model_controller *controller, int32_t id)
{
    controller->now.brokers[id].leaving = true;
    leave_isr(controller, id);
    publish(controller);
}

void model_lose_directory(struct model_controller *controller, int32_t id)
{
    controller->now.brokers[id].lost_directory = true;
    leave_isr(controller, id);
    publish(controller);
}

/* The election that comes with the assignment still sees the previous directory. */
void model_mark(struct model_controller *controller, int32_t id, enum replica_mark mark)
{
    struct model_partition *partition = &controller->now.partition;
    struct model_change change = change_nothing(controller);

    if (!model_ids_have(&partition->replicas, id))
        return;
    if (mark == MARK_NONE) {
        change.may_be_unclean = false;
    } else {
        change.isr = without(&change.isr, id);
        change.removed = id;
    }
    change_partition(controller, &change);
    if (model_ids_have(&partition->replicas, id))
        partition->marks[id] = mark;
    partition->partition_epoch++;
    publish(controller);
}

/* ---- administration ---- */

void model_reassign(struct model_controller *controller, const struct model_ids *replicas)
{
    struct model_partition *partition = &controller->now.partition;
    struct model_change change = change_nothing(controller);
    struct model_ids all = *replicas;

    if (partition->adding.count > 0 || partition->removing.count > 0 ||
        same_ids(replicas, &partition->replicas))
        return;
    partition->removing = difference(&partition->replicas, replicas);
    partition->adding = difference(replicas, &partition->replicas);
    for (int32_t i = 0; i < partition->removing.count; i++)
        add_id(&all, partition->removing.at[i]);
    partition->replicas = all;
    partition->partition_epoch++; /* one record together with the change below */
    change_partition(controller, &change);
    publish(controller);
}

void model_elect_preferred(struct model_controller *controller)
{
    struct model_change change = change_nothing(controller);

    change.preferred = true;
    change.may_be_unclean = false;
    change_partition(controller, &change);
    publish(controller);
}

void model_elect_uncleanly(struct model_controller *controller)
{
    struct model_change change = change_nothing(controller);

    if (controller->now.partition.leader != NOBODY)
        return;
    change.may_be_unclean = true;
    change_partition(controller, &change);
    publish(controller);
}

static enum kafka_error check_proposal(const struct model_controller *controller, int32_t id,
                                       const struct isr_proposal *proposal, const struct model_ids *isr)
{
    const struct model_partition *partition = &controller->now.partition;

    if (proposal->leader_epoch > partition->leader_epoch ||
        proposal->partition_epoch > partition->partition_epoch)
        return KAFKA_NOT_CONTROLLER;
    if (proposal->leader_epoch < partition->leader_epoch)
        return KAFKA_FENCED_LEADER_EPOCH;
    if (id != partition->leader)
        return KAFKA_INVALID_REQUEST;
    if (proposal->partition_epoch < partition->partition_epoch)
        return KAFKA_INVALID_UPDATE_VERSION;
    if (difference(isr, &partition->replicas).count > 0 || !model_ids_have(isr, id) ||
        (proposal->recovery_state == 1 && (isr->count > 1 || partition->recovery_state == 0)))
        return KAFKA_INVALID_REQUEST;
    for (unsigned i = 0; i < proposal->count; i++) {
        const struct model_registration *broker = &controller->now.brokers[proposal->members[i].id];

        if (broker->epoch < 0 || broker->leaving || broker->fenced ||
            (proposal->members[i].broker_epoch != -1 && proposal->members[i].broker_epoch != broker->epoch))
            return KAFKA_INELIGIBLE_REPLICA;
    }
    return KAFKA_NONE;
}

enum kafka_error model_alter_partition(struct model_controller *controller, int32_t id, int64_t broker_epoch,
                                       const struct isr_proposal *proposal, struct model_partition *ret)
{
    struct model_change change = change_nothing(controller);
    enum kafka_error error;

    if (broker_epoch != controller->now.brokers[id].epoch)
        return KAFKA_STALE_BROKER_EPOCH;
    change.isr.count = 0;
    for (unsigned i = 0; i < proposal->count; i++)
        add_id(&change.isr, proposal->members[i].id);
    error = check_proposal(controller, id, proposal, &change.isr);
    if (error != KAFKA_NONE)
        return error;
    change.recovery_state = proposal->recovery_state;
    change_partition(controller, &change);
    publish(controller);
    *ret = controller->now.partition;
    return ret->leader == id ? KAFKA_NONE : KAFKA_NEW_LEADER_ELECTED;
}
