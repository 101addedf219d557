#include "broker/share/letter_topic.h"

#include "broker/metadata/extra_configs.h"
#include "broker/options/options.h"
#include "broker/share/host.h"
#include "protocol/error_codes.h"

#define CREATION_BYTES_MAX (16u << 20)

struct letter_topic_creation { /* it lives in its arena */
    struct shares *shares;
    struct arena *arena;
    struct worker_job job;
    struct metadata_op op;
    struct metadata_new_topic topic;
    struct metadata_config consent;
    char key[EXTRA_KEY_BYTES_MAX];
};

bool letter_topic_is_creatable(const struct broker_options *options, struct str name)
{
    return OPTION_NOW(options, errors_deadletterqueue_auto_create) && name.length > 0 &&
           (name.length < 2 || memcmp(name.at, "__", 2) != 0);
}

static void end_letter_topic_creation(struct metadata_op *op)
{
    struct letter_topic_creation *creation = CONTAINER_OF(op, struct letter_topic_creation, op);

    metadata_log_failed_creation(op, &creation->topic);
    atomic_store(&creation->shares->is_creating_letter_topic, false);
    arena_free(creation->arena);
}

/* The setting's key has the topic id, so it takes a second step. A topic that someone else has created
 * meanwhile does not get it. */
static void letter_topic_created(struct metadata_op *op)
{
    struct letter_topic_creation *creation = CONTAINER_OF(op, struct letter_topic_creation, op);

    if (op->error != KAFKA_NONE || creation->topic.error != KAFKA_NONE) {
        end_letter_topic_creation(op);
        return;
    }
    creation->consent = (struct metadata_config){
        extra_config_key(EXTRA_TOPIC_DEAD_LETTERS_ENABLE, &creation->topic.id, str_null(), creation->key),
        STR_LITERAL("true")};
    *op = (struct metadata_op){.done = end_letter_topic_creation};
    metadata_store_extra_configs(creation->shares->settings.metadata, &creation->consent, 1, creation->arena,
                                 op);
}

static void create_letter_topic(struct worker_job *job)
{
    struct letter_topic_creation *creation = CONTAINER_OF(job, struct letter_topic_creation, job);

    metadata_create_topics(creation->shares->settings.metadata, &creation->topic, 1, false, creation->arena,
                           &creation->op);
}

void letter_topic_create(struct shares *shares, struct str name)
{
    int64_t partitions = OPTION_NOW(shares->settings.options, num_partitions);
    int64_t replicas = shares->settings.options->default_replication_factor;
    struct letter_topic_creation *creation;
    struct arena *arena;
    const char *copy;

    if (shares->is_stopped || atomic_load(&shares->is_creating_letter_topic))
        return;
    arena = arena_new(CREATION_BYTES_MAX);
    creation = arena == NULL ? NULL : arena_alloc(arena, sizeof *creation);
    copy = creation == NULL ? NULL : arena_str_dup(arena, name);
    if (copy == NULL) {
        arena_free(arena);
        return;
    }
    /* As for a CreateTopics request, the controllers' defaults apply unless this broker has its own. */
    *creation = (struct letter_topic_creation){
        .shares = shares,
        .arena = arena,
        .job.run = create_letter_topic,
        .op.done = letter_topic_created,
        .topic = {.name = str_of(copy),
                  .partition_count = partitions > 1 ? (int32_t)partitions : -1,
                  .replication_factor = (int16_t)(replicas > 1 ? replicas : -1)}};
    atomic_store(&shares->is_creating_letter_topic, true);
    workers_submit(shares->settings.control, &creation->job);
}
