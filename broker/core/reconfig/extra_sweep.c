/* A sweep is one write to the metadata, which removes stale keys and binds links.
 *
 * A scan of all keys after each change would be too slow, so a change only adds the prefixes of the keys that
 * it has made stale. Whenever those prefixes may be incomplete, the sweeps scan all keys again, until a scan
 * finds none that is stale. The first image begins in that state too. */
#include "broker/core/reconfig/extra_sweep.h"

#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "broker/core/share/dead_letter_topic.h"
#include "common/crc32c.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdio.h>

#define SWEPT_AT_ONCE 1000
#define ARENA_BYTES   (2u << 20)

/* ---- settings that a request would refuse ---- */

static const char internal_topic_fault[] = "an internal topic has only Kafka's settings";
static const char reference_fault[] =
    "the value contains ${, so Apache Kafka's nodes may apply no cluster-wide setting; change it";

/* Returns NULL for a setting that is in order, or whose topic is deleted. */
static const char *find_stored_fault(const struct metadata_image *image, const struct extra_entry *entry)
{
    if (str_is_null(extra_entry_owner(image, entry)))
        return metadata_topic_find_by_id(image, &entry->topic_id) == NULL ? NULL : internal_topic_fault;
    if (!extra_config_is_valid(entry->which, entry->value))
        return "the value is invalid, and was written directly to a controller; set it again or delete it "
               "through a Penstock broker";
    return extra_value_has_reference(entry->value) ? reference_fault : NULL;
}

static void log_stored_fault(const struct metadata_image *image, const struct extra_entry *entry,
                             const char *fault)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &entry->topic_id);
    const char *kind = topic == NULL ? "group" : "topic";
    const char *name = extra_config_rows[entry->which]->name;
    struct audit_text escaped;
    const char *owner = audit_escape(topic == NULL ? entry->group : metadata_topic_name(topic), &escaped);

    if (fault == reference_fault)
        LOG_WARN("configs.reference", "%s=%s name=%s reason=\"%s\"", kind, owner, name, fault);
    else if (fault == internal_topic_fault)
        LOG_WARN(
            "configs.ignored",
            "%s=%s name=%s reason=\"%s; delete the cluster-wide broker setting %.*s through a controller\"",
            kind, owner, name, fault, STR_FORMAT(entry->key));
    else
        LOG_WARN("configs.ignored", "%s=%s name=%s reason=\"%s\"", kind, owner, name, fault);
}

/* Logs them again only if they have changed. */
static void report_stored_faults(struct extra_sweep *sweep, const struct metadata_image *image)
{
    struct extra_entry entry;
    uint32_t crc = 0;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        if (find_stored_fault(image, &entry) != NULL)
            crc = crc32c(crc32c(crc, entry.key.at, entry.key.length), entry.value.at, entry.value.length);
    }
    for (unsigned cursor = 0; crc != sweep->ignored_crc && extra_config_next(image, &cursor, &entry);) {
        const char *fault = find_stored_fault(image, &entry);

        if (fault != NULL)
            log_stored_fault(image, &entry, fault);
    }
    sweep->ignored_crc = crc;
}

static bool adds_stored_fault(const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);

    for (struct extra_entry entry; extra_diff_next_entry(&diff, &entry);) {
        if (!str_is_null(entry.value) && find_stored_fault(image, &entry) != NULL)
            return true;
    }
    return false;
}

static bool changes_broker_configs(const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->config_count; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_BROKER)
            return true;
    }
    return false;
}

/* ---- links without a user ---- */

/* A broker that has just started may have an old image, in which an earlier registration is unfenced. */
static bool binds_links(const struct extra_sweep *sweep, const struct metadata_image *image)
{
    if (sweep->options->authorizer_class_name[0] == '\0')
        return false;
    return metadata_is_standalone(sweep->metadata) ||
           (metadata_broker_is_active(image, sweep->node_id) &&
            metadata_broker_find(image, sweep->node_id)->epoch == metadata_broker_epoch(sweep->metadata));
}

