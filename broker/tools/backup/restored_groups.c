#include "broker/tools/backup/restored_groups.h"

#include "common/minmax.h"

#include "msg/offset_commit_log.h"
#include "msg/share_group_state_partition_metadata_log.h"
#include "msg/share_snapshot_log.h"
#include "msg/share_update_log.h"

#include <stdlib.h>

#define TYPE_BYTES            2u /* a key begins with its type, and a value with its version */
#define SHARE_UPDATE_TYPE     1  /* in __share_group_state */
#define SHARE_PARTITIONS_TYPE 15 /* in __consumer_offsets */
#define SCRATCH_BYTES         (256u << 20)

/* A record that no later one has replaced. A share partition has several: a snapshot and its updates. A
 * committed offset is followed by those of the transactions that may have lost their records. */
struct live_record {
    struct live_record *next;
    struct live_record *last; /* set in the first one */
    bool is_first_commit;     /* its output may be lost, and the group had no position before it */
    struct str key;
    struct str value;
    char bytes[];
};

struct group_fitting {
    struct restored_groups *groups;
    const struct restored_log *log;
    bool is_share_state;
    int64_t cleaned_offset; /* below it, compaction may have removed a record's predecessors */
    const struct txn_index_found *undone;
    struct hashmap *live; /* struct live_record */
    struct hashmap
        *whole_txn_ends; /* by producer id: the offset (int64_t) of its last marker up to complete_ms */
    struct record_batch_info batch; /* that is being read */
    struct arena *scratch;
    struct buf bytes;
    struct buf name;
};

/* ---- finding the live records ---- */

static void free_live_records(struct live_record *first)
{
    while (first != NULL) {
        struct live_record *next = first->next;

        free(first);
        first = next;
    }
}

static enum pst_status add_live_record(struct hashmap *live, struct str name, const struct record *record,
                                       bool may_be_first_commit)
{
    struct live_record *first = hashmap_get(live, name);
    struct live_record *copy = calloc(1, sizeof *copy + record->key.length + record->value.length);

    if (copy == NULL || (first == NULL && hashmap_put(live, name, copy) != PST_OK)) {
        free(copy);
        return PST_NOMEM;
    }
    memcpy(copy->bytes, record->key.at, record->key.length);
    memcpy(copy->bytes + record->key.length, record->value.at, record->value.length);
    copy->key = str_of_bytes(copy->bytes, record->key.length);
    copy->value = str_of_bytes(copy->bytes + record->key.length, record->value.length);
    copy->is_first_commit = may_be_first_commit && first == NULL;
    if (first == NULL)
        first = copy;
    else
        first->last->next = copy;
    first->last = copy;
    return PST_OK;
}

static enum pst_status note_whole_txn(void *arg, const uint8_t *batch, const struct record_batch_info *info)
{
    const struct group_fitting *fitting = arg;
    struct str producer = str_of_bytes(&info->producer_id, sizeof info->producer_id);
    int64_t *end = hashmap_get(fitting->whole_txn_ends, producer);

    (void)batch;
    if (info->max_timestamp_ms > fitting->groups->complete_ms)
        return PST_OK;
    if (end == NULL)
        end = arena_alloc(fitting->scratch, sizeof *end);
    if (end == NULL)
        return PST_NOMEM;
    *end = info->base_offset;
    return hashmap_put(fitting->whole_txn_ends, producer, end);
}

static void note_undone_txns(const struct group_fitting *fitting)
{
    for (unsigned i = 0; i < fitting->undone->count; i++) {
        const struct aborted_txn *txn = &fitting->undone->txns[i];
        int64_t *end =
            hashmap_get(fitting->whole_txn_ends, str_of_bytes(&txn->producer_id, sizeof txn->producer_id));

        if (end != NULL)
            *end = min_i64(*end, txn->first_offset - 1);
    }
}

static bool may_have_lost_output(const struct group_fitting *fitting)
{
    const struct record_batch_info *batch = &fitting->batch;
    const int64_t *end;

    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) == 0)
        return false;
    end = hashmap_get(fitting->whole_txn_ends, str_of_bytes(&batch->producer_id, sizeof batch->producer_id));
    return end == NULL || *end < batch->base_offset;
}

