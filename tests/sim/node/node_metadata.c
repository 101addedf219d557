/* Takes the place of the metadata provider and of the replica manager. */
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/image/image_entries.h"
#include "broker/core/metadata/image/image_internal.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/topic_config.h"
#include "tests/sim/node/node.h"

#include "msg/access_control_entry_record.h"
#include "msg/remove_access_control_entry_record.h"

#define LOCAL_REPLICAS_MAX 256

static struct metadata {
    const struct metadata_image *image;
    struct image_change change;
    struct {
        metadata_subscriber notify;
        void *arg;
    } subscribers[METADATA_SUBSCRIBERS_MAX];
    unsigned subscriber_count;
    uint8_t topics_made;
    struct own_topic wanted;
    struct partition *replicas[LOCAL_REPLICAS_MAX]; /* references, also to the deleted ones */
    unsigned replica_count;
} cluster;

/* ---- the functions that the broker calls ---- */

const struct metadata_image *metadata_acquire(struct metadata *md)
{
    metadata_hold(md->image);
    return md->image;
}

int64_t metadata_seen_offset(const struct metadata *md)
{
    return md->image->offset;
}

int64_t metadata_broker_epoch(const struct metadata *md)
{
    return metadata_broker_find(md->image, NODE_ID)->epoch;
}

enum pst_status metadata_subscribe(struct metadata *md, metadata_subscriber subscriber, void *arg)
{
    md->subscribers[md->subscriber_count].notify = subscriber;
    md->subscribers[md->subscriber_count++].arg = arg;
    return PST_OK;
}

enum pst_status metadata_subscribe_early(struct metadata *md, metadata_subscriber subscriber, void *arg)
{
    return metadata_subscribe(md, subscriber, arg);
}

bool quorum_is_behind(struct metadata *md)
{
    (void)md;
    return node.is_behind;
}

struct quorum_state quorum_state_of(struct metadata *md)
{
    (void)md;
    return (struct quorum_state){.silence_us = node.silence_ms * 1000};
}

bool own_topic_create(const struct own_topic *wanted)
{
    assert_true(cluster.wanted.done == NULL);
    cluster.wanted = *wanted;
    cluster.wanted.name.at = arena_str_dup(node.arena, wanted->name);
    return true;
}

static struct replica_broker find_node_broker(void *arg, int32_t id)
{
    (void)arg;
    return (struct replica_broker){.epoch =
                                       metadata_broker_is_active(cluster.image, id) ? BROKER_EPOCH(id) : -1};
}

/* ---- applying an image ---- */

static struct log_config config_of_topic(struct str topic, int32_t *ret_min_in_sync)
{
    struct log_config config;

    topic_config_resolve(metadata_configs_find(cluster.image, METADATA_RESOURCE_TOPIC, topic), &node.options,
                         &config, ret_min_in_sync);
    config.ttl_ms = extra_config_number(cluster.image, EXTRA_TOPIC_TTL_MS, topic);
    return config;
}

static struct partition *open_node_replica(const struct metadata_topic *topic, int32_t index,
                                           const struct log_config *config)
{
    struct log_opening opening = {.path = arena_printf(node.arena, "%s/%s.%d-%d", node.disk.root, topic->name,
                                                       topic->id.bytes[0], index),
                                  .topic_id = topic->id,
                                  .log_start_checkpoint = -1,
                                  .cleaner_checkpoint = -1};
    struct partition *partition;
    struct log *log = NULL;
    char *text = NULL;

    assert_int_equal(log_open(&node.disk.env, node.dir, &opening, config, &log, &text), PST_OK);
    partition = partition_new(&node.partitions, metadata_topic_name(topic), &topic->id, index, log);
    assert_int_equal(partition_table_add(node.env.partition_table, partition), PST_OK);
    assert_true(cluster.replica_count < LOCAL_REPLICAS_MAX);
    cluster.replicas[cluster.replica_count++] = partition_ref(partition);
    return partition;
}