/* A dead letter topic that the broker has yet to create is bound once it exists. */
static bool next_unbound_link(const struct extra_sweep *sweep, const struct metadata_image *image,
                              unsigned *cursor, struct extra_entry *ret)
{
    while (extra_config_next_if(image, extra_config_is_link, cursor, ret)) {
        struct str owner = extra_entry_owner(image, ret);

        if (str_is_null(owner) || !topic_link_is_unbound(image, ret->which, owner))
            continue;
        if (ret->which != EXTRA_GROUP_DEAD_LETTERS_TOPIC || metadata_topic_find(image, ret->value) != NULL ||
            !dead_letter_topic_is_creatable(sweep->options, ret->value))
            return true;
    }
    return false;
}

/* ---- stale keys ---- */

static void request_full_scan(struct extra_sweep *sweep)
{
    sweep->stale_keys = STALE_KEYS_ANYWHERE;
}

static void note_stale_prefix(struct extra_sweep *sweep, const struct metadata_image *image,
                              struct str prefix)
{
    unsigned cursor = 0;
    struct str key;

    if (sweep->stale_keys == STALE_KEYS_ANYWHERE || !extra_stale_key_next(image, prefix, &cursor, &key))
        return;
    if (sweep->stale_prefix_count == STALE_PREFIXES_MAX || prefix.length >= EXTRA_KEY_BYTES_MAX ||
        memchr(prefix.at, '\0', prefix.length) != NULL || !metadata_is_first_active(sweep->metadata, image))
        request_full_scan(sweep);
    else
        snprintf(sweep->stale_prefixes[sweep->stale_prefix_count++], EXTRA_KEY_BYTES_MAX, "%.*s",
                 STR_FORMAT(prefix));
}

/* The key of a note begins with that of its extra setting. */
static void note_stale_keys(struct extra_sweep *sweep, const struct metadata_image *image,
                            const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);
    char room[EXTRA_KEY_BYTES_MAX];

    for (unsigned i = 0; i < delta->topic_count && delta->topics[i].after == NULL; i++)
        note_stale_prefix(sweep, image, extra_topic_prefix(&delta->topics[i].before->id, room));
    for (struct str key; config_diff_next(&diff, &key);) {
        if (extra_key_is_reserved(key))
            note_stale_prefix(sweep, image, key);
    }
}

/* ---- writing ---- */

static void add_sweep_write(struct extra_sweep *sweep, struct str key, struct str value)
{
    const char *copy = arena_str_dup(sweep->arena, key);

    if (copy != NULL)
        sweep->writes[sweep->write_count++] =
            (struct metadata_config){.name = str_of_bytes(copy, key.length), .value = value};
    else
        request_full_scan(sweep);
}

/* A controller refuses a request that has a key twice. */
static bool is_under_earlier_prefix(const struct extra_sweep *sweep, unsigned count, struct str key)
{
    for (unsigned i = 0; i < count; i++) {
        if (str_starts_with(key, sweep->stale_prefixes[i]))
            return true;
    }
    return false;
}

static void list_stale_keys(struct extra_sweep *sweep, const struct metadata_image *image)
{
    if (sweep->stale_keys == STALE_KEYS_ANYWHERE) {
        sweep->stale_prefixes[0][0] = '\0';
        sweep->stale_prefix_count = 1;
    }
    for (unsigned i = 0; i < sweep->stale_prefix_count; i++) {
        struct str prefix = str_of(sweep->stale_prefixes[i]);
        struct str key;

        for (unsigned cursor = 0;
             sweep->write_count < SWEPT_AT_ONCE && extra_stale_key_next(image, prefix, &cursor, &key);) {
            if (!is_under_earlier_prefix(sweep, i, key))
                add_sweep_write(sweep, key, str_null());
        }
    }
}

