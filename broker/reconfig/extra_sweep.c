#include "broker/reconfig/extra_sweep.h"

#include "broker/metadata/extra_configs.h"
#include "common/crc32c.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#define SWEPT_AT_ONCE 1000
#define ARENA_BYTES   (1u << 20)

/* ---- settings that are ignored ---- */

/* *ret_topic is NULL for a setting of a group. */
static bool next_ignored_extra(const struct metadata_image *image, unsigned *cursor, struct extra_entry *ret,
                               const struct metadata_topic **ret_topic)
{
    while (extra_config_next(image, cursor, ret)) {
        const struct metadata_topic *topic =
            str_is_null(ret->group) ? metadata_topic_find_by_id(image, &ret->topic_id) : NULL;

        *ret_topic = topic;
        if ((topic != NULL && topic->internal) ||
            ((topic != NULL || !str_is_null(ret->group)) && !extra_config_is_valid(ret->which, ret->value)))
            return true;
    }
    return false;
}

static void log_ignored_extra(const struct extra_entry *entry, const struct metadata_topic *topic)
{
    static const char invalid[] = "the value is invalid, and was written directly to a controller; set it "
                                  "again or delete it through a Penstock broker";
    const char *name = extra_config_rows[entry->which]->name;

    if (topic == NULL)
        LOG_WARN("configs.ignored", "group=%.*s name=%s reason=\"%s\"", STR_FORMAT(entry->group), name,
                 invalid);
    else if (!topic->internal)
        LOG_WARN("configs.ignored", "topic=%s name=%s reason=\"%s\"", topic->name, name, invalid);
    else
        LOG_WARN("configs.ignored",
                 "topic=%s name=%s reason=\"an internal topic has only Kafka's settings; delete the "
                 "cluster-wide broker setting %.*s through a controller\"",
                 topic->name, name, STR_FORMAT(entry->key));
}

/* Logs them again only if they have changed. */
static void report_ignored_extras(struct extra_sweep *sweep, const struct metadata_image *image)
{
    const struct metadata_topic *topic;
    struct extra_entry entry;
    uint32_t crc = 0;

    for (unsigned cursor = 0; next_ignored_extra(image, &cursor, &entry, &topic);)
        crc = crc32c(crc32c(crc, entry.key.at, entry.key.length), entry.value.at, entry.value.length);
    for (unsigned cursor = 0;
         crc != sweep->ignored_crc && next_ignored_extra(image, &cursor, &entry, &topic);)
        log_ignored_extra(&entry, topic);
    sweep->ignored_crc = crc;
}

static bool changes_broker_configs(const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->config_count; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_BROKER)
            return true;
    }
    return false;
}

/* ---- settings of deleted topics ---- */

/* A key is written after its topic, in the same log. So an image with the key and without the topic has seen
 * the deletion. */
static bool next_stale_key(const struct metadata_image *image, unsigned *cursor, struct str *ret)
{
    struct extra_entry entry;

    while (extra_config_next(image, cursor, &entry)) {
        *ret = entry.key;
        if (str_is_null(entry.group) && metadata_topic_find_by_id(image, &entry.topic_id) == NULL)
            return true;
    }
    return false;
}

static bool is_sweeping_broker(const struct extra_sweep *sweep, const struct metadata_image *image)
{
    for (unsigned i = 0; i < metadata_broker_count(image) && !metadata_is_standalone(sweep->metadata); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!broker->fenced && !broker->shutting_down)
            return broker->id == sweep->node_id;
    }
    return metadata_is_standalone(sweep->metadata);
}

/* After a failure the next deletion or change of the brokers tries again. */
static void end_extra_sweep(struct metadata_op *op)
{
    struct extra_sweep *sweep = CONTAINER_OF(op, struct extra_sweep, op);

    if (op->error != KAFKA_NONE)
        LOG_WARN("configs.sweep", "error=%s effect=\"the settings of a deleted topic stay in the metadata\"",
                 kafka_error_name(op->error));
    arena_free(sweep->arena);
    sweep->arena = NULL;
    sweep->is_busy = sweep->is_wanted_again && op->error == KAFKA_NONE;
    if (sweep->is_busy)
        sweep->job.run(&sweep->job);
}

static void run_extra_sweep(struct worker_job *job)
{
    struct extra_sweep *sweep = CONTAINER_OF(job, struct extra_sweep, job);
    const struct metadata_image *image = metadata_acquire(sweep->metadata);
    struct metadata_config *stale = NULL;
    unsigned count = 0;
    struct str key;

    sweep->arena = arena_new(ARENA_BYTES);
    if (sweep->arena != NULL)
        stale = arena_array(sweep->arena, SWEPT_AT_ONCE, sizeof *stale);
    for (unsigned cursor = 0;
         stale != NULL && count < SWEPT_AT_ONCE && next_stale_key(image, &cursor, &key);) {
        stale[count].name = str_of(arena_str_dup(sweep->arena, key));
        count += !str_is_null(stale[count].name);
    }
    metadata_release(image);
    sweep->is_wanted_again = count == SWEPT_AT_ONCE;
    sweep->op = (struct metadata_op){.done = end_extra_sweep};
    if (count == 0)
        end_extra_sweep(&sweep->op);
    else
        metadata_store_extra_configs(sweep->metadata, stale, count, sweep->arena, &sweep->op);
}

void extra_sweep_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct extra_sweep *sweep = arg;
    unsigned cursor = 0;
    struct str key;

    if (delta == NULL || changes_broker_configs(delta))
        report_ignored_extras(sweep, image);
    if (delta != NULL && !delta->brokers_changed &&
        (delta->topic_count == 0 || delta->topics[0].after != NULL))
        return;
    if (!is_sweeping_broker(sweep, image) || !next_stale_key(image, &cursor, &key))
        return;
    sweep->is_wanted_again = true;
    if (sweep->is_busy)
        return;
    sweep->is_busy = true;
    sweep->job.run = run_extra_sweep;
    workers_submit(sweep->control, &sweep->job); /* a subscriber must not submit an operation */
}
