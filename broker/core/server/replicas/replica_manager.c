/* A replica that leaves this broker goes through these states:
 *
 *   dropped    begin_drop has taken the log from the partition, and waits until no thread pins it.
 *   postponed  Only if the deletion would hang on the disk. retry_postponed_drops tries again.
 *   deleted    finish_drop deletes the log. It then creates the successor, if the replica is to be copied
 *              again or a new one waits for its name. */
#include "broker/core/server/replicas/replica_manager.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/link_changes.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/configs/topic_writer.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/partition/leader_eligibility.h"
#include "broker/core/partition/partition_pins.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/topic_config.h"
#include "broker/core/replication/fetchers.h"
#include "broker/core/request/health.h"
#include "broker/core/server/replicas/kafka_remote_logs.h"
#include "broker/core/service/remote_storage.h"
#include "common/bug.h"
#include "common/hashmap.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "common/os/notify.h"
#include "common/os/workers.h"
#include "common/text/disk_limit.h"
#include "common/text/properties.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define REOPEN_US 10000000 /* between attempts to open a log */

/* A batch that the target refuses would hold up a waiting partition. So the topic accepts only what each
 * topic along the chain of penstock.deliver.to will accept. */
static void resolve_delivery(const struct replica_manager *replicas, const struct metadata_image *image,
                             struct str topic, struct log_config *config)
{
    const struct metadata_topic *own = metadata_topic_find(image, topic);

    if (own != NULL) {
        config->check.topic_id = own->id;
        config->check.partition_count = own->partition_count;
    }
    config->check.delay_max_ms = extra_config_number(image, EXTRA_TOPIC_DELIVER_MAX_DELAY_MS, topic);
    config->check.bytes_max = INT32_MAX;
    if (hashmap_get(replicas->delay_targets, topic) != NULL)
        topic_config_take_deliveries(config);
    if (topic_is_of_queue(image, topic, QUEUE_JOBS))
        topic_config_hold_jobs(config);
    if (topic_is_of_queue(image, topic, QUEUE_DEAD))
        config->compact = false; /* even if that is the broker's default */
    if (extra_config_is_unusable(image, EXTRA_TOPIC_DELIVER_TO, topic))
        topic_config_hold_scheduled(config); /* the records wait for a valid one */
    for (int64_t hop = 0; hop < DELIVERY_HOPS_MAX; hop++) {
        struct log_config target;
        int32_t min_in_sync;
        int64_t bytes;

        topic = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, topic);
        if (topic.length == 0)
            return;
        topic_config_resolve(metadata_configs_find(image, METADATA_RESOURCE_TOPIC, topic),
                             replicas->env->options, &target, &min_in_sync);
        bytes =
            target.max_message_bytes < target.segment_bytes ? target.max_message_bytes : target.segment_bytes;
        if (target.compression_codec != LOG_COMPRESSION_PRODUCER && target.compression_codec != COMPRESS_NONE)
            bytes -= bytes / 100 + 100;            /* a codec makes random bytes a little longer */
        if (target.max_decompressed_bytes < bytes) /* the relay may compress what it delivers */
            bytes = target.max_decompressed_bytes;
        bytes -= hop * SCHEDULE_OVERHEAD_BYTES;
        if (bytes < config->check.bytes_max)
            config->check.bytes_max = bytes;
        config->check.needs_keys = target.compact; /* only the last topic is ever compacted */
        topic_config_hold_scheduled(config);
    }
}

/* The broker itself reads these topics, and must not depend on the store for that. */
static bool must_stay_local(struct str topic, const struct log_config *config)
{
    return metadata_name_is_internal(topic) || str_equal_text(topic, SCHEMAS_TOPIC) ||
           config->floor == LOG_FLOOR_MOVES;
}

static bool is_restored_broker(const struct api_env *env)
{
    return env->hooks.remote != NULL && env->hooks.remote->is_restored(env);
}

static void resolve_disk_limit(const struct broker_options *options, const struct metadata_image *image,
                               struct str topic, struct log_config *config)
{
    struct disk_limit limit;

    config->has_disk_limit =
        disk_limit_parse(str_of(options->disk_limit), &limit) && disk_limit_is_set(limit);
    if (metadata_name_is_internal(topic) || str_equal_text(topic, SCHEMAS_TOPIC))
        config->limit_exemption = LIMIT_EXEMPTS_OWN_STATE;
    else if (topic_is_of_queue(image, topic, QUEUE_DEAD) ||
             extra_config_number(image, EXTRA_TOPIC_DEAD_LETTERS_ENABLE, topic) != 0)
        config->limit_exemption = LIMIT_EXEMPTS_DEAD_LETTERS;
    else
        config->limit_exemption = LIMIT_EXEMPTS_NOTHING;
}

static void resolve_topic(struct replica_manager *replicas, const struct metadata_image *image,
                          struct str topic, struct log_config *ret, int32_t *ret_min_in_sync)
{
    topic_config_resolve(metadata_configs_find(image, METADATA_RESOURCE_TOPIC, topic), replicas->env->options,
                         ret, ret_min_in_sync);
    if (is_owned_schemas_topic(image, replicas->env->options, topic)) {
        /* whatever a default, an earlier release or a request straight to a controller has set */
        ret->compact = true;
        ret->delete_expired = false;
    } else if (!metadata_name_is_internal(topic)) {
        ret->is_closed = extra_topic_is_closed(image, topic);
        if (topic_awaits_link(image, topic)) {
            ret->is_closed = true;
            ret->refusal = "the topic is closed, because " LINK_MARK_ADVICE;
        }
        ret->is_being_filled = extra_topic_is_being_filled(image, topic);
        ret->cleanup_paused |= ret->is_closed;
        if (ret->is_closed) /* it has no readers, and may need the space of its uploaded segments */
            ret->file_delete_delay_ms = 0;
        ret->ttl_ms = ret->cleanup_paused ? 0 : extra_config_number(image, EXTRA_TOPIC_TTL_MS, topic);
        resolve_delivery(replicas, image, topic, ret);
    }
    resolve_disk_limit(replicas->env->options, image, topic, ret);
    topic_writer_resolve(topic_mirror_setting(image, topic).stage, ret);
    if ((ret->uploads || ret->may_have_remote_part) &&
        (must_stay_local(topic, ret) || kafka_remote_logs_are_used(replicas->env, image, topic))) {
        ret->uploads = false;
        ret->is_tiered = false;
        ret->may_have_remote_part = false;
    }
    ret->may_have_remote_part |= is_restored_broker(replicas->env) && !must_stay_local(topic, ret);
}

