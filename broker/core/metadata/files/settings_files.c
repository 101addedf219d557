#include "broker/core/metadata/files/settings_files.h"

#include "broker/core/log/files/text_file.h"

#include <stdlib.h>

#define SETTINGS_FILES_NAME      "settings-files"
#define SETTINGS_FILES_BYTES_MAX 65536u

char *settings_files_load(const char *dir)
{
    char *paths;
    size_t length;

    return text_file_load(dir, SETTINGS_FILES_NAME, SETTINGS_FILES_BYTES_MAX, &paths, &length, NULL) == PST_OK
               ? paths
               : NULL;
}

void settings_files_save(const char *dir, const struct buf *paths)
{
    char *old = settings_files_load(dir);
    bool is_current = old == NULL ? paths->length == 0 : str_equal_text(buf_view(paths), old);
    struct buf text;

    free(old);
    if (is_current)
        return;
    if (paths->length > 0 && paths->status == PST_OK) {
        buf_init(&text, SETTINGS_FILES_BYTES_MAX);
        buf_append_str(&text, buf_view(paths));
        if (text_file_save_at_start(&posix_files, dir, SETTINGS_FILES_NAME, &text) == PST_OK)
            return;
    }
    (void)!text_file_remove(&posix_files, dir, SETTINGS_FILES_NAME);
}