/* In both topics, the types 0 and 1 have the same key and describe the same thing. */
static enum pst_status note_live_record(void *arg, const struct record *record)
{
    struct group_fitting *fitting = arg;
    struct buf *name = &fitting->bytes;
    uint16_t type = record->key.length < TYPE_BYTES ? UINT16_MAX : load_be16(record->key.at);
    bool is_list = !fitting->is_share_state && type == SHARE_PARTITIONS_TYPE;
    bool is_update = fitting->is_share_state ? type == SHARE_UPDATE_TYPE : may_have_lost_output(fitting);

    if (type > 1 && !is_list)
        return PST_OK;
    buf_reset(name);
    buf_put_u8(name, is_list);
    buf_append(name, record->key.at + TYPE_BYTES, record->key.length - TYPE_BYTES);
    if (name->status != PST_OK)
        return name->status;
    if (!is_update || str_is_null(record->value))
        free_live_records(hashmap_remove(fitting->live, buf_view(name)));
    if (str_is_null(record->value))
        return PST_OK;
    return add_live_record(fitting->live, buf_view(name), record,
                           is_update && record->offset >= fitting->cleaned_offset);
}

static enum pst_status find_live_records(struct group_fitting *fitting)
{
    enum pst_status status = PST_OK;

    fitting->whole_txn_ends = hashmap_new();
    if (fitting->whole_txn_ends == NULL)
        return PST_NOMEM;
    if (!fitting->is_share_state) {
        status = restored_log_read_control(fitting->log, note_whole_txn, fitting);
        note_undone_txns(fitting);
    }
    if (status == PST_OK)
        status = restored_log_read_in_batches(fitting->log, note_live_record, fitting, &fitting->batch);
    hashmap_free(fitting->whole_txn_ends);
    return status;
}

/* ---- decoding and encoding them ---- */

static bool decode_live_key(const struct group_fitting *fitting, const struct live_record *record,
                            const struct message_schema *schema, void *ret)
{
    struct wire_reader reader = wire_reader_of(record->key.at + TYPE_BYTES, record->key.length - TYPE_BYTES);

    return message_decode(schema, 0, &reader, fitting->scratch, ret) == PST_OK;
}

static bool decode_live_value(const struct group_fitting *fitting, const struct live_record *record,
                              const struct message_schema *schema, void *ret)
{
    struct wire_reader reader = wire_reader_of(record->value.at, record->value.length);
    int16_t version = (int16_t)wire_read_u16(&reader);

    return reader.status == PST_OK &&
           message_decode(schema, version, &reader, fitting->scratch, ret) == PST_OK;
}

/* Appends the record again with another value, in the same version. */
static enum pst_status rewrite_live_record(struct group_fitting *fitting, const struct live_record *record,
                                           const struct message_schema *schema, const void *value)
{
    uint16_t version = load_be16(record->value.at);
    enum pst_status status;

    buf_reset(&fitting->bytes);
    buf_put_be16(&fitting->bytes, version);
    status = message_encode(schema, (int16_t)version, value, &fitting->bytes);
    return status == PST_OK ? restored_log_append(fitting->log, record->key, buf_view(&fitting->bytes))
                            : status;
}

/* Returns -1 if the partition was not restored. `topic` may be NULL. */
static int64_t highest_position(const struct restored_groups *groups, const struct metadata_topic *topic,
                                int32_t partition)
{
    if (topic == NULL || partition < 0 || partition >= topic->partition_count)
        return -1;
    return groups->end_of(groups->arg, topic, partition);
}

/* ---- committed offsets ---- */

/* Returns the position from which the group writes again what its last transactions may have lost, or
 * INT64_MAX. */
static int64_t position_before_lost_output(const struct group_fitting *fitting,
                                           const struct live_record *first)
{
    int64_t lowest = first->is_first_commit ? 0 : INT64_MAX;

    for (const struct live_record *record = first; record != first->last; record = record->next) {
        struct offset_commit_value value;

        if (decode_live_value(fitting, record, &offset_commit_value_schema, &value))
            lowest = min_i64(lowest, value.offset);
    }
    return lowest;
}

static enum pst_status fit_committed_offset(struct group_fitting *fitting, const struct live_record *first)
{
    const struct live_record *record = first->last;
    const struct restored_groups *groups = fitting->groups;
    const struct metadata_topic *topic;
    struct offset_commit_key key;
    struct offset_commit_value value;
    int64_t end;