/* Returns true if the list is "*" or contains "PARTITION:BROKER". */
static bool names_replica(struct str list, int32_t partition, int32_t broker)
{
    struct str item;

    if (str_equal_text(properties_trim(list), "*"))
        return true;
    for (struct str rest = str_items(list); str_next_item(&rest, &item);) {
        struct str first;
        int64_t numbers[2];

        if (str_take_until(&item, ':', &first) && str_parse_i64(first, &numbers[0]) &&
            str_parse_i64(item, &numbers[1]) && numbers[0] == partition && numbers[1] == broker)
            return true;
    }
    return false;
}

/* Notes whether a replication throttle applies to the partition (broker/core/replication/limits.h). */
static void note_throttled(const struct replica_manager *replicas, const struct metadata_image *image,
                           struct partition *partition)
{
    static const char *const keys[] = {
        [THROTTLED_AS_LEADER] = "leader.replication.throttled.replicas",
        [THROTTLED_AS_FOLLOWER] = "follower.replication.throttled.replicas",
    };
    const struct metadata_configs *configs;
    unsigned sides = 0;

    if (replicas->partitions == NULL)
        return;
    configs = metadata_configs_find(image, METADATA_RESOURCE_TOPIC, partition_topic(partition));
    for (unsigned side = 0; side < 2 && configs != NULL; side++) {
        struct str list = metadata_config_get(configs, str_of(keys[side]));

        if (!str_is_null(list) && names_replica(list, partition->index, replicas->env->node_id))
            sides |= 1u << side;
    }
    atomic_store_explicit(&partition->throttled, (uint8_t)sides, memory_order_relaxed);
}

static void note_append_rules(const struct api_env *env, const struct metadata_image *image,
                              struct partition *partition)
{
    partition->takes_dead_letters =
        extra_config_number(image, EXTRA_TOPIC_DEAD_LETTERS_ENABLE, partition_topic(partition)) != 0;
    partition->has_append_check = env->hooks.wants_append_check != NULL &&
                                  env->hooks.wants_append_check(env, image, partition_topic(partition));
}

/* Returns true if this node has a replica. A standalone broker has all partitions, whatever the metadata
 * of an adopted directory says. */
static bool has_replica(const struct replica_manager *replicas, const struct metadata_partition *partition)
{
    return replicas->partitions == NULL || metadata_ids_have(partition->replicas, partition->replica_count,
                                                             replicas->partitions->replicas.node_id);
}

/* Returns true if this node had the replica before the change. `before` is NULL for a new topic. */
static bool had_replica(const struct replica_manager *replicas, const struct metadata_topic *before,
                        int32_t index)
{
    return before != NULL && index < before->partition_count &&
           has_replica(replicas, before->partitions[index]);
}

/* Returns the faults (enum partition_fault) that an earlier process reported for the replica. */
static uint8_t reported_faults(const struct replica_manager *replicas,
                               const struct metadata_partition *partition)
{
    enum replica_mark mark = replica_mark_of(partition, replicas->env->node_id);

    return mark == MARK_GAPS ? PARTITION_HAS_GAPS : mark == MARK_INCOMPLETE ? PARTITION_INCOMPLETE : 0;
}

static const char *const loss_reasons[] = {
    [LOG_LOSS_TAIL] = "its log lacks records at its end that it once had",
    [LOG_LOSS_FOLDER] = "no log directory has its folder",
};

/* The log itself lists the loss, unless the backup has all its records. */
static void report_lost_partition(struct str topic, int32_t index)
{
    LOG_ERROR("partition.lost",
              "topic=%.*s partition=%d reason=\"%s\" effect=\"there is no other replica, so the partition "
              "takes what the "
              "bucket has, or continues after its lost offsets\" help=\"if a disk is missing, stop the "
              "broker and mount it; "
              "see the guide recovery.md\"",
              STR_FORMAT(topic), index, loss_reasons[LOG_LOSS_FOLDER]);
}

/* Returns the faults (enum partition_fault) that were found when the log of an existing replica was
 * opened. */
static uint8_t found_faults(struct replica_manager *replicas, struct str topic,
                            const struct metadata_partition *partition)
{
    enum log_loss loss = log_manager_loss(replicas->env->logs, topic, partition->index);
    int32_t node_id = replicas->env->node_id;
    bool is_eligible = replica_is_eligible(partition, node_id);

    if (partition->replica_count == 1) {
        if (loss == LOG_LOSS_FOLDER)
            report_lost_partition(topic, partition->index);
        return 0;
    }
    /* A controller without eligible leader replicas keeps the last member in the ISR, even after a crash. */
    if (loss == LOG_LOSS_NONE)
        return is_eligible && !log_manager_was_closed(replicas->env->logs) ? PARTITION_INCOMPLETE : 0;
    /* A missing folder alone proves no loss, because a topic created while this broker was down has none
     * either. But then the broker is in neither its ISR nor its ELR. */
    replicas->has_lost_records |= loss == LOG_LOSS_TAIL || is_eligible;
    if (loss == LOG_LOSS_UNKNOWN)
        return 0;
    LOG_WARN("partition.incomplete", "topic=%.*s partition=%d reason=\"%s\"", STR_FORMAT(topic),
             partition->index, loss_reasons[loss]);
    return PARTITION_INCOMPLETE;
}