static bool apply_node_topic(void *arg, const struct metadata_topic *topic)
{
    struct str target = extra_config_text(cluster.image, EXTRA_TOPIC_DELIVER_TO, metadata_topic_name(topic));
    int32_t min_in_sync;
    struct log_config of_target = config_of_topic(target, &min_in_sync);
    struct log_config config = config_of_topic(metadata_topic_name(topic), &min_in_sync);
    const struct metadata_topic *before = metadata_topic_find_by_id(cluster.change.base, &topic->id);

    (void)arg;
    if (target.length > 0)
        topic_config_hold_scheduled(&config);
    config.check.needs_keys = of_target.compact;
    config.check.topic_id = topic->id;
    config.check.delay_max_ms = -1;
    config.check.bytes_max = of_target.max_message_bytes;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *assigned = topic->partitions[i];
        struct partition *partition;

        if (partition_table_find_by_id(node.env.partition_table, &topic->id, i, &partition) == PST_OK)
            partition_unref(partition);
        else if (metadata_ids_have(assigned->replicas, assigned->replica_count, NODE_ID))
            partition = open_node_replica(topic, i, &config);
        else
            continue;
        log_set_config(partition_log(partition), &config);
        if (before != topic || partition_min_in_sync(partition) != min_in_sync)
            partition_assign(partition, assigned, min_in_sync);
    }
    return true;
}

static void finish_node_change(enum pst_status status)
{
    assert_int_equal(status, PST_OK);
    cluster.change.next->offset++;
    assert_int_equal(image_change_finish(&cluster.change), PST_OK);
}

static void announce_node_change(void)
{
    metadata_release(cluster.image);
    cluster.image = cluster.change.next;
    cluster.change.next = NULL;
    metadata_topic_each(cluster.image, apply_node_topic, NULL);
    for (unsigned i = 0; i < cluster.subscriber_count; i++)
        cluster.subscribers[i].notify(cluster.subscribers[i].arg, cluster.image, &cluster.change.delta);
    image_change_end(&cluster.change);
    assert_int_equal(image_change_begin(cluster.image, &cluster.change), PST_OK);
    node_settle();
}

static void publish_node_change(enum pst_status status)
{
    finish_node_change(status);
    announce_node_change();
}

void node_turn_durability_off(void)
{
    node.options.log_durable = false;
    publish_node_change(PST_OK);
}

void node_repeat_syncs(void)
{
    for (unsigned i = 0; i < cluster.replica_count; i++) {
        struct log *log = partition_log(cluster.replicas[i]);

        if (log != NULL && log_offsets(log).readable_end < log_offsets(log).end)
            log_tick(log);
    }
}

void node_metadata_open(void)
{
    cluster = (struct metadata){.image = image_new()};
    node.env.metadata = &cluster;
    node.partitions = (struct partition_env){
        .replicas = {.node_id = NODE_ID, .lag_max_ms = NODE_LAG_MAX_MS, .find_broker = find_node_broker},
        .clock = node.env.clock};
    assert_int_equal(image_change_begin(cluster.image, &cluster.change), PST_OK);
    for (int32_t id = 1; id <= 4; id++)
        node_set_broker(id, false);
}

void node_metadata_close(void)
{
    for (unsigned i = 0; i < cluster.replica_count; i++) {
        struct partition *partition = cluster.replicas[i];
        struct log *log = partition_log(partition);
        bool is_offline = log != NULL && log_is_offline(log);

        assert_int_equal(partition->references, 1);
        assert_int_equal(partition->pins[0] | partition->pins[1], 0);
        assert_true(log == NULL || log_close(log) == PST_OK || is_offline);
        partition_unref(partition);
    }
    image_change_end(&cluster.change);
    assert_int_equal(cluster.image->references, 1);
    metadata_release(cluster.image);
}

/* ---- the test's changes ---- */

void node_unsubscribe_all(void)
{
    cluster.subscriber_count = 0;
}

struct uuid node_topic_id(const char *topic)
{
    return metadata_topic_find(cluster.image, str_of(topic))->id;
}

static struct metadata_partition *partition_on(int32_t index, const char *replicas, const char *isr)
{
    struct partition_counts counts = {.replicas = (int32_t)strcspn(replicas, " "),
                                      .isr = (int32_t)strcspn(isr, " ")};
    struct metadata_partition *partition = partition_entry_new(&counts);

    for (int32_t i = 0; i < counts.replicas; i++)
        partition->replicas[i] = replicas[i] - '0';
    for (int32_t i = 0; i < counts.isr; i++)
        partition->isr[i] = isr[i] - '0';
    partition->index = index;
    partition->leader = counts.isr == 0 ? METADATA_NO_LEADER : partition->isr[0];
    return partition;
}

void node_add_topic(const char *topic, const char *partitions)
{
    struct uuid id;

    memset(&id, ++cluster.topics_made, sizeof id);
    assert_int_equal(change_add_topic(&cluster.change, str_of(topic), &id), PST_OK);
    for (int32_t i = 0; *partitions != '\0'; i++) {
        assert_int_equal(change_put_partition(&cluster.change, &id, partition_on(i, partitions, partitions)),
                         PST_OK);
        partitions += strcspn(partitions, " ");
        partitions += strspn(partitions, " ");
    }
    publish_node_change(PST_OK);
}

