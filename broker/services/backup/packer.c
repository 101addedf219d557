#include "broker/services/backup/packer.h"

#include "broker/services/tier/tier.h"
#include "common/crc32c.h"
#include "common/hashmap.h"
#include "common/os/completion.h"
#include "common/os/file_ops.h"
#include "common/os/mapped_copy.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define PACK_BYTES         (16 << 20)       /* a pack is built in memory */
#define LONE_PART_BYTES    (PACK_BYTES / 2) /* a larger part is a pack of its own, and is sent from its file */
#define LONE_MOVED_BYTES   (1 << 20) /* likewise for a part that moves, so that no neighbor moves it again */
#define BUFFERED_BYTES_MAX (3 * PACK_BYTES)
#define POPULATED_BYTES    (64u << 10) /* a multiple of the page size */

struct pack_upload {
    struct worker_job job;
    struct completion ended;
    struct store *store;
    struct run_id pack;
    struct tier_key key;
    struct store_body body; /* it owns the descriptor and the bytes */
    enum pst_status status;
    struct store_error error;
};

static int64_t number_of_pack(const struct hashmap *map, struct run_id pack)
{
    return (int64_t)(uintptr_t)hashmap_get(map, str_of_bytes(&pack, sizeof pack));
}

/* The number is above 0. */
static bool set_number_of_pack(struct hashmap *map, struct run_id pack, int64_t number)
{
    return hashmap_put(map, str_of_bytes(&pack, sizeof pack), (void *)(uintptr_t)number) == PST_OK;
}

static bool count_used_bytes(struct hashmap *used, const struct copy_list *copy)
{
    for (size_t i = 0; copy != NULL && i < copy->part_count; i++) {
        const struct copy_part *part = &copy->parts[i];

        if (!set_number_of_pack(used, part->pack, number_of_pack(used, part->pack) + part->object.size_bytes))
            return false;
    }
    return true;
}

static bool begins_share_of_period(const struct bucket_manifest *last, const struct bucket_manifest *next)
{
    int64_t share_ms = next->header.period_ms / SERIES_PER_PERIOD + 1;

    return last->name.time_ms / share_ms != next->name.time_ms / share_ms;
}

bool packer_plan(struct packer *packer, const struct bucket_manifest *last,
                 const struct bucket_manifest *next, const struct run_ids *lost)
{
    struct hashmap *used = hashmap_new();
    bool fits;

    packer->drops_unused_bytes = begins_share_of_period(last, next);
    packer->sizes = hashmap_new();
    packer->abandoned = hashmap_new();
    fits = used != NULL && packer->sizes != NULL && packer->abandoned != NULL;
    for (size_t i = 0; i < lost->count && fits; i++)
        fits = set_number_of_pack(packer->abandoned, lost->at[i], 1);
    for (size_t i = 0; i < last->log_count && fits; i++)
        fits = count_used_bytes(used, manifest_log_latest_parts(&last->logs[i]));
    for (size_t i = 0; i < last->log_count && fits; i++) {
        const struct manifest_log *log = &last->logs[i];
        bool is_deleted = !bucket_manifest_has_topic(next, &log->topic_id);

        for (size_t k = 0; k < manifest_log_part_count(log) && fits; k++) {
            const struct copy_part *part = manifest_log_part(log, k);
            int64_t used_bytes = number_of_pack(used, part->pack);

            if (is_deleted || part->pack_bytes - used_bytes > (packer->drops_unused_bytes ? 0 : used_bytes))
                fits = set_number_of_pack(packer->abandoned, part->pack, 1);
        }
    }
    hashmap_free(used);
    return fits;
}

bool packer_may_reuse(const struct packer *packer, const struct copy_part *part)
{
    return part->pack_bytes > 0 && number_of_pack(packer->abandoned, part->pack) == 0;
}

/* Rounds run on changing threads, and malloc would keep the memory of a freed pack in each thread's arena.
 * So a pack has a mapping of its own, in which only the written pages take memory. */
