#include "broker/services/controller/addresses.h"

#include "broker/core/options/controller_options.h"
#include "broker/services/controller/node_query.h"
#include "common/arena.h"
#include "common/os/logger.h"
#include "protocol/record_batch_builder.h"

#include "msg/voters_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define VOTERS_BYTES_MAX (1u << 20)

/* The last voters of the log, and the batch that has them. */
struct stored_voters {
    struct arena *arena;
    const struct raft_batch_place *place;
    struct record_batch_info info;
    struct voters_record record; /* in the arena; no voters if the log names none */
};

static enum pst_status keep_stored_voters(struct stored_voters *stored, const struct raft_batch *batch,
                                          struct str value)
{
    struct wire_reader reader;
    char *copy;

    arena_free(stored->arena);
    stored->arena = arena_new(VOTERS_BYTES_MAX);
    copy = stored->arena == NULL ? NULL : arena_alloc(stored->arena, value.length + 1);
    if (copy == NULL)
        return PST_NOMEM;
    if (value.length > 0)
        memcpy(copy, value.at, value.length);
    stored->info = batch->info;
    reader = wire_reader_of(copy, value.length);
    return message_decode(&voters_record_schema, 0, &reader, stored->arena, &stored->record);
}

static enum pst_status find_voters_in_batch(void *arg, const struct raft_batch *batch)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status =
        record_walker_open(batch->bytes.at, batch->bytes.length, VOTERS_BYTES_MAX, &walker);

    if (status != PST_OK)
        return status;
    while (status == PST_OK && (status = record_walker_next(walker, &record)) == PST_OK) {
        if (raft_log_is_voters_record(&record))
            status = keep_stored_voters(arg, batch, record.value);
    }
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status stored_voter_directory(const struct raft_batch_place *place, int32_t node_id,
                                       struct uuid *ret)
{
    struct stored_voters stored = {.place = place};
    enum pst_status status =
        place->path[0] == '\0' ? PST_OK : raft_log_read_batch(place, find_voters_in_batch, &stored);

    for (int32_t i = 0; status == PST_OK && i < stored.record.voters_count; i++) {
        if (stored.record.voters[i].voter_id == node_id)
            *ret = stored.record.voters[i].voter_directory_id;
    }
    arena_free(stored.arena);
    return status;
}

/* ---- comparing ---- */

/* An empty `host` stands for this machine's name, and matches any. */
static bool voter_has_address(const struct voters_record_voter *voter, const char *host, uint16_t port)
{
    for (int32_t i = 0; i < voter->endpoints_count; i++) {
        if (voter->endpoints[i].port == port &&
            (host[0] == '\0' || str_equal_text(voter->endpoints[i].host, host)))
            return true;
    }
    return false;
}

static bool has_own_voter_moved(const struct voters_record *record, int32_t node_id,
                                const struct listener_address *advertised)
{
    for (int32_t i = 0; i < record->voters_count; i++) {
        if (record->voters[i].voter_id == node_id)
            return !voter_has_address(&record->voters[i], advertised->host, advertised->port);
    }
    return false;
}

/* Returns the voter's entry in the list, by id or else by address, or NULL. */
static const struct controller_address *find_listed_voter(const struct controller_addresses *listed,
                                                          const struct voters_record_voter *voter)
{
    for (const struct controller_address *one = listed->at; one < listed->at + listed->count; one++) {
        if (one->id >= 0 ? one->id == voter->voter_id : voter_has_address(voter, one->host, one->port))
            return one;
    }
    return NULL;
}

/* Returns whether the voter was changed. It then points into `listed` and `listener`. */
static bool move_stored_voter(struct voters_record_voter *voter, const struct controller_addresses *listed,
                              const char *listener)
{
    const struct controller_address *address = find_listed_voter(listed, voter);
    struct controller_address old;
    struct node_state ignored;

    if (voter->endpoints_count == 0 ||
        (address != NULL && voter_has_address(voter, address->host, address->port)))
        return false;
    old.port = voter->endpoints[0].port;
    snprintf(old.host, sizeof old.host, "%.*s", STR_FORMAT(voter->endpoints[0].host));
    if (query_node(&old, QUERY_TIMEOUT_MS, &ignored) == QUERY_CONTROLLER) /* a rolling restart */
        return false;
    if (address == NULL) {
        LOG_WARN(
            "controller.addresses",
            "node=%" PRId32 " stored=%s:%u reason=\"the metadata log has this address for a voter, and "
            "nothing responds there\" help=\"if it has moved too, list the controllers as ID@HOST:PORT in "
            "controller.quorum.voters\"",
            voter->voter_id, old.host, old.port);
        return false;
    }
    LOG_INFO("controller.addresses", "node=%" PRId32 " stored=%s:%u now=%s:%u", voter->voter_id, old.host,
             old.port, address->host, address->port);
    voter->endpoints[0] = (struct voters_record_endpoint){
        .name = str_of(listener), .host = str_of(address->host), .port = address->port};
    voter->endpoints_count = 1;
    return true;
}

