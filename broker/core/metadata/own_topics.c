#include "broker/core/metadata/own_topics.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>

#define CREATION_BYTES_MAX (16u << 20)
#define OWN_CONFIGS_MAX    6

struct own_topic_creation { /* it lives in its arena */
    struct own_topic wanted;
    struct arena *arena;
    struct worker_job job;
    struct metadata_op op;
    struct metadata_new_topic topic;
    struct metadata_config configs[OWN_CONFIGS_MAX];
    char numbers[OWN_CONFIGS_MAX][24];
    char key[EXTRA_KEY_BYTES_MAX];
};

int32_t new_topic_partitions(const struct broker_options *options)
{
    int64_t partitions = OPTION_NOW(options, num_partitions);

    return partitions > 1 ? (int32_t)partitions : -1;
}

int16_t new_topic_replicas(const struct broker_options *options)
{
    return (int16_t)(options->default_replication_factor > 1 ? options->default_replication_factor : -1);
}

static void add_own_config(struct own_topic_creation *creation, enum config_id which, const char *value)
{
    creation->configs[creation->topic.config_count++] =
        (struct metadata_config){.name = str_of(config_rows[which].name), .value = str_of(value)};
}

static void add_own_number(struct own_topic_creation *creation, enum config_id which, int64_t value)
{
    char *text = creation->numbers[creation->topic.config_count];

    snprintf(text, sizeof creation->numbers[0], "%" PRId64, value);
    add_own_config(creation, which, text);
}

static int64_t possible_replicas(const struct own_topic_creation *creation, int64_t replicas)
{
    return metadata_is_standalone(creation->wanted.metadata) ? 1 : replicas;
}

static void size_internal_topic(struct own_topic_creation *creation, int64_t partitions, int64_t replicas,
                                int64_t segment_bytes)
{
    creation->topic.partition_count = (int32_t)partitions;
    creation->topic.replication_factor = (int16_t)possible_replicas(creation, replicas);
    add_own_number(creation, TOPIC_SEGMENT_BYTES, segment_bytes);
}

static void shape_own_topic(struct own_topic_creation *creation, const struct broker_options *options)
{
    switch (creation->wanted.kind) {
    case OWN_TOPIC_OFFSETS:
        size_internal_topic(creation, options->offsets_topic_num_partitions,
                            options->offsets_topic_replication_factor, options->offsets_topic_segment_bytes);
        add_own_config(creation, TOPIC_CLEANUP_POLICY, "compact");
        add_own_config(creation, TOPIC_COMPRESSION_TYPE, "producer");
        break;
    case OWN_TOPIC_TRANSACTIONS:
        size_internal_topic(creation, options->transaction_state_log_num_partitions,
                            options->transaction_state_log_replication_factor,
                            options->transaction_state_log_segment_bytes);
        add_own_config(creation, TOPIC_CLEANUP_POLICY, "compact");
        add_own_config(creation, TOPIC_COMPRESSION_TYPE, "uncompressed");
        add_own_number(creation, TOPIC_MIN_INSYNC_REPLICAS,
                       possible_replicas(creation, options->transaction_state_log_min_isr));
        add_own_config(creation, TOPIC_UNCLEAN_LEADER_ELECTION_ENABLE, "false");
        break;
    case OWN_TOPIC_SHARE_STATES:
        size_internal_topic(creation, options->share_state_topic_num_partitions,
                            options->share_state_topic_replication_factor,
                            options->share_state_topic_segment_bytes);
        add_own_config(creation, TOPIC_CLEANUP_POLICY, "delete");
        add_own_config(creation, TOPIC_COMPRESSION_TYPE, "producer");
        add_own_number(creation, TOPIC_MIN_INSYNC_REPLICAS,
                       possible_replicas(creation, options->share_state_topic_min_isr));
        /* Kafka leaves this one to log.retention.bytes, which would delete current states. */
        add_own_config(creation, TOPIC_RETENTION_BYTES, "-1");
        add_own_config(creation, TOPIC_RETENTION_MS, "-1");
        break;
    case OWN_TOPIC_SCHEMAS:
        size_internal_topic(creation, 1, options->offsets_topic_replication_factor,
                            options->offsets_topic_segment_bytes);
        add_own_config(creation, TOPIC_CLEANUP_POLICY, "compact");
        add_own_config(creation, TOPIC_FLUSH_MESSAGES, "1"); /* so that the followers sync too */
        add_own_number(creation, TOPIC_MIN_INSYNC_REPLICAS, creation->topic.replication_factor > 2 ? 2 : 1);
        add_own_config(creation, TOPIC_UNCLEAN_LEADER_ELECTION_ENABLE, "false");
        break;
    case OWN_TOPIC_DEAD_LETTERS:
        creation->topic.partition_count = new_topic_partitions(options);
        creation->topic.replication_factor = new_topic_replicas(options);
        add_own_config(creation, TOPIC_RETENTION_MS, "-1");
        break;
    }
}