/* The mark of a replica outside the ISR depends on the partition's state. */
static void note_eligibility(struct replica_manager *replicas, const struct partition *partition,
                             const struct metadata_partition *now)
{
    if (replicas->serving && replicas->partitions != NULL &&
        (partition_is_withdrawn(partition) ||
         !metadata_ids_have(now->isr, now->isr_count, replicas->env->node_id)))
        replica_dirs_changed(&replicas->dirs);
}

/* `is_new` means that the replica has just been assigned to this broker. */
static void add_replica(struct replica_manager *replicas, const struct metadata_image *image,
                        const struct metadata_topic *topic, int32_t index, int32_t min_in_sync,
                        struct log *log, bool is_new)
{
    struct str name = metadata_topic_name(topic);
    struct partition *partition = partition_new(replicas->partitions, name, &topic->id, index, log);

    ASSERT_OWNER(replicas->env->metadata);
    if (partition == NULL || (replicas->env->hooks.remote != NULL &&
                              !replicas->env->hooks.remote->attach(replicas->env, partition)))
        goto fail;
    if (replicas->partitions != NULL)
        atomic_store(&partition->faults,
                     reported_faults(replicas, topic->partitions[index]) |
                         (is_new ? 0 : found_faults(replicas, name, topic->partitions[index])));
    else if (!replicas->serving && log != NULL &&
             log_manager_loss(replicas->env->logs, name, index) == LOG_LOSS_FOLDER)
        report_lost_partition(name, index);
    if (log != NULL && log_is_short(log) && log_end_evidence(log)->folder == LOG_FOLDER_UNLISTED)
        LOG_WARN("partition.unfinished",
                 "topic=%.*s partition=%d reason=\"it has neither a folder nor a checkpoint, as after an "
                 "interrupted creation\"",
                 STR_FORMAT(name), index);
    if (replicas->partitions != NULL && log != NULL && log_has_damage(log))
        partition_set_damaged(partition, true); /* until the repair is done */
    partition_assign(partition, topic->partitions[index], min_in_sync);
    note_throttled(replicas, image, partition);
    note_append_rules(replicas->env, image, partition);
    note_eligibility(replicas, partition, topic->partitions[index]);
    if (partition_table_add(replicas->env->partition_table, partition) == PST_OK)
        return;

fail:
    partition_unref(partition);
    LOG_ERROR("partition.failed", "topic=%.*s partition=%d reason=\"out of memory\"", STR_FORMAT(name),
              index);
}

/* Returns the directory that the metadata has for this node's replica, or the zero id if it is unknown. */
static struct uuid assigned_directory(const struct replica_manager *replicas,
                                      const struct metadata_partition *partition)
{
    static const uint8_t reserved[15] = {0}; /* UNASSIGNED, LOST and MIGRATING differ only in the last byte */
    struct uuid id = metadata_replica_directory(partition, replicas->env->node_id);

    return memcmp(id.bytes, reserved, sizeof reserved) != 0 ? id : (struct uuid){{0}};
}

/* If the metadata does not know the directory of an existing partition, the partition may be in an offline
 * directory. */
static bool may_be_offline(const struct replica_manager *replicas, const struct log_wanted *wanted)
{
    return uuid_is_zero(&wanted->directory) && !log_manager_is_complete(replicas->env->logs);
}

/* A range [from, to) of a topic's partitions. */
struct part_range {
    int32_t from;
    int32_t to;
};

static struct log_wanted describe_wanted_log(const struct replica_manager *replicas,
                                             const struct metadata_partition *partition, bool is_new)
{
    return (struct log_wanted){.partition = partition->index,
                               .leader_epoch = partition->leader_epoch,
                               .directory = assigned_directory(replicas, partition),
                               .is_new = is_new,
                               .is_only_replica = partition->replica_count == 1,
                               .has_existed = !replicas->serving,
                               .may_be_elsewhere = partition->directories == NULL};
}

static bool lacks_log(const struct replica_manager *replicas, const struct metadata_topic *topic,
                      const struct metadata_topic *before, int32_t index)
{
    return has_replica(replicas, topic->partitions[index]) && !had_replica(replicas, before, index) &&
           log_manager_find(replicas->env->logs, metadata_topic_name(topic), index) == NULL;
}

/* Opens or creates the missing logs of the partitions that are new on this node. Logs any failure. */
static void open_missing_logs(struct replica_manager *replicas, const struct metadata_topic *topic,
                              struct part_range range, const struct metadata_topic *before,
                              const struct log_config *config, bool new)
{
    struct str name = metadata_topic_name(topic);
    struct log_wanted *wanted = calloc((size_t)(range.to - range.from), sizeof *wanted);
    unsigned count = 0;

    if (wanted == NULL) {
        LOG_ERROR("partition.offline", "topic=%.*s reason=\"out of memory\"", STR_FORMAT(name));
        return;
    }
    for (int32_t i = range.from; i < range.to; i++) {
        if (!lacks_log(replicas, topic, before, i))
            continue;
        wanted[count] = describe_wanted_log(replicas, topic->partitions[i], new);
        if (!new &&may_be_offline(replicas, &wanted[count]))
            LOG_ERROR("partition.offline", "topic=%.*s partition=%d reason=\"a log directory is offline\"",
                      STR_FORMAT(name), i);
        else
            count++;
    }
    log_manager_open(replicas->env->logs, name, &topic->id, config, wanted, count);
    for (unsigned i = 0; i < count; i++) {
        if (wanted[i].status == PST_NOSPACE || wanted[i].status == PST_NOMEM)
            atomic_store(&replicas->logs_missing, true);
        else if (wanted[i].status != PST_OK && wanted[i].status != PST_OFFLINE &&
                 replicas->partitions != NULL)
            atomic_store(&replicas->reopen_at_us, clock_monotonic_us(replicas->env->clock) + REOPEN_US);
        if (wanted[i].status != PST_OK)
            LOG_ERROR("partition.offline", "topic=%.*s partition=%d reason=\"%s\"", STR_FORMAT(name),
                      wanted[i].partition,
                      wanted[i].text != NULL ? wanted[i].text : pst_status_text(wanted[i].status));
        free(wanted[i].text);
    }
    free(wanted);
}