    if (!decode_live_key(fitting, record, &offset_commit_key_schema, &key) ||
        !decode_live_value(fitting, record, &offset_commit_value_schema, &value))
        return PST_CORRUPT;
    topic = metadata_topic_find(groups->image, key.topic);
    if (topic != NULL && !uuid_is_zero(&value.topic_id) && !uuid_equal(&value.topic_id, &topic->id))
        topic = NULL;
    end = highest_position(groups, topic, key.partition);
    if (end >= 0) {
        int64_t start = groups->start_of(groups->arg, topic, key.partition);
        int64_t repeated = position_before_lost_output(fitting, first);
        int64_t deleted_end = min_i64(start, value.offset);

        if (!first->is_first_commit && repeated >= 0 && repeated < deleted_end)
            groups->lacks_input(groups->arg, key.group, key.topic, key.partition, repeated, deleted_end - 1);
        end = min_i64(end, max_i64(start, repeated));
    }
    if (value.offset <= end)
        return PST_OK;
    groups->moved(groups->arg, key.group, key.topic, key.partition, end);
    if (end < 0)
        return restored_log_append(fitting->log, record->key, str_null());
    value.offset = end;
    value.leader_epoch = -1;
    return rewrite_live_record(fitting, record, &offset_commit_value_schema, &value);
}

/* ---- share groups ---- */

/* The result is valid until the next call. A failure shows in fitting->name.status. */
static struct str name_share_partition(struct group_fitting *fitting, struct str group_id,
                                       const struct uuid *topic_id, int32_t partition)
{
    fitting->name.length = 0;
    buf_append(&fitting->name, topic_id, sizeof *topic_id);
    buf_put_be32(&fitting->name, (uint32_t)partition);
    buf_append_str(&fitting->name, group_id);
    return buf_view(&fitting->name);
}

struct share_cut {
    int64_t end;
    bool was_beyond;
};

static void cut_share_start(struct share_cut *cut, int64_t *start_offset)
{
    cut->was_beyond |= *start_offset > cut->end;
    *start_offset = min_i64(*start_offset, cut->end);
}

/* Returns false if nothing is left of the batch. */
static bool cut_share_batch(struct share_cut *cut, int64_t first_offset, int64_t *last_offset)
{
    cut->was_beyond |= *last_offset >= cut->end;
    *last_offset = min_i64(*last_offset, cut->end - 1);
    return first_offset < cut->end;
}

/* A snapshot and an update have these fields, but different types. */
#define CUT_SHARE_VALUE(cut, value)                                                                          \
    do {                                                                                                     \
        int32_t kept = 0;                                                                                    \
        cut_share_start(cut, &(value).start_offset);                                                         \
        for (int32_t i = 0; i < (value).state_batches_count; i++)                                            \
            if (cut_share_batch(cut, (value).state_batches[i].first_offset,                                  \
                                &(value).state_batches[i].last_offset))                                      \
                (value).state_batches[kept++] = (value).state_batches[i];                                    \
        (value).state_batches_count = kept;                                                                  \
        if ((cut)->was_beyond)                                                                               \
            (value).delivery_complete_count = kept == 0 && (value).start_offset == (cut)->end ? 0 : -1;      \
    } while (0)

static enum pst_status fit_share_snapshot(struct group_fitting *fitting, const struct live_record *record,
                                          struct share_cut *cut)
{
    struct share_snapshot_value value;

    if (!decode_live_value(fitting, record, &share_snapshot_value_schema, &value))
        return PST_CORRUPT;
    CUT_SHARE_VALUE(cut, value);
    value.state_epoch = 0; /* the group's own epoch may be from an earlier moment, and must not be fenced */
    return rewrite_live_record(fitting, record, &share_snapshot_value_schema, &value);
}

static enum pst_status fit_share_update(struct group_fitting *fitting, const struct live_record *record,
                                        struct share_cut *cut)
{
    struct share_update_value value;

    if (!decode_live_value(fitting, record, &share_update_value_schema, &value))
        return PST_CORRUPT;
    CUT_SHARE_VALUE(cut, value);
    return rewrite_live_record(fitting, record, &share_update_value_schema, &value);
}

static enum pst_status fit_share_state(struct group_fitting *fitting, const struct live_record *first)
{
    struct restored_groups *groups = fitting->groups;
    const struct metadata_topic *topic;
    struct share_snapshot_key key;
    struct share_cut cut = {0};
    enum pst_status status;

