#include "tests/sim/model_world.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void show_ids(const char *name, const struct model_ids *ids)
{
    fprintf(stderr, "  %s", name);
    for (int32_t i = 0; i < ids->count; i++)
        fprintf(stderr, " %d", ids->at[i]);
}

static void show_state(void)
{
    const struct model_partition *partition = &world.controller.now.partition;

    fprintf(stderr, "leader %d epoch %d/%d last known %d", partition->leader, partition->leader_epoch,
            partition->partition_epoch, partition->last_known_leader);
    show_ids("replicas", &partition->replicas);
    show_ids("isr", &partition->isr);
    show_ids("elr", &partition->elr);
    show_ids("adding", &partition->adding);
    show_ids("removing", &partition->removing);
    fprintf(stderr, "  minimum %d\n", world.controller.min_in_sync);
    for (int i = 0; i < world.brokers; i++) {
        const struct model_broker *broker = &world.broker[i];

        fprintf(stderr,
                "broker %d: %s role %d epoch %d/%d log %" PRId64 " to %" PRId64 " mark %" PRId64 "%s%s%s\n",
                i, broker->up ? "up" : "down", broker->replication.role, broker->replication.leader_epoch,
                broker->replication.partition_epoch, broker->log.start_offset, broker->log.end_offset,
                broker->replication.high_watermark, broker->failed ? " failed" : "",
                broker->leaving ? " leaving" : "", world.controller.now.brokers[i].fenced ? " fenced" : "");
    }
}

void judge_fails(const char *what, const struct model_broker *broker)
{
    show_state();
    fprintf(stderr, "PENSTOCK_SEED=%" PRIu64 ": %s (broker %d, %" PRId64 " ms)\n", world.seed, what,
            broker->id, world.now_ms);
    fail();
}

static bool has_published(const struct model_log *log, int64_t offset)
{
    return world.published[offset] != 0 && model_log_history(log, offset) == world.published[offset];
}

/* Whether no leader and no election can count on the broker in this version of the metadata. */
static bool is_written_off(int32_t id, int version)
{
    const struct model_version *then = &world.controller.versions[version];

    return then->brokers[id].fenced && !model_ids_have(&then->partition.isr, id) &&
           !model_ids_have(&then->partition.elr, id);
}

/* Returns the first version of the absence in which the broker was at `version`, or INT_MAX. */
static int absent_since(int32_t id, int version)
{
    int since = INT_MAX;

    while (version >= 0 && is_written_off(id, version))
        since = version--;
    return since;
}

/* Whether `log` has a record that `best` lacks, and that was published before the metadata had `version`. */
static bool has_more_published(const struct model_log *log, const struct model_log *best, int version)
{
    for (int64_t offset = log->end_offset; offset > log->start_offset; offset--)
        if (offset > best->start_offset && has_published(log, offset) && !has_published(best, offset) &&
            world.published_in[offset] < version)
            return true;
    return false;
}

static void judge_comparison(const struct model_broker *leader)
{
    const struct model_ids *replicas = &world.controller.now.partition.replicas;
    bool has_absent = false;

    for (int32_t i = 0; i < replicas->count; i++) {
        const struct model_broker *other = &world.broker[replicas->at[i]];
        int since = absent_since(other->id, leader->election.verdict_version);

        if (has_more_published(&other->log, &leader->log, since))
            judge_fails("a replica has published records that the elected one lacks", other);
        world.has_forked |= has_more_published(&other->log, &leader->log, INT_MAX);
        has_absent |= since != INT_MAX;
    }
    world.compared++;
    world.covered += has_absent;
}

