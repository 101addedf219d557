/* Chooses a container's data directory among its volumes. */
#include "broker/core/options/environment_internal.h"

#include "broker/core/log/files/meta_properties.h"
#include "common/array_length.h"
#include "common/text/severity.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000 /* musl 1.2.5 lacks it */
#endif

/* Where users mount a volume for other images, and where those keep their data. The broker never chooses a
 * volume without `data`, because it may hold files of any kind. */
static const struct {
    const char *mount;
    const char *data;
} volumes[] = {
    {"/var/lib/kafka/data", "/var/lib/kafka/data"},
    {"/var/lib/kafka", "/var/lib/kafka/data"},
    {"/bitnami/kafka/data", "/bitnami/kafka/data"},
    {"/bitnami/kafka", "/bitnami/kafka/data"},
    {"/bitnami", "/bitnami/kafka/data"},
    {"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
    {"/tmp/kafka-logs", "/tmp/kafka-logs"},
    {"/var/lib/redpanda/data", NULL},
    {"/kafka", NULL},
    {"/opt/kafka/data", NULL},
};
#define VOLUME_COUNT ARRAY_LENGTH(volumes)

/* What a row of `volumes` looks like in this container. */
struct volume {
    const char *mount;
    const char *data; /* may be NULL */
    bool is_mounted;
    bool has_data;
};

struct dir_choice {
    const char *dirs;
    const char *reason;
};

static bool has_data(struct environment *environment, const char *dir)
{
    return environment_may_exist(environment_text(environment, "%s/" META_PROPERTIES_FILE, dir));
}

static bool is_mount_point(struct environment *environment, const char *path)
{
    struct statx extended;
    struct stat here;
    struct stat parent;

    if (statx(AT_FDCWD, path, 0, 0, &extended) == 0 && (extended.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
        return true;
    return stat(path, &here) == 0 && stat(environment_text(environment, "%s/..", path), &parent) == 0 &&
           here.st_dev != parent.st_dev; /* for Linux before 5.8 */
}

/* Returns the mount point at or above an absolute path, or NULL. */
static const char *find_volume_of(struct environment *environment, struct str dir)
{
    char *path = arena_str_dup(environment->arena, dir);

    while (path != NULL && path[0] == '/' && strlen(path) > strlen(environment->root) + 1) {
        if (is_mount_point(environment, path))
            return path;
        *strrchr(path, '/') = '\0';
    }
    return NULL;
}

static void warn_unless_on_volume(struct environment *environment, struct str dir)
{
    if (str_starts_with(dir, "/") && find_volume_of(environment, dir) == NULL)
        buf_printf(environment->messages,
                   SEVERITY_WARNING
                   "%.*s is not on a volume: its data is lost when the container is removed\n",
                   STR_FORMAT(dir));
}

static bool has_data_in_log_dirs(struct environment *environment)
{
    struct str dir;

    for (struct str rest = str_items(str_of(environment->options->log_dirs)); str_next_item(&rest, &dir);) {
        if (has_data(environment, environment_text(environment, "%.*s", STR_FORMAT(dir))))
            return true;
    }
    return false;
}

/* The image's own directory is an anonymous volume unless the user mounts one, so an empty volume elsewhere
 * is preferred. But earlier images stored their data there even if log.dirs named another directory, and
 * obeying that setting now would start an empty broker. */
static struct dir_choice choose_data_dirs(struct environment *environment, const char *own,
                                          const struct volume *found)
{
    const char *named = environment->options->log_dirs;

    if (has_data(environment, own) && !has_data_in_log_dirs(environment))
        return (struct dir_choice){.dirs = own, .reason = "it has data"};
    if (named[0] != '\0')
        return (struct dir_choice){.dirs = named, .reason = "log.dirs names it"};
    for (size_t i = 0; i < VOLUME_COUNT; i++) {
        if (found[i].has_data)
            return (struct dir_choice){.dirs = found[i].data, .reason = "it has data"};
    }
    for (size_t i = 0; i < VOLUME_COUNT; i++) {
        if (found[i].is_mounted && found[i].data != NULL)
            return (struct dir_choice){.dirs = found[i].data, .reason = "it is on a volume"};
    }
    return (struct dir_choice){.dirs = own, .reason = "it is the image's default"};
}

/* Returns whether a data directory is `folder`, or with `or_below` inside it. One volume may have
 * two paths. */
static bool is_folder_used(struct environment *environment, const char *folder, bool or_below)
{
    const char *dirs = environment_text(environment, "%s,%s", environment->options->log_dirs,
                                        environment->options->metadata_log_dir);
    struct stat wanted, info;
    struct str dir;

    if (stat(folder, &wanted) != 0)
        return str_list_has(str_of(dirs), str_of(folder));
    for (struct str rest = str_items(str_of(dirs)); str_next_item(&rest, &dir);) {
        for (size_t end = dir.length; end > 0; end--) {
            if ((end == dir.length || (or_below && dir.at[end] == '/')) &&
                stat(environment_text(environment, "%.*s", (int)end, dir.at), &info) == 0 &&
                info.st_dev == wanted.st_dev && info.st_ino == wanted.st_ino)
                return true;
        }
    }
    return false;
}

static void warn_of_unused_data(struct environment *environment, const char *dir)
{
    if (has_data(environment, dir) && !is_folder_used(environment, dir, false))
        buf_printf(environment->messages, SEVERITY_WARNING "%s holds a broker's data, but log.dirs is %s\n",
                   dir, environment->options->log_dirs);
}

/* A path such as /kafka is also a usual place for certificates and settings. */
static bool is_read_only_extra(const struct volume *volume)
{
    struct statvfs info;

    return volume->data == NULL && statvfs(volume->mount, &info) == 0 && (info.f_flag & ST_RDONLY) != 0;
}

/* Returns the mount point of a volume that log.dirs has named in vain, or NULL. */
static const char *find_bypassed_volume(struct environment *environment, const char *named)
{
    struct str dir;

    for (struct str rest = str_items(str_of(named)); str_next_item(&rest, &dir);) {
        const char *mount = find_volume_of(environment, dir);

        if (mount != NULL && !is_folder_used(environment, mount, true))
            return mount;
    }
    return NULL;
}

/* `named` is log.dirs as the user has set it. */
static void report_volumes(struct environment *environment, const char *own, const char *named,
                           const struct volume *found)
{
    struct broker_options *options = environment->options;
    const char *unused = named[0] != '\0' && strcmp(named, options->log_dirs) != 0
                             ? find_bypassed_volume(environment, named)
                             : NULL;
    bool may_hold_other_files = false;
    struct str dir;

    warn_of_unused_data(environment, own);
    for (size_t i = 0; i < VOLUME_COUNT; i++) {
        warn_of_unused_data(environment, found[i].mount);
        if (found[i].is_mounted && !is_read_only_extra(&found[i]) &&
            !is_folder_used(environment, found[i].mount, true)) {
            unused = volumes[i].mount;
            may_hold_other_files = found[i].data == NULL;
        }
    }
    if (unused != NULL)
        environment_refuse(environment, "log.dirs",
                           "the volume at %s is not used, because the data directory is %s. Move any data to "
                           "the volume and name its path in KAFKA_LOG_DIRS, or remove the mount%s",
                           unused, options->log_dirs,
                           may_hold_other_files ? ". If it is for other files, mount it read-only" : "");
    for (struct str rest = str_items(str_of(options->log_dirs)); str_next_item(&rest, &dir);)
        warn_unless_on_volume(environment, dir);
    warn_unless_on_volume(environment, str_of(options->metadata_log_dir));
}

void environment_choose_log_dirs(struct environment *environment, const char *own)
{
    const char *named = environment_text(environment, "%s", environment->options->log_dirs);
    struct volume found[VOLUME_COUNT];
    struct dir_choice choice;

    if (!environment->is_image) {
        if (named[0] == '\0')
            environment_set(environment, "log.dirs", own, "the image");
        return;
    }
    for (size_t i = 0; i < VOLUME_COUNT; i++) {
        found[i].mount = environment_path(environment, volumes[i].mount);
        found[i].data = volumes[i].data == NULL ? NULL : environment_path(environment, volumes[i].data);
        found[i].is_mounted = is_mount_point(environment, found[i].mount);
        found[i].has_data = found[i].data != NULL && has_data(environment, found[i].data);
    }
    choice = choose_data_dirs(environment, own, found);
    buf_printf(environment->messages, SEVERITY_NOTE "the data directory is %s, because %s\n", choice.dirs,
               choice.reason);
    if (choice.dirs != environment->options->log_dirs) {
        if (named[0] != '\0')
            buf_printf(environment->messages,
                       SEVERITY_WARNING
                       "log.dirs=%s has no data, so the broker uses %s, which has. To switch, stop "
                       "the broker and move the data\n",
                       named, own);
        environment_set(environment, "log.dirs", choice.dirs, "the image");
    }
    report_volumes(environment, own, named, found);
}