static void end_own_topic_creation(struct metadata_op *op)
{
    struct own_topic_creation *creation = CONTAINER_OF(op, struct own_topic_creation, op);
    const struct metadata_new_topic *topic = &creation->topic;
    enum kafka_error error = op->error != KAFKA_NONE ? op->error : topic->error;
    const char *text = op->error != KAFKA_NONE ? op->error_text : topic->error_text;

    if (error != KAFKA_NONE && error != KAFKA_TOPIC_ALREADY_EXISTS)
        LOG_WARN("coordinator.topic", "topic=%.*s error=%s reason=\"%s\"", STR_FORMAT(topic->name),
                 kafka_error_name(error), text == NULL ? kafka_error_text(error) : text);
    creation->wanted.done(creation->wanted.arg);
    arena_free(creation->arena);
}

/* The key of the setting that accepts dead letters has the topic id, so it takes a second step. A topic that
 * a client has created meanwhile does not get it. */
static void own_topic_created(struct metadata_op *op)
{
    struct own_topic_creation *creation = CONTAINER_OF(op, struct own_topic_creation, op);

    if (creation->wanted.kind != OWN_TOPIC_DEAD_LETTERS || op->error != KAFKA_NONE ||
        creation->topic.error != KAFKA_NONE) {
        end_own_topic_creation(op);
        return;
    }
    creation->configs[0] =
        (struct metadata_config){.name = extra_config_key(EXTRA_TOPIC_DEAD_LETTERS_ENABLE,
                                                          &creation->topic.id, str_null(), creation->key),
                                 .value = STR_LITERAL("true")};
    *op = (struct metadata_op){.done = end_own_topic_creation};
    metadata_store_extra_configs(creation->wanted.metadata, creation->configs, 1, creation->arena, op);
}

static void submit_own_topic(struct worker_job *job)
{
    struct own_topic_creation *creation = CONTAINER_OF(job, struct own_topic_creation, job);

    shape_own_topic(creation, creation->wanted.options);
    metadata_create_topics(creation->wanted.metadata, &creation->topic, 1, false, creation->arena,
                           &creation->op);
}

bool own_topic_create(const struct own_topic *wanted)
{
    struct arena *arena = arena_new(CREATION_BYTES_MAX);
    struct own_topic_creation *creation = arena == NULL ? NULL : arena_alloc(arena, sizeof *creation);
    const char *name = creation == NULL ? NULL : arena_str_dup(arena, wanted->name);

    if (name == NULL) {
        arena_free(arena);
        return false;
    }
    *creation = (struct own_topic_creation){.wanted = *wanted,
                                            .arena = arena,
                                            .job.run = submit_own_topic,
                                            .op.done = own_topic_created,
                                            .topic = {.name = str_of(name), .configs = creation->configs}};
    if (wanted->control == NULL)
        submit_own_topic(&creation->job);
    else
        workers_submit(wanted->control, &creation->job);
    return true;
}