void judge_unclean_election(int32_t leader)
{
    const struct model_log *log = &world.broker[leader].log;

    TRACE("unclean election of %d, epoch %d", leader, world.controller.unclean_epoch);
    if (world.is_durable &&
        (log->synced_offset < world.published_end ||
         (world.published_end > log->start_offset && !has_published(log, world.published_end))))
        judge_fails("an election loses records that were durable", &world.broker[leader]);
    if (world.controller.elects_uncleanly ||
        world.forced_epoch == world.controller.now.partition.leader_epoch)
        world.has_forked = true;
    if (!world.has_forked)
        judge_comparison(&world.broker[leader]);
    if (world.is_durable)
        return;
    world.published_since = world.controller.unclean_epoch;
    world.published_end = world.acknowledged_end = 0;
    for (int64_t offset = 0; offset <= MODEL_RECORDS_MAX; offset++)
        if (!has_published(log, offset))
            world.published[offset] = 0;
}

/* Whether there was an unclean election since the broker's high watermark was set. */
static bool may_have_lost(const struct model_broker *broker)
{
    for (int32_t epoch = broker->high_watermark_epoch + 1; epoch <= broker->replication.leader_epoch; epoch++)
        if (world.controller.begins_anew[epoch])
            return true;
    return false;
}

/* Every electable replica has all records that consumers could see. A broker that is down is checked
 * later, by its clean-shutdown marker. */
static void judge_eligible(const struct model_ids *ids)
{
    for (int32_t i = 0; i < ids->count; i++) {
        const struct model_broker *broker = &world.broker[ids->at[i]];
        uint64_t history = model_log_history(&broker->log, world.published_end);

        if (world.is_durable && broker->log.synced_offset < world.published_end)
            judge_fails("an electable replica has not synced records below the high watermark", broker);
        if (!broker->up || broker->election.condition.loss != MARK_NONE)
            continue;
        if (broker->log.end_offset < world.published_end)
            judge_fails("an electable replica lacks records below the high watermark", broker);
        if (history != 0 && world.published[world.published_end] != 0 &&
            history != world.published[world.published_end])
            judge_fails("an electable replica has different records below the high watermark", broker);
    }
}

void judge_candidates(void)
{
    judge_eligible(&world.controller.now.partition.isr);
    judge_eligible(&world.controller.now.partition.elr);
}

/* All logs are identical below their high watermarks. */
void judge_high_watermark(struct model_broker *broker)
{
    const struct replication *replication = &broker->replication;
    int64_t high_watermark = replication->high_watermark;
    uint64_t history = model_log_history(&broker->log, high_watermark);

    if (high_watermark == broker->seen_high_watermark)
        return;
    if (high_watermark > broker->log.end_offset)
        judge_fails("the high watermark exceeds the log end", broker);
    if (high_watermark < broker->seen_high_watermark && !may_have_lost(broker))
        judge_fails("the high watermark goes back", broker);
    if (high_watermark > broker->seen_high_watermark)
        broker->high_watermark_epoch = replication->leader_epoch;
    broker->seen_high_watermark = high_watermark;
    if (replication->leader_epoch < world.published_since ||
        broker->high_watermark_epoch < world.published_since)
        return;
    if (world.published[high_watermark] != 0 && history != 0 && world.published[high_watermark] != history)
        judge_fails("two histories below the high watermark", broker);
    for (int64_t offset = world.published_end + 1; offset <= high_watermark; offset++)
        if (world.published[offset] == 0)
            world.published_in[offset] = world.controller.version_count - 1;
    if (history != 0)
        world.published[high_watermark] = history;
    if (high_watermark <= world.published_end)
        return;
    if (world.published_end >= broker->log.start_offset && world.published[world.published_end] != 0 &&
        model_log_history(&broker->log, world.published_end) != world.published[world.published_end])
        judge_fails("the high watermark moves on in another history", broker);
    world.published_end = high_watermark;
    judge_candidates();
}

void judge_acknowledged(const struct model_broker *broker, const struct model_pending_ack *ack)
{
    world.acknowledged++;
    if (broker->replication.leader_epoch < world.published_since)
        return; /* a leader from before the unclean election that has not learned of it yet */
    if (model_log_history(&broker->log, ack->end_offset) != ack->history)
        judge_fails("another record was acknowledged", broker);
    if (ack->end_offset > world.published_end)
        judge_fails("acknowledged above the high watermark", broker);
    if (ack->end_offset > world.acknowledged_end)
        world.acknowledged_end = ack->end_offset;
}
