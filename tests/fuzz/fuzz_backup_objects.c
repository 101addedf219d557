/* The input is the key or name of a backup's object, and also the content of one without its CRC. A list
 * that decodes is encoded to the same bytes again. Only earlier releases wrote reports and snapshots, so
 * their decoded form is checked against the size of the input. */
#include "broker/services/backup/backup_format.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

#include <inttypes.h>
#include <stdlib.h>

#define FRAME_BYTES         6  /* the format, the kind and the CRC */
#define REPORT_ENTRY_BYTES  37 /* a topic id, a partition, two numbers and a flag */
#define SNAPSHOT_HEAD_BYTES 5  /* a flag and a length */

static void check_list(struct str bytes)
{
    struct copy_list list;
    struct buf again;

    if (copy_list_decode(bytes, &list) == PST_OK) {
        copy_list_encode(&list, &again);
        BUG_ON(!str_equal(bytes, buf_view(&again)) || copy_list_bytes(&list) < (int64_t)list.part_count);
        buf_free(&again);
    }
    copy_list_free(&list);
}

static void check_report(struct str bytes)
{
    struct backup_report report;

    if (backup_report_decode(bytes, &report) == PST_OK)
        BUG_ON(FRAME_BYTES + report.count * REPORT_ENTRY_BYTES != bytes.length);
    free(report.entries);
}

static void check_snapshot(struct str bytes)
{
    struct backup_snapshot snapshot;

    if (backup_snapshot_decode(bytes, &snapshot) == PST_OK)
        BUG_ON(FRAME_BYTES + SNAPSHOT_HEAD_BYTES + snapshot.content.length != bytes.length);
}

/* A restore downloads an object under the key that it formats from the parts. */
static void check_key(struct str key)
{
    struct partition_key parts;
    struct tier_key prefix;
    struct str cluster_id;

    if (!backup_split_key(key, &parts) || parts.topic.length > TIER_KEY_BYTES / 2 ||
        memchr(key.at, 0, key.length) != NULL)
        return;
    prefix = (parts.is_of_copy ? backup_copy_prefix : tier_partition_prefix)("", parts.topic, &parts.id,
                                                                             (int32_t)parts.index);
    BUG_ON(parts.index < 0 || !str_next_part(&key, '/', &cluster_id));
    BUG_ON(!str_take_prefix(&key, prefix.text + 1) || !str_equal(key, parts.name));
}

static void check_restore_name(struct str name)
{
    struct past_restore restore;
    struct tier_key key;

    if (!backup_restore_parse(name, &restore))
        return;
    key = tier_key_of("%010" PRId64 "-%010" PRId64, restore.generation, restore.first_epoch);
    BUG_ON(!str_equal_text(name, key.text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct backup_object object;
    struct buf content;

    if (backup_object_parse(str_of_bytes(data, size), &object))
        BUG_ON(backup_version_compare(&object.version, &(struct backup_version){0}) < 0 ||
               object.position < 0);
    check_key(str_of_bytes(data, size));
    check_restore_name(str_of_bytes(data, size));
    check_list(str_of_bytes(data, size));
    buf_init(&content, BACKUP_OBJECT_BYTES_MAX);
    buf_append(&content, data, size);
    buf_put_be32(&content, crc32c(0, data, size));
    check_list(buf_view(&content));
    check_report(buf_view(&content));
    check_snapshot(buf_view(&content));
    buf_free(&content);
    return 0;
}