static void delete_node_replica(struct partition *partition, void *arg)
{
    (void)arg;
    partition_set_deleted(partition);
    if (node.disk.env.trash != NULL)
        assert_int_equal(log_delete(partition_exchange_log(partition, NULL)), PST_OK);
    partition_unref(partition);
}

void node_delete_topic(const char *topic)
{
    struct uuid id = node_topic_id(topic);

    finish_node_change(change_remove_topic(&cluster.change, &id));
    if (node.before_deletion != NULL)
        node.before_deletion(NULL, cluster.change.next, &cluster.change.delta);
    partition_table_remove(node.env.partition_table, &id, delete_node_replica, NULL);
    announce_node_change();
}

void node_assign(const char *topic, int32_t index, const char *replicas, const char *isr)
{
    const struct metadata_topic *found = metadata_topic_find(cluster.image, str_of(topic));
    struct metadata_partition *partition = partition_on(index, replicas, isr);

    if (index < found->partition_count) {
        const struct metadata_partition *before = found->partitions[index];

        partition->leader_epoch = before->leader_epoch + (before->leader != partition->leader);
        partition->partition_epoch = before->partition_epoch + 1;
    }
    publish_node_change(change_put_partition(&cluster.change, &found->id, partition));
}

static void set_node_config(enum metadata_resource type, struct str owner, struct uuid id, struct str name,
                            const char *value)
{
    enum extra_config extra = extra_config_find(type, name);
    char key[EXTRA_KEY_BYTES_MAX];

    if (extra != EXTRA_CONFIG_COUNT) {
        name = extra_config_key(extra, &id, owner, key);
        type = METADATA_RESOURCE_BROKER;
        owner = STR_LITERAL("");
    }
    publish_node_change(change_set_config(&cluster.change, type, owner, name, str_of(value)));
}

void node_set_topic(const char *topic, const char *name, const char *value)
{
    set_node_config(METADATA_RESOURCE_TOPIC, str_of(topic), node_topic_id(topic), str_of(name), value);
}

void node_set_group(const char *group, const char *name, const char *value)
{
    set_node_config(METADATA_RESOURCE_GROUP, str_of(group), (struct uuid){{0}}, str_of(name), value);
}

void node_set_default(const char *name, const char *value)
{
    set_node_config(METADATA_RESOURCE_BROKER, STR_LITERAL(""), (struct uuid){{0}}, str_of(name), value);
}

void node_set_broker(int32_t id, bool is_fenced)
{
    struct metadata_broker *broker = broker_entry_new(0, 0, str_of(is_fenced ? "fenced" : ""));

    broker->id = id;
    broker->epoch = BROKER_EPOCH(id);
    broker->fenced = is_fenced;
    cluster.change.record_offset = cluster.image->offset + 1;
    publish_node_change(change_put_broker(&cluster.change, broker));
}

void node_set_feature(const char *name, int16_t level)
{
    publish_node_change(change_set_feature(&cluster.change, str_of(name), level));
}

void node_set_acl(uint8_t id, const struct acl *acl)
{
    struct buf frame;

    buf_init(&frame, 1 << 16);
    if (acl == NULL) {
        struct remove_access_control_entry_record record = {.id = {{id}}};

        assert_int_equal(record_frame(RECORD_REMOVE_ACCESS_CONTROL_ENTRY, 0,
                                      &remove_access_control_entry_record_schema, &record, &frame),
                         PST_OK);
    } else {
        struct access_control_entry_record record = {.id = {{id}},
                                                     .resource_type = acl->resource,
                                                     .resource_name = acl->name,
                                                     .pattern_type = acl->pattern,
                                                     .principal = acl->principal,
                                                     .host = acl->host,
                                                     .operation = acl->operation,
                                                     .permission_type = acl->permission};

        assert_int_equal(record_frame(RECORD_ACCESS_CONTROL_ENTRY, 0, &access_control_entry_record_schema,
                                      &record, &frame),
                         PST_OK);
    }
    publish_node_change(record_apply(&cluster.change, buf_view(&frame)));
    buf_free(&frame);
}

const char *node_end_topic_creation(void)
{
    struct own_topic wanted = cluster.wanted;

    if (wanted.done == NULL)
        return "";
    cluster.wanted.done = NULL;
    wanted.done(wanted.arg);
    return wanted.name.at;
}
