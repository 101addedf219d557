#include "broker/core/log/files/cleaned_offset.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CLEANED_OFFSET_BYTES_MAX 32

enum pst_status cleaned_offset_save(const struct file_ops *files, const char *dir_path, int64_t offset)
{
    char text[CLEANED_OFFSET_BYTES_MAX];

    snprintf(text, sizeof text, "%" PRId64 "\n", offset);
    return text_file_force(files, dir_path, CLEANED_OFFSET_FILE, str_of(text));
}

int64_t cleaned_offset_load(const char *dir_path)
{
    struct str rest;
    int64_t offset;
    size_t length;
    char *text;

    if (text_file_load(dir_path, CLEANED_OFFSET_FILE, CLEANED_OFFSET_BYTES_MAX, &text, &length, NULL) !=
        PST_OK)
        return INT64_MAX;
    rest = str_of_bytes(text, length);
    if (!text_line_number(&rest, 0, INT64_MAX, &offset))
        offset = INT64_MAX;
    free(text);
    return offset;
}