static void list_sweep_writes(struct extra_sweep *sweep, const struct metadata_image *image)
{
    bool binds = binds_links(sweep, image);
    bool removes = metadata_is_first_active(sweep->metadata, image);
    char room[EXTRA_KEY_BYTES_MAX];
    struct extra_entry link;

    for (unsigned cursor = 0;
         binds && sweep->write_count < SWEPT_AT_ONCE && next_unbound_link(sweep, image, &cursor, &link);) {
        struct str binding = topic_link_binding(image, link.value, sweep->arena);

        if (!str_is_null(binding))
            add_sweep_write(sweep, extra_note_key(link.key, EXTRA_NOTE_TOPIC, room), binding);
    }
    if (removes)
        list_stale_keys(sweep, image);
    if (sweep->write_count == SWEPT_AT_ONCE || (!removes && sweep->stale_prefix_count > 0))
        request_full_scan(sweep);
    sweep->stale_prefix_count = 0;
}

/* After a failure, the next change of the topics, the brokers or their settings tries again. */
static void end_extra_sweep(struct metadata_op *op)
{
    struct extra_sweep *sweep = CONTAINER_OF(op, struct extra_sweep, op);

    if (op->error != KAFKA_NONE) {
        LOG_WARN("configs.sweep",
                 "error=%s effect=\"the settings of deleted topics stay in the metadata, and links without a "
                 "user are not bound to their topics yet\"",
                 kafka_error_name(op->error));
        request_full_scan(sweep);
    }
    arena_free(sweep->arena);
    sweep->arena = NULL;
    if (sweep->state == SWEEP_WANTED && op->error == KAFKA_NONE)
        sweep->job.run(&sweep->job);
    else
        sweep->state = SWEEP_IDLE;
}

static void run_extra_sweep(struct worker_job *job)
{
    struct extra_sweep *sweep = CONTAINER_OF(job, struct extra_sweep, job);
    const struct metadata_image *image = metadata_acquire(sweep->metadata);

    sweep->arena = arena_new(ARENA_BYTES);
    sweep->writes =
        sweep->arena == NULL ? NULL : arena_array(sweep->arena, SWEPT_AT_ONCE, sizeof *sweep->writes);
    sweep->write_count = 0;
    if (sweep->writes != NULL)
        list_sweep_writes(sweep, image);
    metadata_release(image);
    sweep->state = sweep->write_count == SWEPT_AT_ONCE ? SWEEP_WANTED : SWEEP_RUNNING;
    sweep->op = (struct metadata_op){.done = end_extra_sweep};
    if (sweep->write_count == 0)
        end_extra_sweep(&sweep->op);
    else
        metadata_store_extra_configs(sweep->metadata, sweep->writes, sweep->write_count, sweep->arena,
                                     &sweep->op);
}

/* A subscriber must not submit an operation, so a job does that. */
static void request_sweep(struct extra_sweep *sweep)
{
    bool is_idle = sweep->state == SWEEP_IDLE;

    sweep->state = SWEEP_WANTED;
    if (is_idle) {
        sweep->job.run = run_extra_sweep;
        workers_submit(sweep->control, &sweep->job);
    }
}

static bool creates_or_deletes_topics(const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->topic_count; i++) {
        if (delta->topics[i].before == NULL || delta->topics[i].after == NULL)
            return true;
    }
    return false;
}

static bool has_sweep_work(struct extra_sweep *sweep, const struct metadata_image *image)
{
    unsigned key_cursor = 0, link_cursor = 0;
    struct extra_entry link;
    struct str key;

    if (sweep->stale_keys == STALE_KEYS_ANYWHERE && metadata_is_first_active(sweep->metadata, image)) {
        if (extra_stale_key_next(image, STR_LITERAL(""), &key_cursor, &key))
            return true;
        sweep->stale_keys = STALE_KEYS_UNDER_PREFIXES;
    }
    return sweep->stale_prefix_count > 0 ||
           (binds_links(sweep, image) && next_unbound_link(sweep, image, &link_cursor, &link));
}

void extra_sweep_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct extra_sweep *sweep = arg;

    if (delta != NULL && !changes_broker_configs(delta) && !delta->brokers_changed &&
        !creates_or_deletes_topics(delta))
        return;
    if (delta == NULL || sweep->ignored_crc != 0 || adds_stored_fault(image, delta))
        report_stored_faults(sweep, image);
    if (delta == NULL)
        request_full_scan(sweep);
    else
        note_stale_keys(sweep, image, delta);
    if (has_sweep_work(sweep, image))
        request_sweep(sweep);
}
