/* What a redrive reads from other users. Accepted progress must survive being written and read again.
 *
 * Input: the metadata of a commit of offset 5, which is also read as the value of each header of a dead
 * letter. */
#include "common/bug.h"
#include "protocol/ops/redrive/dead_letter.h"
#include "protocol/ops/redrive/progress.h"
#include "tests/fuzz/fuzz.h"

static void read_as_headers(struct str value)
{
    static const char *const names[] = {DEAD_LETTER_TOPIC, DEAD_LETTER_TOPIC_ID, DEAD_LETTER_PARTITION,
                                        DEAD_LETTER_OFFSET, DEAD_LETTER_COUNT};
    struct dead_letter found;
    struct buf headers;

    buf_init(&headers, 1 << 20);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        buf_put_varint(&headers, (int64_t)strlen(names[i]));
        buf_append_text(&headers, names[i]);
        buf_put_varint(&headers, (int64_t)value.length);
        buf_append_str(&headers, value);
    }
    if (headers.status == PST_OK &&
        dead_letter_read(&(struct record){.raw_headers = buf_view(&headers)}, &found))
        BUG_ON(found.partition < 0 || found.offset != found.partition);
    buf_free(&headers);
}

static void write_and_read_again(struct redrive_progress *progress)
{
    char first[PROGRESS_TEXT_BYTES], second[PROGRESS_TEXT_BYTES];
    struct redrive_progress again;
    struct str text;

    progress_advance(progress, progress->pending.group, progress->pending.end);
    BUG_ON(progress_position(progress, progress->pending.group) < progress->pending.end);
    text = progress_format(progress, first);
    BUG_ON(str_is_null(text) || !progress_parse(progress->offset, text, &again));
    BUG_ON(!str_equal(text, progress_format(&again, second)) || again.run_bits != progress->run_bits);
    progress_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct redrive_progress progress;

    read_as_headers(str_of_bytes(data, size));
    if (progress_parse(5, str_of_bytes(data, size), &progress) &&
        progress_has_room(&progress, progress.pending.group) && size <= 4096)
        write_and_read_again(&progress);
    progress_free(&progress);
    return 0;
}
