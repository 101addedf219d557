#include "broker/core/log/remote_checkpoint.h"

#include "broker/core/log/files/text_line.h"
#include "common/crc32c.h"

#include <inttypes.h>

void remote_checkpoint_encode(int64_t start_offset, int64_t local_start, const struct epoch_cache *epochs,
                              struct buf *to)
{
    struct buf body;

    buf_init(&body, REMOTE_CHECKPOINT_BYTES_MAX);
    buf_printf(&body, "0\n%" PRId64 "\n", start_offset);
    epoch_cache_append_below(epochs, local_start, &body);
    buf_init(to, REMOTE_CHECKPOINT_BYTES_MAX);
    to->status = body.status;
    buf_printf(to, "%" PRIu32 "\n", crc32c(0, buf_view(&body).at, body.length));
    buf_append_str(to, buf_view(&body));
    buf_free(&body);
}

enum pst_status remote_checkpoint_parse(struct str text, int64_t *ret_start, struct epoch_cache *epochs)
{
    int64_t crc, version;

    if (!text_line_number(&text, 0, UINT32_MAX, &crc) || crc != crc32c(0, text.at, text.length) ||
        !text_line_number(&text, 0, 0, &version) || !text_line_number(&text, 0, INT64_MAX - 1, ret_start))
        return PST_CORRUPT;
    return epoch_cache_parse(epochs, text, NULL);
}
