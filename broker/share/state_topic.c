#include "broker/share/state_topic.h"

#include "broker/options/options.h"
#include "broker/share/host.h"
#include "broker/share/state_item.h"

#define CREATION_BYTES_MAX (16u << 20)

struct state_topic_creation { /* it lives in its arena */
    struct shares *shares;
    struct arena *arena;
    struct worker_job job;
    struct metadata_op op;
    struct metadata_new_topic topic;
    struct metadata_config configs[6];
};

static void state_topic_created(struct metadata_op *op)
{
    struct state_topic_creation *creation = CONTAINER_OF(op, struct state_topic_creation, op);

    metadata_log_failed_creation(op, &creation->topic);
    atomic_store(&creation->shares->is_creating_topic, false);
    arena_free(creation->arena);
}

static void create_state_topic(struct worker_job *job)
{
    struct state_topic_creation *creation = CONTAINER_OF(job, struct state_topic_creation, job);

    metadata_create_topics(creation->shares->settings.metadata, &creation->topic, 1, false, creation->arena,
                           &creation->op);
}

/* Returns NULL if out of memory. */
static struct state_topic_creation *state_topic_creation_new(struct shares *shares, struct arena *arena)
{
    const struct broker_options *options = shares->settings.options;
    bool is_standalone = shares->settings.peers == NULL;
    const char *segment = arena_printf(arena, "%lld", (long long)options->share_state_topic_segment_bytes);
    const char *min_isr =
        arena_printf(arena, "%d", is_standalone ? 1 : (int)options->share_state_topic_min_isr);
    struct state_topic_creation *creation = arena_alloc(arena, sizeof *creation);

    if (segment == NULL || min_isr == NULL || creation == NULL)
        return NULL;
    *creation = (struct state_topic_creation){
        .shares = shares,
        .arena = arena,
        .job.run = create_state_topic,
        .op.done = state_topic_created,
        .topic = {.name = STR_LITERAL(SHARE_STATE_TOPIC),
                  .partition_count = (int32_t)options->share_state_topic_num_partitions,
                  .replication_factor =
                      (int16_t)(is_standalone ? 1 : options->share_state_topic_replication_factor),
                  .configs = creation->configs,
                  .config_count = sizeof creation->configs / sizeof creation->configs[0]},
        .configs = {{STR_LITERAL("cleanup.policy"), STR_LITERAL("delete")},
                    {STR_LITERAL("compression.type"), STR_LITERAL("producer")},
                    {STR_LITERAL("min.insync.replicas"), str_of(min_isr)},
                    /* Kafka leaves this one to log.retention.bytes, which would delete current states. */
                    {STR_LITERAL("retention.bytes"), STR_LITERAL("-1")},
                    {STR_LITERAL("retention.ms"), STR_LITERAL("-1")},
                    {STR_LITERAL("segment.bytes"), str_of(segment)}}};
    return creation;
}

void share_state_topic_create(struct shares *shares)
{
    struct state_topic_creation *creation;
    struct arena *arena;

    if (atomic_exchange(&shares->is_creating_topic, true))
        return;
    arena = arena_new(CREATION_BYTES_MAX);
    creation = arena == NULL ? NULL : state_topic_creation_new(shares, arena);
    if (creation != NULL) {
        workers_submit(shares->settings.control, &creation->job);
        return;
    }
    arena_free(arena);
    atomic_store(&shares->is_creating_topic, false);
}
