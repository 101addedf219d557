/* The input is the name of a backup's object, and also the content of one without its CRC. What decodes is
 * encoded to as many bytes again, and a list to the same bytes. */
#include "broker/tier/backup/backup_format.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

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
    struct buf again;

    if (backup_report_decode(bytes, &report) == PST_OK) {
        backup_report_encode(&report, &again);
        BUG_ON(again.length != bytes.length);
        buf_free(&again);
    }
    free(report.entries);
}

static void check_snapshot(struct str bytes)
{
    struct backup_snapshot snapshot;
    struct buf again;

    if (backup_snapshot_decode(bytes, &snapshot) != PST_OK)
        return;
    backup_snapshot_encode(&snapshot, &again);
    BUG_ON(again.length != bytes.length);
    buf_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct backup_object object;
    struct buf content;

    if (backup_object_parse(str_of_bytes(data, size), &object))
        BUG_ON(backup_version_compare(&object.version, &(struct backup_version){0}) < 0 ||
               object.position < 0);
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