/* ---- rewriting ---- */

/* Appends the batch with the same records and offsets, but with these voters. */
static enum pst_status rebuild_voters_batch(const struct stored_voters *stored, const char *batch,
                                            struct str voters, struct buf *out)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct record_walker *walker = NULL;
    struct record record;
    struct str rebuilt;
    enum pst_status status;

    if (builder == NULL)
        return PST_NOMEM;
    record_batch_builder_reset(builder,
                               &(struct record_batch_settings){.codec = COMPRESS_NONE,
                                                               .attributes = RECORD_BATCH_CONTROL,
                                                               .base_offset = stored->info.base_offset,
                                                               .leader_epoch = stored->info.leader_epoch,
                                                               .producer_id = NO_PRODUCER_ID,
                                                               .producer_epoch = -1,
                                                               .base_sequence = NO_SEQUENCE,
                                                               .size_max = VOTERS_BYTES_MAX});
    status = record_walker_open(batch, stored->info.size_bytes, VOTERS_BYTES_MAX, &walker);
    while (status == PST_OK && (status = record_walker_next(walker, &record)) == PST_OK)
        status =
            record_batch_builder_add_at(builder, record.offset, record.timestamp_ms, record.key,
                                        raft_log_is_voters_record(&record) ? voters : record.value, NULL, 0);
    if (status == PST_EOF)
        status = record_batch_builder_finish(builder, &rebuilt);
    if (status == PST_OK)
        buf_append_str(out, rebuilt);
    if (walker != NULL)
        record_walker_close(walker);
    record_batch_builder_free(builder);
    return status;
}

/* Kafka rebuilds a segment's indexes at every start, so the later batches may move. */
static enum pst_status rewrite_stored_voters(const struct file_ops *files, const struct stored_voters *stored)
{
    size_t before = (size_t)stored->place->position;
    size_t after = before + stored->info.size_bytes;
    struct buf voters, content;
    char *old = NULL;
    size_t length;
    enum pst_status status = file_read_all(stored->place->path, INT32_MAX, &old, &length);

    buf_init(&voters, VOTERS_BYTES_MAX);
    buf_init(&content, INT32_MAX);
    if (status == PST_OK)
        status = length < after ? PST_IO : message_encode(&voters_record_schema, 0, &stored->record, &voters);
    if (status == PST_OK) {
        buf_append(&content, old, before);
        status = rebuild_voters_batch(stored, old + before, buf_view(&voters), &content);
        buf_append(&content, old + after, length - after);
    }
    if (status == PST_OK)
        status = content.status;
    if (status == PST_OK)
        status = file_replace(files, stored->place->path, buf_view(&content));
    buf_free(&content);
    buf_free(&voters);
    free(old);
    return status;
}

/* This node's own entry stays, so that its controller reports the new address to the quorum. */
static bool move_other_voters(struct voters_record *record, int32_t node_id,
                              const struct controller_addresses *listed, const char *listener)
{
    bool has_moved = false;

    for (int32_t i = 0; i < record->voters_count; i++) {
        if (record->voters[i].voter_id != node_id && move_stored_voter(&record->voters[i], listed, listener))
            has_moved = true;
    }
    return has_moved;
}

enum pst_status voter_addresses_update(const struct controller_storage *storage,
                                       const struct broker_options *options)
{
    struct stored_voters stored = {.place = &storage->voters};
    struct controller_addresses listed;
    struct controller_listeners listeners;
    struct buf ignored;
    enum pst_status status;

    buf_init(&ignored, 0); /* options_check has reported any error */
    status = options_controllers(options, &listed, &ignored);
    if (status == PST_OK)
        status = options_controller_listeners(options, &listeners, &ignored);
    if (status == PST_OK && stored.place->path[0] != '\0')
        status = raft_log_read_batch(stored.place, find_voters_in_batch, &stored);
    if (status == PST_OK &&
        has_own_voter_moved(&stored.record, storage->meta.node_id, &listeners.advertised.at[0]) &&
        move_other_voters(&stored.record, storage->meta.node_id, &listed, listeners.advertised.at[0].name))
        status = rewrite_stored_voters(storage->files, &stored);
    arena_free(stored.arena);
    buf_free(&ignored);
    return status;
}
