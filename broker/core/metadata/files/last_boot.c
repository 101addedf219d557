#include "broker/core/metadata/files/last_boot.h"

#include "broker/core/log/files/text_file.h"
#include "common/uuid.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define LINE_BYTES_MAX 256

/* ext4 and XFS create their folder in sysfs when they are mounted. A mount id would also change with each new
 * container. Returns 0 for other file systems. */
static uintmax_t mount_serial(dev_t device)
{
    static const char *const kinds[] = {"ext4", "xfs"};
    char path[PATH_MAX], target[PATH_MAX];
    struct stat info;

    snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device));
    if (realpath(path, target) == NULL)
        return 0;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        snprintf(path, sizeof path, "/sys/fs/%s/%.255s", kinds[i], strrchr(target, '/') + 1);
        if (stat(path, &info) == 0)
            return info.st_ino;
    }
    return 0;
}

/* The files in /proc claim a size of 0, so file_read_all would find this one empty. Without it, a random id
 * makes every crash count as a power loss. */
void last_boot_append_boot(struct buf *out)
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    char id[LINE_BYTES_MAX];

    if (file == NULL || fgets(id, sizeof id, file) == NULL) {
        struct uuid random = uuid_random();

        uuid_format(&random, id);
    }
    if (file != NULL)
        fclose(file);
    buf_printf(out, "%.*s\n", (int)strcspn(id, "\n"), id);
}

void last_boot_append_dir(struct buf *out, const char *path)
{
    struct stat info;

    if (stat(path, &info) == 0)
        buf_printf(out, "directory %ju mount %ju\n", (uintmax_t)info.st_ino, mount_serial(info.st_dev));
}

enum boot_match last_boot_compare(const char *home_path, struct buf *rest)
{
    struct buf line;
    size_t length;
    bool is_same;
    char *text;
    enum pst_status status =
        text_file_load(home_path, BOOT_ID_FILE, LAST_BOOT_BYTES_MAX, &text, &length, NULL);

    if (status != PST_OK)
        return status == PST_NOT_FOUND ? BOOT_UNKNOWN : BOOT_OTHER;
    buf_init(&line, LINE_BYTES_MAX);
    last_boot_append_boot(&line);
    is_same = line.status == PST_OK && length >= line.length && memcmp(text, line.at, line.length) == 0;
    if (is_same && rest != NULL)
        buf_append(rest, text + line.length, length - line.length);
    buf_free(&line);
    free(text);
    return is_same ? BOOT_SAME : BOOT_OTHER;
}

bool last_boot_judge(const char *home_path, const struct buf *dirs, struct buf *rest, struct last_boot *ret)
{
    struct str wanted = buf_view(dirs), lines;
    size_t length, found_bytes = 0;
    bool is_well_formed;
    const char *end;
    char *text;

    *ret = (struct last_boot){.match = BOOT_OTHER};
    if (text_file_load(home_path, LAST_BOOT_FILE, LAST_BOOT_BYTES_MAX, &text, &length, NULL) != PST_OK)
        return false;
    for (const char *at = text; (at = strstr(at, "directory ")) != NULL; at++)
        ret->dir_count++;
    lines = str_of_bytes(text, length);
    is_well_formed = str_take_prefix(&lines, "boot ") && dirs->status == PST_OK && wanted.length > 0;
    while (is_well_formed && text_starts_with(lines.at, "directory ") &&
           (end = memchr(lines.at, '\n', lines.length)) != NULL) {
        size_t line_bytes = (size_t)(end + 1 - lines.at);
        const char *mount = memmem(lines.at, line_bytes, "mount ", strlen("mount "));

        ret->copy_count +=
            mount == NULL || memmem(wanted.at, wanted.length, lines.at, (size_t)(mount - lines.at)) == NULL;
        if (memmem(wanted.at, wanted.length, lines.at, line_bytes) != NULL)
            found_bytes += line_bytes;
        else
            ret->other_count++;
        lines = str_of_bytes(end + 1, lines.length - line_bytes);
    }
    if (is_well_formed && found_bytes >= wanted.length && str_take_prefix(&lines, "loss ") &&
        lines.length > 0 && str_parse_i64(str_of_bytes(lines.at, lines.length - 1), &ret->loss_ms))
        ret->match = last_boot_compare(home_path, rest);
    free(text);
    return true;
}
