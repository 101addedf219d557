#include "broker/core/metadata/image/replay.h"

#include "broker/core/metadata/image/batch.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/image/record_versions.h"
#include "common/bytes.h"

#include "msg/k_raft_version_record.h"

#include <stdio.h>

#define BATCH_INFLATED_MAX (64u << 20)

enum pst_status replay_from(struct replay *replay, const struct metadata_image *base)
{
    enum pst_status status;

    metadata_hold(base);
    image_change_end(&replay->change);
    status = image_change_begin(base, &replay->change);
    metadata_release(base);
    replay->applied = 0;
    return status;
}

static enum pst_status replay_record(struct replay *replay, struct str value)
{
    int16_t type = -1;
    enum pst_status status = str_is_null(value) ? PST_CORRUPT : record_type(value, &type);

    if (status != PST_OK)
        return status;
    switch (type) {
    case RECORD_BEGIN_TRANSACTION:
        if (replay->in_transaction)
            return PST_CORRUPT;
        replay->in_transaction = true;
        return replay->settle(replay);
    case RECORD_END_TRANSACTION:
        if (!replay->in_transaction)
            return replay->apply_after_gap != NULL ? PST_OK : PST_CORRUPT;
        replay->in_transaction = false;
        return PST_OK;
    case RECORD_ABORT_TRANSACTION:
        if (!replay->in_transaction)
            return replay->apply_after_gap != NULL ? PST_OK : PST_CORRUPT;
        replay->in_transaction = false;
        return replay_from(replay, replay->change.base);
    default:
        if (type == RECORD_REGISTER_BROKER && is_too_new_registration(replay->change.next, value))
            replay->has_too_new_record = true;
        if (type != RECORD_NO_OP)
            replay->applied++;
        if (replay->apply_after_gap != NULL)
            return replay->apply_after_gap(&replay->change, value);
        return record_apply(&replay->change, value);
    }
}

static enum pst_status replay_control(struct replay *replay, const struct record *record, char *reason)
{
    struct k_raft_version_record version;
    struct wire_reader reader = wire_reader_of(record->value.at, record->value.length);
    int type;

    if (record->key.length < CONTROL_KEY_BYTES || str_is_null(record->value))
        return PST_CORRUPT;
    type = load_be16(record->key.at + 2);
    switch (type) {
    case CONTROL_LEADER_CHANGE:
        if (wire_read_u16(&reader) != 0)
            replay->has_too_new_record = true;
        return PST_OK;
    case CONTROL_SNAPSHOT_HEADER:
    case CONTROL_SNAPSHOT_FOOTER:
        return PST_OK;
    case CONTROL_KRAFT_VERSION:
        if (message_decode(&k_raft_version_record_schema, 0, &reader, NULL, &version) != PST_OK)
            return PST_CORRUPT;
        if (version.k_raft_version > 1) {
            snprintf(reason, METADATA_REASON_MAX, "kraft.version %d is unknown to this version",
                     version.k_raft_version);
            return PST_UNSUPPORTED;
        }
        replay->kraft_version = version.k_raft_version;
        return PST_OK;
    case CONTROL_KRAFT_VOTERS:
        return replay->read_voters == NULL ? PST_OK : replay->read_voters(replay->arg, record->value, reason);
    default:
        snprintf(reason, METADATA_REASON_MAX, "control record type %d is unknown to this version", type);
        return PST_UNSUPPORTED;
    }
}

enum pst_status replay_batch(struct replay *replay, const void *batch, const struct record_batch_info *info,
                             bool from_snapshot, char *reason)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(batch, info->size_bytes, BATCH_INFLATED_MAX, &walker);

    if (status != PST_OK)
        return status;
    replay->change.text[0] = '\0';
    while (status == PST_OK && (status = record_walker_next(walker, &record)) == PST_OK) {
        replay->change.record_offset = from_snapshot ? replay->snapshot_end - 1 : record.offset;
        if ((info->attributes & RECORD_BATCH_CONTROL) != 0)
            status = replay_control(replay, &record, reason);
        else
            status = replay_record(replay, record.value);
        replay->timestamp_ms = record.timestamp_ms;
        if (status != PST_OK && reason[0] == '\0')
            snprintf(reason, METADATA_REASON_MAX, "%s offset %lld: %s", from_snapshot ? "snapshot" : "log",
                     (long long)record.offset,
                     replay->change.text[0] != '\0' ? replay->change.text : pst_status_text(status));
    }
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status replay_on_batch(void *replay, const void *batch, const struct record_batch_info *info,
                                bool from_snapshot, char *reason)
{
    return replay_batch(replay, batch, info, from_snapshot, reason);
}
