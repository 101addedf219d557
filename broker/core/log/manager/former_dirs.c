#include "broker/core/log/manager/former_dirs.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager_internal.h"

#include <stdio.h>
#include <stdlib.h>

#define FORMER_DIRS_FILE      ".log-dirs"
#define FORMER_DIRS_BYTES_MAX (1u << 20)

/* Initializes `to`. */
static void load_former_dirs(const struct log_dir *dir, struct buf *to)
{
    size_t length;
    char *text;

    buf_init(to, FORMER_DIRS_BYTES_MAX);
    if (log_dir_is_offline(dir) || text_file_load(log_dir_path(dir), FORMER_DIRS_FILE, FORMER_DIRS_BYTES_MAX,
                                                  &text, &length, NULL) != PST_OK)
        return;
    buf_append(to, text, length);
    free(text);
}

static bool lists_former_dir(struct str text, const char *path)
{
    struct str line;

    while (text.length > 0 && str_next_part(&text, '\n', &line))
        if (str_equal_text(line, path))
            return true;
    return false;
}

void former_dirs_save(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count && manager->dir_count > 1; i++) {
        struct log_dir *dir = manager->dirs[i].dir;
        struct buf text;
        size_t old_length;

        load_former_dirs(dir, &text);
        old_length = text.length;
        for (unsigned k = 0; k < manager->dir_count; k++) {
            const char *path = log_dir_path(manager->dirs[k].dir);

            if (!lists_former_dir(buf_view(&text), path))
                buf_printf(&text, "%s\n", path);
        }
        if (text.length == old_length || log_dir_is_offline(dir))
            buf_free(&text);
        else if (text_file_save_at_start(manager->env.files, log_dir_path(dir), FORMER_DIRS_FILE, &text) ==
                 PST_IO)
            log_dir_fail(dir, FORMER_DIRS_FILE " cannot be written");
    }
}

bool former_dirs_find(const struct log_manager *manager, const struct uuid *id, char ret_path[PATH_MAX])
{
    bool is_found = false;

    for (unsigned i = 0; i < manager->dir_count && !is_found; i++) {
        struct str rest, line;
        struct buf text;

        load_former_dirs(manager->dirs[i].dir, &text);
        rest = buf_view(&text);
        while (!is_found && rest.length > 0 && str_next_part(&rest, '\n', &line)) {
            struct meta_properties meta;
            const char *reason;

            snprintf(ret_path, PATH_MAX, "%.*s", STR_FORMAT(line));
            is_found = meta_properties_load(ret_path, &meta, &reason) == PST_OK &&
                       uuid_equal(&meta.directory_id, id);
        }
        buf_free(&text);
    }
    return is_found;
}