static bool is_registered(const struct replica_manager *replicas, const struct metadata_topic *topic,
                          int32_t index)
{
    struct partition *partition;

    if (partition_table_find_by_id(replicas->env->partition_table, &topic->id, index, &partition) != PST_OK)
        return false;
    partition_unref(partition);
    return true;
}

/* A partition that has left the partition table. Its folder cannot be used again until its log is deleted. */
struct dropped_partition {
    struct list link;
    struct replica_manager *replicas;
    struct partition *partition;
    struct log *log;
    bool is_topic_deleted;
    bool is_copied_again;
    bool is_awaited;   /* by a new replica of the same name */
    bool is_postponed; /* it is unpinned, but its disk hangs */
    struct pin_wait pins;
};

/* Returns true if the replica is created only after the log of its predecessor is deleted. */
static bool await_predecessor(struct replica_manager *replicas, struct str topic, int32_t index)
{
    LIST_FOR_EACH (link, &replicas->dropped) {
        struct dropped_partition *dropped = CONTAINER_OF(link, struct dropped_partition, link);

        if (dropped->partition->index != index || !str_equal(partition_topic(dropped->partition), topic))
            continue;
        dropped->is_awaited = true;
        return true;
    }
    return false;
}

static unsigned add_range(struct replica_manager *replicas, const struct metadata_image *image,
                          const struct metadata_topic *topic, struct part_range range,
                          const struct metadata_topic *before)
{
    struct str name = metadata_topic_name(topic);
    struct log_config config;
    int32_t min_in_sync;
    unsigned added = 0;

    for (int32_t i = range.from; i < range.to; i++) {
        if (!has_replica(replicas, topic->partitions[i]) || had_replica(replicas, before, i) ||
            is_registered(replicas, topic, i) || await_predecessor(replicas, name, i))
            continue;
        if (added++ == 0) {
            resolve_topic(replicas, image, name, &config, &min_in_sync);
            if (!kafka_remote_logs_refuse(replicas->env, image, name))
                open_missing_logs(replicas, topic, range, before, &config, replicas->serving);
        }
        add_replica(replicas, image, topic, i, min_in_sync, log_manager_find(replicas->env->logs, name, i),
                    replicas->serving);
    }
    return added;
}

/* ---- topics with many new partitions ---- */

/* The number of partitions created in one step. The control thread runs other jobs between steps. */
#define CREATED_PER_STEP 256

struct pending_range {
    struct list link;
    struct uuid topic_id;
    struct part_range range;
};

static struct part_range take_first_range(struct part_range *range)
{
    struct part_range first = *range;

    if (first.to - first.from > CREATED_PER_STEP)
        first.to = first.from + CREATED_PER_STEP;
    range->from = first.to;
    return first;
}

static void create_replica_range(struct replica_manager *replicas, const struct metadata_image *image,
                                 const struct metadata_topic *topic, struct part_range range)
{
    add_range(replicas, image, topic, range, NULL);
    if (replicas->fetchers != NULL)
        fetchers_follow_made(replicas->fetchers, topic, range.from, range.to);
}

/* Thread: control. */
static void create_pending_replicas(struct worker_job *job)
{
    struct replica_manager *replicas = CONTAINER_OF(job, struct replica_manager, making);
    struct pending_range *first = CONTAINER_OF(replicas->pending.next, struct pending_range, link);
    const struct metadata_image *image = metadata_acquire(replicas->env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &first->topic_id);

    if (topic == NULL || replicas->env->health->state == HEALTH_STOPPING) /* the next start creates them */
        first->range.from = first->range.to;
    else
        create_replica_range(replicas, image, topic, take_first_range(&first->range));
    metadata_release(image);
    if (first->range.from == first->range.to) {
        list_remove(&first->link);
        free(first);
        replicas->progress.ended++;
        if (log_manager_dir_count(replicas->env->logs) > 1)
            replica_dirs_changed(&replicas->dirs);
    }
    if (!list_is_empty(&replicas->pending))
        workers_submit(replicas->env->control, job);
}

/* Returns false if out of memory. */
static bool defer_replica_creation(struct replica_manager *replicas, const struct metadata_topic *topic,
                                   struct part_range range)
{
    struct pending_range *pending = calloc(1, sizeof *pending);

    if (pending == NULL)
        return false;
    *pending = (struct pending_range){.topic_id = topic->id, .range = range};
    if (list_is_empty(&replicas->pending))
        workers_submit(replicas->env->control, &replicas->making);
    list_push_back(&replicas->pending, &pending->link);
    replicas->progress.begun++;
    return true;
}

/* Adds the topic's replicas that are new on this node, and returns their number. */
static unsigned add_replicas(struct replica_manager *replicas, const struct metadata_image *image,
                             const struct metadata_topic *topic, const struct metadata_topic *before)
{
    struct part_range all = {.from = 0, .to = topic->partition_count};
    struct part_range new = {.from = before == NULL ? 0 : before->partition_count,
                             .to = topic->partition_count};

    /* internal topics are created at once, because coordinators expect all their partitions */
    if (replicas->serving && !topic->internal && new.to - new.from > CREATED_PER_STEP) {
        int32_t first_end = take_first_range(&new).to;

        if (defer_replica_creation(replicas, topic, new))
            all.to = first_end;
    }
    return add_range(replicas, image, topic, all, before);
}

