/* The input is a manifest's name, its content, and its stored form without the CRC. What decodes survives
 * encoding and compression, and can be ranked and counted for a sweep. */
#include "broker/services/backup/bucket_needs.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

#include <zstd.h>

#define EXPANDED_BYTES_MAX (1 << 20) /* a frame may announce a gigabyte, which exceeds the fuzzer's limit */

static void check_logs(const struct bucket_manifest *manifest)
{
    struct bucket_needs needs;

    BUG_ON(!bucket_needs_init(&needs) || !bucket_needs_add(&needs, manifest, manifest));
    for (size_t i = 0; i < manifest->log_count; i++) {
        const struct manifest_log *log = &manifest->logs[i];

        BUG_ON(bucket_manifest_find(manifest, &log->topic_id, log->partition) == NULL);
        BUG_ON(manifest_log_outranks(log, manifest->logs) && manifest_log_outranks(manifest->logs, log));
        for (size_t k = 0; k < manifest_log_part_count(log); k++) {
            const struct copy_part *part = manifest_log_part(log, k);

            BUG_ON(!bucket_needs_pack(&needs, part->pack) ||
                   part->pack_position + part->object.size_bytes > part->pack_bytes);
        }
    }
    bucket_needs_free(&needs);
}

static void check_content(struct str content)
{
    struct buf encoded = {0}, stored = {0}, expanded = {0};
    struct bucket_manifest manifest, again = {0};

    if (bucket_manifest_decode(content, &manifest) == PST_OK) {
        check_logs(&manifest);
        BUG_ON(bucket_manifest_encode(&manifest, &encoded) != PST_OK || encoded.length != content.length);
        BUG_ON(bucket_manifest_compress(buf_view(&encoded), content, &stored) != PST_OK);
        BUG_ON(bucket_manifest_expand(buf_view(&stored), content, &expanded) != PST_OK);
        BUG_ON(!str_equal(buf_view(&encoded), buf_view(&expanded)));
        BUG_ON(bucket_manifest_decode(buf_view(&expanded), &again) != PST_OK);
    }
    bucket_manifest_free(&manifest);
    bucket_manifest_free(&again);
    buf_free(&encoded);
    buf_free(&stored);
    buf_free(&expanded);
}

static void check_stored(const uint8_t *data, size_t size)
{
    unsigned long long announced = size == 0 ? 0 : ZSTD_getFrameContentSize(data + 1, size - 1);
    struct buf stored, content;

    if (announced > EXPANDED_BYTES_MAX && announced <= BACKUP_OBJECT_BYTES_MAX)
        return;
    buf_init(&stored, BACKUP_OBJECT_BYTES_MAX);
    buf_append(&stored, data, size);
    buf_put_be32(&stored, crc32c(0, data, size));
    if (bucket_manifest_expand(buf_view(&stored), STR_LITERAL(""), &content) == PST_OK)
        check_content(buf_view(&content));
    buf_free(&content);
    buf_free(&stored);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(data, size);
    struct manifest_name name;

    if (manifest_name_parse(input, &name))
        BUG_ON(name.id.run == 0 || name.time_ms < 0 ||
               !run_id_parse(str_of(run_id_text(name.id).text), &name.id));
    check_content(input);
    check_stored(data, size);
    return 0;
}
