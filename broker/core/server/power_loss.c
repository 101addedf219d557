#include "broker/core/server/power_loss.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/os/logger.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define BOOT_FILE      "last-boot"
#define BOOT_BYTES_MAX 16384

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
        snprintf(path, sizeof path, "/sys/fs/%s/%.255s", kinds[i], basename(target));
        if (stat(path, &info) == 0)
            return info.st_ino;
    }
    return 0;
}

/* Appends the file's content up to the time. */
static void describe_boot(struct log_manager *logs, struct buf *out)
{
    char *boot;
    size_t length;

    if (file_read_all("/proc/sys/kernel/random/boot_id", BOOT_BYTES_MAX, &boot, &length) == PST_OK) {
        buf_printf(out, "boot %s", boot);
        free(boot);
    }
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        struct stat info;

        if (stat(log_dir_path(log_manager_dir(logs, i)), &info) == 0)
            buf_printf(out, "directory %ju mount %ju\n", (uintmax_t)info.st_ino, mount_serial(info.st_dev));
    }
    buf_printf(out, "loss ");
}

/* A directory that has been added since has no sign of a clean stop, and has lost nothing. */
static bool was_stopped_cleanly(const struct log_manager *logs, const char *last_boot)
{
    unsigned listed = 0;

    for (const char *at = last_boot; (at = strstr(at, "directory ")) != NULL; at++)
        listed++;
    return log_manager_was_closed(logs) || (listed > 0 && log_manager_closed_count(logs) >= listed);
}

int64_t power_loss_last_ms(const struct log_env *env, struct log_manager *logs, const char *dir)
{
    enum pst_status status = PST_OK;
    bool is_same_boot = false;
    int64_t loss_ms = 0;
    struct buf ours;
    size_t length;
    char *text;

    buf_init(&ours, BOOT_BYTES_MAX);
    describe_boot(logs, &ours);
    if (text_file_load(dir, BOOT_FILE, BOOT_BYTES_MAX, &text, &length, NULL) == PST_OK) {
        is_same_boot = ours.status == PST_OK && length > ours.length &&
                       memcmp(text, ours.at, ours.length) == 0 &&
                       str_parse_i64(str_of_bytes(text + ours.length, length - ours.length - 1), &loss_ms);
        if (!is_same_boot && !was_stopped_cleanly(logs, text))
            loss_ms = clock_wall_ms(env->clock);
        free(text);
    }
    buf_printf(&ours, "%lld\n", (long long)loss_ms);
    if (is_same_boot)
        buf_free(&ours);
    else
        status = text_file_save(env->files, dir, BOOT_FILE, &ours);
    if (status != PST_OK)
        LOG_WARN("boot.unsaved", "path=%s/" BOOT_FILE " reason=\"%s\"", dir, pst_status_text(status));
    return loss_ms;
}