/* Lists the logs of the first range that add_replicas will add. Returns false if the change adds none. */
static bool list_added_logs(struct replica_manager *replicas, const struct metadata_image *image,
                            const struct metadata_topic_change *change, struct topic_wanted *ret)
{
    const struct metadata_topic *topic = change->after;
    struct part_range added = {.from = change->before == NULL ? 0 : change->before->partition_count,
                               .to = topic->partition_count};
    int32_t min_in_sync;

    added = take_first_range(&added);
    *ret = (struct topic_wanted){.name = metadata_topic_name(topic), .id = topic->id};
    if (added.from >= added.to || kafka_remote_logs_are_used(replicas->env, image, ret->name))
        return false;
    ret->logs = calloc((size_t)(added.to - added.from), sizeof *ret->logs);
    if (ret->logs == NULL)
        return false;
    resolve_topic(replicas, image, ret->name, &ret->config, &min_in_sync);
    for (int32_t i = added.from; i < added.to; i++)
        if (lacks_log(replicas, topic, change->before, i))
            ret->logs[ret->count++] = describe_wanted_log(replicas, topic->partitions[i], true);
    return true;
}

/* Lets the new logs of several topics share their syncs. This is only a shortcut: add_replicas opens those
 * that are still missing, and reports the failures. A new log must not take the folder of one that is being
 * deleted. */
static void open_added_logs(struct replica_manager *replicas, const struct metadata_image *image,
                            const struct metadata_delta *delta)
{
    struct topic_wanted *topics;
    unsigned count = 0;

    for (unsigned i = 0; i < delta->topic_count; i++)
        if (delta->topics[i].after == NULL)
            return;
    if (delta->topic_count < 2 || !list_is_empty(&replicas->dropped) ||
        (topics = calloc(delta->topic_count, sizeof *topics)) == NULL)
        return;
    for (unsigned i = 0; i < delta->topic_count; i++)
        count += list_added_logs(replicas, image, &delta->topics[i], &topics[count]);
    log_manager_open_topics(replicas->env->logs, topics, count);
    for (const struct topic_wanted *topic = topics; topic < topics + count; topic++) {
        for (unsigned i = 0; i < topic->count; i++)
            free(topic->logs[i].text);
        free(topic->logs);
    }
    free(topics);
}

/* The state for opening the logs of all topics. */
struct replica_load {
    struct replica_manager *replicas;
    const struct metadata_image *image;
    const struct metadata_topic *topic; /* the topic of the previous partition; `config` has its settings */
    struct log_config config;
    unsigned stray_count;
};

static bool open_missing_of(void *arg, const struct metadata_topic *topic)
{
    const struct replica_load *loading = arg;
    struct replica_manager *replicas = loading->replicas;
    struct str name = metadata_topic_name(topic);
    struct log_config config;
    int32_t min_in_sync;

    if (kafka_remote_logs_are_used(replicas->env, loading->image, name))
        return true;
    resolve_topic(replicas, loading->image, name, &config, &min_in_sync);
    open_missing_logs(replicas, topic, (struct part_range){.from = 0, .to = topic->partition_count}, NULL,
                      &config, false);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct log *log = log_manager_find(replicas->env->logs, name, i);
        struct partition *partition;

        if (log == NULL ||
            partition_table_find(replicas->env->partition_table, name, i, &partition) != PST_OK)
            continue;
        if (partition_log(partition) == NULL) {
            add_replica(replicas, loading->image, topic, i, min_in_sync, log, false);
            partition_set_deleted(partition); /* the tasks that hold it then look up its successor */
            if (replicas->fetchers != NULL)
                fetchers_follow_made(replicas->fetchers, topic, i, i + 1);
        }
        partition_unref(partition);
    }
    return true;
}

struct control_job {
    struct worker_job job;
    struct replica_manager *replicas;
};

/* Thread: control. */
static void open_missing(struct worker_job *job)
{
    struct control_job *control = CONTAINER_OF(job, struct control_job, job);
    struct replica_load loading = {.replicas = control->replicas,
                                   .image = metadata_acquire(control->replicas->env->metadata)};

    metadata_topic_each(loading.image, open_missing_of, &loading);
    metadata_release(loading.image);
    replica_dirs_changed(&control->replicas->dirs);
    free(control);
}

/* ---- deleting replicas ---- */

static void delete_dropped_log(const struct dropped_partition *dropped)
{
    const struct api_env *env = dropped->replicas->env;
    const struct partition *partition = dropped->partition;
    enum pst_status status = PST_NOT_FOUND;

    dir_moves_forget(env->moves, partition);
    if (dropped->log != NULL)
        status = log_manager_delete(env->logs, dropped->log);
    else if (dropped->is_topic_deleted)
        status = log_manager_delete_unopened(env->logs, partition_topic(partition), partition->index,
                                             &partition->topic_id,
                                             env->hooks.remote != NULL && env->options->tier_backup);
    else if (!dropped->is_copied_again)
        log_manager_rename_unopened(env->logs, partition_topic(partition), partition->index);
    if (status == PST_OK)
        LOG_INFO("partition.deleted", "topic=%s partition=%d", partition->topic, partition->index);
    else if (dropped->log != NULL || status != PST_NOT_FOUND)
        LOG_ERROR("partition.delete.failed", "topic=%s partition=%d", partition->topic, partition->index);
}

/* The empty log of a replica that is copied again counts as incomplete until it has caught up. If the broker
 * crashes in between, the metadata still has the mark that caused the copy. */
static void create_successor(const struct dropped_partition *dropped)
{
    struct replica_manager *replicas = dropped->replicas;
    const struct metadata_image *image = metadata_acquire(replicas->env->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, partition_topic(dropped->partition));
    int32_t index = dropped->partition->index;
    struct partition *successor;

    if (topic != NULL && index < topic->partition_count && replicas->env->health->state != HEALTH_STOPPING)
        create_replica_range(replicas, image, topic, (struct part_range){.from = index, .to = index + 1});
    metadata_release(image);
    if (dropped->is_copied_again &&
        partition_table_find_by_id(replicas->env->partition_table, &dropped->partition->topic_id, index,
                                   &successor) == PST_OK) {
        atomic_store(&successor->faults, PARTITION_INCOMPLETE);
        partition_unref(successor);
    }
    replica_dirs_changed(&replicas->dirs);
}

