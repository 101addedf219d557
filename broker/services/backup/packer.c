#include "broker/services/backup/packer.h"

#include "common/crc32c.h"
#include "common/hashmap.h"
#include "common/os/file_ops.h"

#define PACK_BYTES      (32 << 20)       /* a pack is built in memory */
#define LONE_PART_BYTES (PACK_BYTES / 2) /* a larger part is a pack of its own, and is sent from its file */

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
    for (size_t i = 0; i < copy->part_count; i++) {
        const struct copy_part *part = &copy->parts[i];

        if (!set_number_of_pack(used, part->pack, number_of_pack(used, part->pack) + part->object.size_bytes))
            return false;
    }
    return true;
}

bool packer_plan(struct packer *packer, const struct bucket_manifest *last, const struct bucket_manifest *next, const struct run_ids *lost)
{
    struct hashmap *used = hashmap_new();
    bool fits;

    buf_init(&packer->content, PACK_BYTES);
    packer->sizes = hashmap_new();
    packer->abandoned = hashmap_new();
    fits = used != NULL && packer->sizes != NULL && packer->abandoned != NULL;
    for (size_t i = 0; i < lost->count && fits; i++)
        fits = set_number_of_pack(packer->abandoned, lost->at[i], 1);
    for (size_t i = 0; i < last->log_count && fits; i++)
        fits = count_used_bytes(used, &last->logs[i].copy);
    for (size_t i = 0; i < last->log_count && fits; i++) {
        const struct copy_list *copy = &last->logs[i].copy;
        bool is_deleted = !bucket_manifest_has_topic(next, &last->logs[i].topic_id);

        for (size_t k = 0; k < copy->part_count && fits; k++)
            if (is_deleted || 2 * number_of_pack(used, copy->parts[k].pack) < copy->parts[k].pack_bytes)
                fits = set_number_of_pack(packer->abandoned, copy->parts[k].pack, 1);
    }
    hashmap_free(used);
    return fits;
}

bool packer_may_reuse(const struct packer *packer, const struct copy_part *part)
{
    return part->pack_bytes > 0 && number_of_pack(packer->abandoned, part->pack) == 0;
}

static enum pst_status upload_pack(struct packer *packer, struct run_id pack, const struct store_body *body)
{
    const struct manifest_index *index = &packer->publisher->index;
    enum pst_status status = store_put(index->store, bucket_pack_key(index->cluster_id, pack).text, body, packer->error);

    if (status == PST_OK && !set_number_of_pack(packer->sizes, pack, body->file_bytes + (int64_t)body->tail.length))
        status = manifests_lack_memory(packer->error);
    if (status != PST_CORRUPT || body->file_bytes == 0)
        packer->status = status;
    return status;
}

static void upload_gathered_parts(struct packer *packer)
{
    if (packer->status == PST_OK && packer->content.length > 0)
        (void)upload_pack(packer, packer->pack, &(struct store_body){.fd = -1, .tail = buf_view(&packer->content)});
    buf_reset(&packer->content);
}

enum pst_status packer_add(struct packer *packer, struct copy_part *part, int fd)
{
    const struct backup_object *bytes = &part->object;
    size_t size = (size_t)bytes->size_bytes;
    enum pst_status status;
    uint8_t *to;

    part->pack = (struct run_id){0};
    part->pack_bytes = part->pack_position = 0;
    if (size <= LONE_PART_BYTES && packer->content.length + size > PACK_BYTES)
        upload_gathered_parts(packer);
    if (packer->status != PST_OK)
        return packer->status;
    if (size > LONE_PART_BYTES) {
        part->pack = publisher_next_id(packer->publisher);
        return upload_pack(packer, part->pack, &(struct store_body){.fd = fd, .position = bytes->position, .file_bytes = bytes->size_bytes, .has_crc = true, .crc = bytes->crc});
    }
    to = buf_reserve(&packer->content, size);
    status = to == NULL ? PST_NOMEM : file_read_exactly(fd, to, size, bytes->position);
    if (status != PST_OK || crc32c(0, to, size) != bytes->crc)
        return status != PST_OK ? status : PST_CORRUPT;
    if (packer->content.length == 0)
        packer->pack = publisher_next_id(packer->publisher);
    part->pack = packer->pack;
    part->pack_position = (int64_t)packer->content.length;
    packer->content.length += size;
    return PST_OK;
}

enum pst_status packer_finish(struct packer *packer, struct bucket_manifest *manifest)
{
    upload_gathered_parts(packer);
    buf_free(&packer->content);
    for (size_t i = 0; i < manifest->log_count; i++) {
        struct copy_list *copy = &manifest->logs[i].copy;

        for (size_t k = 0; k < copy->part_count; k++)
            if (copy->parts[k].pack_bytes == 0)
                copy->parts[k].pack_bytes = number_of_pack(packer->sizes, copy->parts[k].pack);
    }
    return packer->status;
}

void packer_free(struct packer *packer)
{
    buf_free(&packer->content);
    hashmap_free(packer->sizes);
    hashmap_free(packer->abandoned);
    *packer = (struct packer){.publisher = packer->publisher, .error = packer->error};
}
