#include "broker/core/log/files/cleaned_offset.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "common/crc32c.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CLEANED_OFFSET_BYTES_MAX 32

static struct str format_cleaned_offset(int64_t offset, char text[CLEANED_OFFSET_BYTES_MAX])
{
    size_t length = (size_t)snprintf(text, CLEANED_OFFSET_BYTES_MAX, "%" PRId64 "\n", offset);

    snprintf(text + length, CLEANED_OFFSET_BYTES_MAX - length, "%08" PRIx32 "\n", crc32c(0, text, length));
    return str_of(text);
}

enum pst_status cleaned_offset_save(const struct file_ops *files, const char *dir_path, int64_t offset)
{
    char text[CLEANED_OFFSET_BYTES_MAX];

    return text_file_force(files, dir_path, CLEANED_OFFSET_FILE, format_cleaned_offset(offset, text));
}

int64_t cleaned_offset_load(const char *dir_path)
{
    int64_t offset;
    size_t length;
    char *text;
    bool is_read = text_file_load(dir_path, CLEANED_OFFSET_FILE, CLEANED_OFFSET_BYTES_MAX, &text, &length,
                                  NULL) == PST_OK;

    if (is_read) {
        struct str rest = str_of_bytes(text, length);
        char expected[CLEANED_OFFSET_BYTES_MAX];

        is_read = text_line_number(&rest, 0, INT64_MAX, &offset) &&
                  str_equal(str_of_bytes(text, length), format_cleaned_offset(offset, expected));
        free(text);
    }
    if (is_read)
        return offset;
    LOG_WARN("log.cleaned_offset.corrupt", "path=%s", dir_path);
    return INT64_MAX;
}