static void free_dropped_partition(struct dropped_partition *dropped)
{
    partition_unref(dropped->partition);
    free(dropped);
}

/* Returns true if the log stays for now, because the control thread would hang in its deletion. */
static bool postpone_drop(struct dropped_partition *dropped)
{
    dropped->is_postponed =
        dropped->log != NULL && log_manager_deletion_would_hang(dropped->replicas->env->logs, dropped->log);
    if (dropped->is_postponed)
        atomic_store(&dropped->replicas->has_postponed_drops, true);
    return dropped->is_postponed;
}

static void finish_drop(struct pin_wait *wait)
{
    struct dropped_partition *dropped = CONTAINER_OF(wait, struct dropped_partition, pins);

    if (postpone_drop(dropped))
        return;
    list_remove(&dropped->link);
    delete_dropped_log(dropped);
    if (dropped->is_awaited || dropped->is_copied_again)
        create_successor(dropped);
    free_dropped_partition(dropped);
}

enum drop_cause { DROP_TOPIC_DELETED, DROP_REASSIGNED, DROP_COPIED_AGAIN };

/* Takes over the partition table's reference. Deletes the log as soon as it is unpinned and its disk
 * responds. */
static void begin_drop(struct replica_manager *replicas, struct partition *partition, enum drop_cause cause)
{
    struct dropped_partition *dropped = malloc(sizeof *dropped);

    ASSERT_OWNER(replicas->env->metadata);
    BUG_ON(dropped == NULL); /* a new topic must not get the old log; the next start renames its folder */
    partition_set_deleted(partition);
    *dropped = (struct dropped_partition){.replicas = replicas,
                                          .partition = partition,
                                          .log = partition_exchange_log(partition, NULL),
                                          .is_topic_deleted = cause == DROP_TOPIC_DELETED,
                                          .is_copied_again = cause == DROP_COPIED_AGAIN,
                                          .pins = {.pool = replicas->env->control, .done = finish_drop}};
    list_push_back(&replicas->dropped, &dropped->link);
    if (!partition_await_unpinned(partition, &dropped->pins)) {
        if (cause == DROP_TOPIC_DELETED && dropped->log != NULL)
            log_manager_mark_deleted(replicas->env->logs, dropped->log);
        return;
    }
    finish_drop(&dropped->pins);
}

static void retry_postponed_drops(struct worker_job *job)
{
    struct control_job *control = CONTAINER_OF(job, struct control_job, job);
    struct list *head = &control->replicas->dropped;

    for (struct list *link = head->next, *next; link != head; link = next) {
        struct dropped_partition *dropped = CONTAINER_OF(link, struct dropped_partition, link);

        next = link->next;
        if (dropped->is_postponed)
            finish_drop(&dropped->pins);
    }
    free(control);
}

static void drop_partition(struct partition *partition, void *arg)
{
    begin_drop(arg, partition, DROP_TOPIC_DELETED);
}

/* Returns false if the log has to stay, because it could not be set aside. */
static bool save_replica(const struct replica_manager *replicas, const struct uuid *topic_id, int32_t index)
{
    struct partition *partition;
    enum pst_status status =
        partition_table_find_by_id(replicas->env->partition_table, topic_id, index, &partition);

    if (status != PST_OK)
        return false;
    status = partition_save_log(partition, false);
    partition_unref(partition);
    return status == PST_OK;
}

static void copy_replica_again(struct replica_dirs *dirs, const struct uuid *topic_id, int32_t index)
{
    struct replica_manager *replicas = CONTAINER_OF(dirs, struct replica_manager, dirs);
    struct partition *partition;

    if (!save_replica(replicas, topic_id, index))
        return;
    partition = partition_table_take(replicas->env->partition_table, topic_id, index);
    LOG_WARN("partition.recopy",
             "topic=%s partition=%d reason=\"its log has gaps\" effect=\"the log is set aside "
             "and copied from the leader\"",
             partition->topic, index);
    begin_drop(replicas, partition, DROP_COPIED_AGAIN);
}

void replica_manager_tick(struct replica_manager *replicas)
{
    struct control_job *control;

    replica_dirs_tick(&replicas->dirs);
    if (atomic_load(&replicas->has_postponed_drops) && (control = malloc(sizeof *control)) != NULL) {
        atomic_store(&replicas->has_postponed_drops, false);
        *control = (struct control_job){.job.run = retry_postponed_drops, .replicas = replicas};
        workers_submit(replicas->env->control, &control->job);
    }
    if (clock_monotonic_us(replicas->env->clock) < atomic_load(&replicas->reopen_at_us) &&
        (!atomic_load(&replicas->logs_missing) || !log_manager_has_room(replicas->env->logs, 1)))
        return;
    control = calloc(1, sizeof *control);
    if (control == NULL)
        return;
    atomic_store(&replicas->logs_missing, false);
    atomic_store(&replicas->reopen_at_us, INT64_MAX);
    control->job.run = open_missing;
    control->replicas = replicas;
    workers_submit(replicas->env->control, &control->job);
}

struct reconfiguring {
    struct replica_manager *replicas;
    const struct metadata_image *image;
};

static void reconfigure_partition(struct partition *partition, void *arg)
{
    const struct reconfiguring *r = arg;
    const struct metadata_topic *topic;
    struct log_config config;
    int32_t min_in_sync;

    resolve_topic(r->replicas, r->image, partition_topic(partition), &config, &min_in_sync);
    topic = metadata_topic_find_by_id(r->image, &partition->topic_id);
    if (topic != NULL && partition->index < topic->partition_count) {
        partition_assign(partition, topic->partitions[partition->index], min_in_sync);
        note_eligibility(r->replicas, partition, topic->partitions[partition->index]);
    }
    note_throttled(r->replicas, r->image, partition);
    note_append_rules(r->replicas->env, r->image, partition);
    if (partition_log(partition) != NULL)
        log_set_config(partition_log(partition), &config);
}