    if (!decode_live_key(fitting, first, &share_snapshot_key_schema, &key))
        return PST_CORRUPT;
    topic = metadata_topic_find_by_id(groups->image, &key.topic_id);
    cut.end = highest_position(groups, topic, key.partition);
    if (cut.end < 0)
        return restored_log_append(fitting->log, first->key, str_null());
    status = hashmap_put(groups->share_keys,
                         name_share_partition(fitting, key.group_id, &key.topic_id, key.partition), groups);
    for (const struct live_record *record = first; record != NULL && status == PST_OK;
         record = record->next) {
        if (load_be16(record->key.at) == SHARE_UPDATE_TYPE)
            status = fit_share_update(fitting, record, &cut);
        else
            status = fit_share_snapshot(fitting, record, &cut);
    }
    if (cut.was_beyond)
        groups->moved(groups->arg, key.group_id, metadata_topic_name(topic), key.partition, cut.end);
    return status;
}

/* Returns whether it has dropped a partition. */
static bool
drop_stateless_partitions(struct group_fitting *fitting, struct str group_id,
                          struct share_group_state_partition_metadata_value_topic_partitions_info *topic)
{
    const struct restored_groups *groups = fitting->groups;
    int32_t count = topic->partitions_count;

    topic->partitions_count = 0;
    for (int32_t i = 0; i < count; i++) {
        int32_t partition = topic->partitions[i];

        if (hashmap_get(groups->share_keys,
                        name_share_partition(fitting, group_id, &topic->topic_id, partition)) != NULL)
            topic->partitions[topic->partitions_count++] = partition;
        else
            groups->moved(groups->arg, group_id, topic->topic_name, partition, -1);
    }
    return topic->partitions_count < count;
}

/* A partition that a share group lists as initialized, but that has no state, would never deliver
 * a record. */
static enum pst_status fit_initialized_partitions(struct group_fitting *fitting,
                                                  const struct live_record *record)
{
    const struct message_schema *schema = &share_group_state_partition_metadata_value_schema;
    struct share_group_state_partition_metadata_key key;
    struct share_group_state_partition_metadata_value value;
    bool has_changed = false;
    int32_t kept = 0;

    if (!decode_live_key(fitting, record, &share_group_state_partition_metadata_key_schema, &key) ||
        !decode_live_value(fitting, record, schema, &value))
        return PST_CORRUPT;
    for (int32_t i = 0; i < value.initialized_topics_count; i++) {
        has_changed |= drop_stateless_partitions(fitting, key.group_id, &value.initialized_topics[i]);
        if (value.initialized_topics[i].partitions_count > 0)
            value.initialized_topics[kept++] = value.initialized_topics[i];
    }
    value.initialized_topics_count = kept;
    return has_changed ? rewrite_live_record(fitting, record, schema, &value) : PST_OK;
}

/* ---- one log ---- */

static enum pst_status fit_live_record(struct group_fitting *fitting, const struct live_record *record)
{
    arena_clear(fitting->scratch);
    if (fitting->is_share_state)
        return fit_share_state(fitting, record);
    if (load_be16(record->key.at) == SHARE_PARTITIONS_TYPE)
        return fit_initialized_partitions(fitting, record);
    return fit_committed_offset(fitting, record);
}

static enum pst_status fit_coordinator_log(struct group_fitting *fitting)
{
    enum pst_status status = PST_NOMEM;
    size_t cursor = 0;
    struct str name;
    void *record;

    fitting->live = hashmap_new();
    if (fitting->live == NULL)
        return PST_NOMEM;
    fitting->scratch = arena_new(SCRATCH_BYTES);
    buf_init(&fitting->name, SCRATCH_BYTES);
    buf_init(&fitting->bytes, SCRATCH_BYTES);
    if (fitting->scratch != NULL)
        status = find_live_records(fitting);
    while (hashmap_next(fitting->live, &cursor, &name, &record)) {
        if (status == PST_OK)
            status = fit_live_record(fitting, record);
        free_live_records(record);
    }
    if (status == PST_OK)
        status = fitting->name.status;
    buf_free(&fitting->name);
    hashmap_free(fitting->live);
    arena_free(fitting->scratch);
    buf_free(&fitting->bytes);
    return status;
}

enum pst_status restored_groups_fit_shares(struct restored_groups *groups, const struct restored_log *log)
{
    return fit_coordinator_log(&(struct group_fitting){.groups = groups, .log = log, .is_share_state = true});
}

enum pst_status restored_groups_fit_offsets(struct restored_groups *groups, const struct restored_log *log,
                                            int64_t cleaned_offset, const struct txn_index_found *undone)
{
    return fit_coordinator_log(&(struct group_fitting){
        .groups = groups, .log = log, .cleaned_offset = cleaned_offset, .undone = undone});
}