static uint8_t *map_pack(void)
{
    void *bytes = mmap(NULL, PACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return bytes == MAP_FAILED ? NULL : bytes;
}

/* One call for the pages of a large part costs less than a fault for each. Older kernels refuse it. */
static void populate_pack(const struct open_pack *pack, size_t part_bytes)
{
    size_t from = pack->length - pack->length % POPULATED_BYTES;

    if (part_bytes >= POPULATED_BYTES)
        (void)madvise(pack->bytes + from, pack->length + part_bytes - from, MADV_POPULATE_WRITE);
}

static void unmap_pack(const void *bytes)
{
    if (bytes != NULL)
        munmap((void *)bytes, PACK_BYTES);
}

static void free_pack_body(const struct store_body *body)
{
    if (body->fd >= 0)
        close(body->fd);
    unmap_pack(body->tail.at);
}

static void send_pack(struct pack_upload *upload)
{
    upload->status = store_put(upload->store, upload->key.text, &upload->body, &upload->error);
    free_pack_body(&upload->body);
    completion_signal(&upload->ended);
}

static void run_pack_upload(struct worker_job *job)
{
    tier_lower_priority();
    send_pack(CONTAINER_OF(job, struct pack_upload, job));
}

static void await_oldest_pack(struct packer *packer)
{
    struct pack_upload *upload = packer->uploads[0];
    size_t buffered_bytes = upload->body.tail.length;

    completion_wait(&upload->ended);
    if (upload->status == PST_OK &&
        !set_number_of_pack(packer->sizes, upload->pack, upload->body.file_bytes + (int64_t)buffered_bytes))
        upload->status = manifests_lack_memory(&upload->error);
    if (upload->status != PST_OK && packer->status == PST_OK) {
        packer->status = upload->status;
        *packer->error = upload->error;
    }
    packer->buffered_bytes -= buffered_bytes;
    packer->upload_count--;
    for (size_t i = 0; i < packer->upload_count; i++)
        packer->uploads[i] = packer->uploads[i + 1];
    free(upload);
}

/* Takes the body's descriptor and bytes. */
static void upload_pack(struct packer *packer, struct run_id pack, struct store_body body)
{
    const struct manifest_index *index = &packer->publisher->index;
    struct pack_upload *upload;

    while (packer->upload_count == PACK_UPLOADS_MAX ||
           packer->buffered_bytes + body.tail.length > BUFFERED_BYTES_MAX)
        await_oldest_pack(packer);
    upload = packer->status == PST_OK ? malloc(sizeof *upload) : NULL;
    if (upload == NULL) {
        free_pack_body(&body);
        if (packer->status == PST_OK)
            packer->status = manifests_lack_memory(packer->error);
        return;
    }
    *upload = (struct pack_upload){.job.run = run_pack_upload,
                                   .store = index->store,
                                   .pack = pack,
                                   .key = bucket_pack_key(index->cluster_id, pack),
                                   .body = body};
    completion_init(&upload->ended);
    packer->uploads[packer->upload_count++] = upload;
    packer->buffered_bytes += body.tail.length;
    if (packer->uploaders != NULL)
        workers_submit(packer->uploaders, &upload->job);
    else
        send_pack(upload);
}

static void upload_gathered_parts(struct packer *packer, struct open_pack *pack)
{
    if (pack->length == 0)
        return;
    upload_pack(
        packer, pack->id,
        (struct store_body){
            .fd = -1, .tail = str_of_bytes(pack->bytes, pack->length), .has_crc = true, .crc = pack->crc});
    *pack = (struct open_pack){0};
}

static enum pst_status upload_lone_part(struct packer *packer, struct copy_part *part, int fd)
{
    const struct store_body body = {.fd = fcntl(fd, F_DUPFD_CLOEXEC, 0),
                                    .position = part->object.position,
                                    .file_bytes = part->object.size_bytes,
                                    .has_crc = true,
                                    .crc = part->object.crc};

    if (body.fd < 0)
        return PST_NOMEM;
    part->pack = publisher_next_id(packer->publisher);
    upload_pack(packer, part->pack, body);
    return packer->status;
}

enum pst_status packer_add(struct packer *packer, struct copy_part *part, int fd)
{
    /* Most new parts are soon merged into larger ones. A quiet log's part beside them would move
     * every time. */
    struct open_pack *pack =
        packer->drops_unused_bytes && part->pack_bytes > 0 ? &packer->moved : &packer->fresh;
    const struct backup_object *bytes = &part->object;
    size_t size = (size_t)bytes->size_bytes;
    bool is_lone = size > (pack == &packer->moved ? LONE_MOVED_BYTES : LONE_PART_BYTES);
    enum pst_status status;
    uint8_t *to;

    part->pack = (struct run_id){0};
    part->pack_bytes = part->pack_position = 0;
    if (!is_lone && pack->length + size > PACK_BYTES)
        upload_gathered_parts(packer, pack);
    if (packer->status != PST_OK)
        return packer->status;
    if (is_lone)
        return upload_lone_part(packer, part, fd);
    if (pack->bytes == NULL && (pack->bytes = map_pack()) == NULL)
        return PST_NOMEM;
    populate_pack(pack, size);
    to = pack->bytes + pack->length;
    status = file_read_exactly(fd, to, size, bytes->position);
    if (status != PST_OK || crc32c(0, to, size) != bytes->crc)
        return status != PST_OK ? status : PST_CORRUPT;
    if (pack->length == 0)
        pack->id = publisher_next_id(packer->publisher);
    part->pack = pack->id;
    part->pack_position = (int64_t)pack->length;
    pack->length += size;
    pack->crc = crc32c_combine(pack->crc, bytes->crc, size);
    return PST_OK;
}

enum pst_status packer_finish(struct packer *packer, struct bucket_manifest *manifest)
{
    upload_gathered_parts(packer, &packer->fresh);
    upload_gathered_parts(packer, &packer->moved);
    while (packer->upload_count > 0)
        await_oldest_pack(packer);
    for (size_t i = 0; i < manifest->log_count; i++) {
        for (size_t k = 0; k < manifest_log_part_count(&manifest->logs[i]); k++) {
            struct copy_part *part = manifest_log_part(&manifest->logs[i], k);

            if (part->pack_bytes == 0)
                part->pack_bytes = number_of_pack(packer->sizes, part->pack);
        }
    }
    return packer->status;
}

void packer_free(struct packer *packer)
{
    unmap_pack(packer->fresh.bytes);
    unmap_pack(packer->moved.bytes);
    hashmap_free(packer->sizes);
    hashmap_free(packer->abandoned);
    *packer = (struct packer){
        .publisher = packer->publisher, .error = packer->error, .uploaders = packer->uploaders};
}