static void reconfigure_topic(struct replica_manager *replicas, const struct metadata_image *image,
                              struct str name)
{
    const struct metadata_topic *topic = metadata_topic_find(image, name);
    struct reconfiguring r = {replicas, image};
    struct partition *partition;
    bool is_refused = false;

    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        if (partition_table_find_by_id(replicas->env->partition_table, &topic->id, i, &partition) != PST_OK)
            continue;
        /* an open log has all its records and stays in use */
        if (!is_refused && partition_log(partition) != NULL)
            is_refused = kafka_remote_logs_refuse(replicas->env, image, name);
        reconfigure_partition(partition, &r);
        partition_unref(partition);
    }
}

/* Updates the replicas that this node already had. */
static void update_replicas(struct replica_manager *replicas, const struct metadata_image *image,
                            const struct metadata_topic *before, const struct metadata_topic *topic)
{
    struct log_config config;
    int32_t min_in_sync;
    bool resolved = false;

    for (int32_t i = 0; before != NULL && i < before->partition_count; i++) {
        const struct metadata_partition *now = topic->partitions[i];
        struct partition *partition;

        if (now == before->partitions[i] || !has_replica(replicas, before->partitions[i]) ||
            partition_table_find_by_id(replicas->env->partition_table, &topic->id, i, &partition) != PST_OK)
            continue;
        if (!resolved)
            resolve_topic(replicas, image, metadata_topic_name(topic), &config, &min_in_sync);
        resolved = true;
        partition_assign(partition, now, min_in_sync);
        note_eligibility(replicas, partition, now);
        if (replicas->env->hooks.remote != NULL && now->leader_epoch != before->partitions[i]->leader_epoch)
            replicas->env->hooks.remote->note_election(partition);
        if (!has_replica(replicas, now) && partition_save_log(partition, true) != PST_OK) {
            partition_unref(partition);
            continue; /* the replica stays idle, and the next start renames its folder to -stray */
        }
        partition_unref(partition);
        if (has_replica(replicas, now))
            continue;
        begin_drop(replicas, partition_table_take(replicas->env->partition_table, &topic->id, i),
                   DROP_REASSIGNED);
    }
}

static bool next_topic_with_other_extras(const struct metadata_image *image, struct config_diff *diff,
                                         struct str *ret)
{
    for (struct extra_entry entry; extra_diff_next_entry(diff, &entry);) {
        *ret = extra_entry_owner(image, &entry);
        if (str_is_null(entry.group) && !str_is_null(*ret))
            return true;
    }
    return false;
}

/* Returns the names of the topics that are new, deleted or have other settings, or NULL if out of memory. */
static struct hashmap *list_reconfigured_topics(const struct metadata_image *image,
                                                const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);
    struct hashmap *names = hashmap_new();
    enum pst_status status = names == NULL ? PST_NOMEM : PST_OK;

    for (unsigned i = 0; i < delta->config_count && status == PST_OK; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_TOPIC)
            status = hashmap_put(names, delta->configs[i].name, names);
    }
    for (unsigned i = 0; i < delta->topic_count && status == PST_OK; i++) {
        if (delta->topics[i].before == NULL)
            status = hashmap_put(names, metadata_topic_name(delta->topics[i].after), names);
        else if (delta->topics[i].after == NULL)
            status = hashmap_put(names, metadata_topic_name(delta->topics[i].before), names);
    }
    for (struct str name; status == PST_OK && next_topic_with_other_extras(image, &diff, &name);)
        status = hashmap_put(names, name, names);
    if (status == PST_OK)
        return names;
    hashmap_free(names);
    return NULL;
}

static void reconfigure_delay_topic(void *arg, struct str name)
{
    const struct reconfiguring *r = arg;

    reconfigure_topic(r->replicas, r->image, name);
}

/* A delay topic refuses the records that its target would refuse. */
static void reconfigure_waiting_topics(struct replica_manager *replicas, const struct metadata_image *image,
                                       const struct metadata_delta *delta)
{
    struct hashmap *changed = list_reconfigured_topics(image, delta); /* NULL counts as all */

    if (changed == NULL || hashmap_count(changed) > 0)
        each_topic_delivering_to(image, changed, reconfigure_delay_topic,
                                 &(struct reconfiguring){replicas, image});
    hashmap_free(changed);
}

static void reconfigure_missing_from(struct replica_manager *replicas, const struct metadata_image *image,
                                     const struct hashmap *names, const struct hashmap *others)
{
    struct str name;
    void *unused;

    for (size_t cursor = 0; hashmap_next(names, &cursor, &name, &unused);) {
        if (hashmap_get(others, name) == NULL)
            reconfigure_topic(replicas, image, name);
    }
}

/* Without memory, the old list stays until the links change again. */
static void follow_delay_targets(struct replica_manager *replicas, const struct metadata_image *image)
{
    struct hashmap *before = replicas->delay_targets, *now = delay_targets_list(image);

    if (now == NULL)
        return;
    replicas->delay_targets = now;
    reconfigure_missing_from(replicas, image, now, before);
    reconfigure_missing_from(replicas, image, before, now);
    hashmap_free(before);
}

static void topic_metadata_changed(void *arg, const struct metadata_image *image,
                                   const struct metadata_delta *delta)
{
    struct replica_manager *replicas = arg;
    struct config_diff diff = extra_diff_of(image, delta);
    bool has_deletion = false;
    unsigned added = 0;

    open_added_logs(replicas, image, delta);
    for (unsigned i = 0; i < delta->topic_count; i++) {
        const struct metadata_topic_change *change = &delta->topics[i];

        if (change->after == NULL) {
            has_deletion = true;
            partition_table_remove(replicas->env->partition_table, &change->before->id, drop_partition,
                                   replicas);
        } else {
            update_replicas(replicas, image, change->before, change->after);
            added += add_replicas(replicas, image, change->after, change->before);
            if (change->before != NULL && change->before->partition_count != change->after->partition_count)
                reconfigure_topic(replicas, image, metadata_topic_name(change->after));
        }
    }
    if (has_deletion)
        log_manager_sync_deletions(replicas->env->logs);
    if (added > 0 &&
        log_manager_dir_count(replicas->env->logs) > 1) /* with one directory the metadata already knows it */
        replica_dirs_changed(&replicas->dirs);
    for (unsigned i = 0; i < delta->config_count; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_TOPIC)
            reconfigure_topic(replicas, image, delta->configs[i].name);
    }
    for (struct str name; next_topic_with_other_extras(image, &diff, &name);)
        reconfigure_topic(replicas, image, name);
    diff = extra_diff_of(image, delta);
    for (struct str key; config_diff_next(&diff, &key);) {
        if (!str_is_null(link_mark_topic(key)))
            reconfigure_topic(replicas, image, link_mark_topic(key));
    }
    if (delta->config_count + delta->topic_count > 0)
        reconfigure_waiting_topics(replicas, image, delta);
    if (delta_may_change_delay_targets(image, delta))
        follow_delay_targets(replicas, image);
}

static enum log_resolution resolve_log(void *arg, const struct log_identity *identity, struct log_known *ret)
{
    struct replica_load *loading = arg;
    const struct metadata_topic *topic = metadata_topic_find(loading->image, identity->topic);
    int32_t min_in_sync;

    if (str_equal_text(identity->topic, "__cluster_metadata"))
        return LOG_UNKNOWN;
    if (topic == NULL || identity->partition >= topic->partition_count ||
        !has_replica(loading->replicas, topic->partitions[identity->partition]) ||
        (!uuid_is_zero(&identity->topic_id) &&
         !partition_metadata_may_name(&identity->topic_id, &topic->id))) {
        loading->stray_count++;
        return LOG_STRAY;
    }
    if (kafka_remote_logs_are_used(loading->replicas->env, loading->image, identity->topic))
        return LOG_UNKNOWN;
    if (topic != loading->topic)
        resolve_topic(loading->replicas, loading->image, identity->topic, &loading->config, &min_in_sync);
    loading->topic = topic;
    ret->topic_id = topic->id;
    ret->directory = assigned_directory(loading->replicas, topic->partitions[identity->partition]);
    ret->leader_epoch = topic->partitions[identity->partition]->leader_epoch;
    ret->is_only_replica = topic->partitions[identity->partition]->replica_count == 1;
    ret->config = loading->config;
    return LOG_RESOLVED;
}

static void log_failed(void *arg, const struct log_identity *identity, enum pst_status status,
                       const char *text)
{
    (void)arg;
    LOG_ERROR("partition.offline",
              "topic=%.*s partition=%d reason=\"%s\" help=\"stop the broker and run penstock recover on its "
              "data directories\"",
              STR_FORMAT(identity->topic), identity->partition,
              text != NULL ? text : pst_status_text(status));
}

static void log_progress(void *arg, const struct log_progress *progress)
{
    int64_t left = progress->bytes - progress->verified_bytes;
    const struct replica_load *loading = arg;
    struct health *health = loading->replicas->env->health;
    char text[200];

    health->total_bytes = progress->bytes;
    health->verified_bytes = progress->verified_bytes;
    health->state = HEALTH_RECOVERING;
    if (left < 0)
        left = 0;
    LOG_INFO("log.loading",
             "partitions_done=%u partitions_left=%u bytes_verified=%" PRId64 " bytes_left=%" PRId64,
             progress->done, progress->total - progress->done, progress->verified_bytes, left);
    snprintf(text, sizeof text,
             "STATUS=Opening the logs: %u of %u partitions; %" PRId64 " of %" PRId64 " MB verified",
             progress->done, progress->total, progress->verified_bytes >> 20, progress->bytes >> 20);
    notify_service(text);
}

static bool adopt_topic(void *arg, const struct metadata_topic *topic)
{
    const struct replica_load *loading = arg;

    add_replicas(loading->replicas, loading->image, topic, NULL);
    return true;
}

void replica_manager_init(struct replica_manager *replicas, const struct api_env *env)
{
    *replicas = (struct replica_manager){
        .env = env, .making.run = create_pending_replicas, .reopen_at_us = INT64_MAX};
    list_init(&replicas->pending);
    list_init(&replicas->dropped);
    replica_dirs_init(&replicas->dirs, env);
    replicas->dirs.copy_again = copy_replica_again;
}

void replica_manager_free(struct replica_manager *replicas)
{
    hashmap_free(replicas->delay_targets);
}

void replica_manager_reconfigure(struct replica_manager *replicas, const struct metadata_image *image)
{
    struct reconfiguring r = {replicas, image};

    partition_table_each(replicas->env->partition_table, reconfigure_partition, &r);
}

enum pst_status replica_manager_load(struct replica_manager *replicas)
{
    struct replica_load loading = {.replicas = replicas, .image = metadata_acquire(replicas->env->metadata)};
    struct log_resolver resolver = {
        .resolve = resolve_log, .failed = log_failed, .progress = log_progress, .arg = &loading};
    enum pst_status status;

    replicas->delay_targets = delay_targets_list(loading.image);
    status = replicas->delay_targets == NULL ? PST_NOMEM : log_manager_load(replicas->env->logs, &resolver);
    if (replicas->partitions != NULL && loading.stray_count > 0 &&
        log_manager_count(replicas->env->logs) == 0)
        LOG_ERROR("partition.strays",
                  "count=%u reason=\"the controllers know none of this broker's partitions\" "
                  "effect=\"their folders were renamed to *-stray, and no record was deleted\" help=\"if the "
                  "controllers have lost their metadata, see the guide lost-records.md\"",
                  loading.stray_count);
    if (status == PST_OK)
        metadata_topic_each(loading.image, adopt_topic, &loading);
    metadata_release(loading.image);
    if (status != PST_OK)
        return status;
    replica_dirs_changed(&replicas->dirs);
    replicas->serving = true;
    return metadata_subscribe(replicas->env->metadata, topic_metadata_changed, replicas);
}
