#include "broker/core/server/startup/metadata_home.h"

#include "broker/core/log/files/restore_marks.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/local_source.h"
#include "broker/core/metadata/incarnation.h"
#include "broker/core/metadata/metadata.h"
#include "common/array_length.h"
#include "common/os/logger.h"
#include "common/text/severity.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static bool read_cluster_id(const char *dir, struct metadata_home *home)
{
    struct meta_properties meta;
    const char *reason;

    if (dir[0] == '\0' || meta_properties_load(dir, &meta, &reason) != PST_OK || meta.cluster_id[0] == '\0')
        return false;
    memcpy(home->cluster_id, meta.cluster_id, sizeof home->cluster_id);
    return true;
}

/* Only two bits of an id's last character belong to its 16 bytes, and Kafka 3 stores the others as zeros. */
static bool is_same_cluster_id(const char *configured, const char *stored)
{
    static const char *const equal_ends[] = {"ABCDEFGHIJKLMNOP", "QRSTUVWXYZabcdef", "ghijklmnopqrstuv",
                                             "wxyz0123456789-_"};
    const size_t last = UUID_TEXT_LENGTH - 1;

    if (strlen(configured) != UUID_TEXT_LENGTH || strlen(stored) != UUID_TEXT_LENGTH)
        return strcmp(configured, stored) == 0;
    for (size_t i = 0; i < ARRAY_LENGTH(equal_ends); i++) {
        if (strchr(equal_ends[i], configured[last]) != NULL && strchr(equal_ends[i], stored[last]) != NULL)
            return strncmp(configured, stored, last) == 0;
    }
    return strcmp(configured, stored) == 0;
}

const char *metadata_home_cluster_id(struct metadata_home *home, const struct broker_options *options,
                                     const char *const *dirs, unsigned count)
{
    bool in_log_dirs = false;

    for (unsigned i = 0; i < count && !in_log_dirs; i++)
        in_log_dirs = read_cluster_id(dirs[i], home);
    if (!in_log_dirs && !read_cluster_id(options->metadata_log_dir, home))
        snprintf(home->cluster_id, sizeof home->cluster_id, "%s", options->cluster_id);
    if (options->cluster_id[0] != '\0' && !is_same_cluster_id(options->cluster_id, home->cluster_id))
        LOG_WARN(
            "cluster.id",
            "id=%s configured=%s reason=\"CLUSTER_ID and penstock.cluster.id apply only to new directories\"",
            home->cluster_id, options->cluster_id);
    return in_log_dirs || home->cluster_id[0] == '\0' ? NULL : home->cluster_id;
}

static bool has_metadata(const char *dir)
{
    return dir[0] != '\0' && text_file_find(dir, METADATA_DIR_NAME) == PST_OK;
}

/* The folder of a cluster's member may be empty, and has its own message. */
static bool has_empty_metadata(const char *dir)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/" METADATA_COPY_FILE, dir);
    if (access(path, F_OK) == 0) /* metadata_open repairs the folder, or refuses */
        return false;
    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME, dir);
    return dir[0] != '\0' && local_folder_is_empty(path) && !incarnation_was_here(path);
}

static bool is_same_folder(const char *a, const char *b)
{
    struct stat first;
    struct stat second;

    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

bool metadata_home_find_partition(const char *dir, char ret[NAME_MAX + 1])
{
    DIR *folder = opendir(dir);
    const struct dirent *entry;
    bool found = false;

    if (folder == NULL)
        return false;
    while (!found && (entry = readdir(folder)) != NULL)
        found = (entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN) && data_is_partition(entry->d_name);
    if (found)
        snprintf(ret, NAME_MAX + 1, "%s", entry->d_name);
    closedir(folder);
    return found;
}

/* A standalone broker that began a new metadata log would rename every partition that it finds to -stray. */
static bool refuse_partitions_without_metadata(const struct metadata_home *home,
                                               const struct log_manager *logs, struct buf *messages)
{
    bool found = false;

    for (unsigned i = 0; i < log_manager_dir_count(logs) && !found; i++) {
        const char *path = log_dir_path(log_manager_dir(logs, i));
        char name[NAME_MAX + 1];

        found = metadata_home_find_partition(path, name);
        if (found)
            buf_printf(messages,
                       SEVERITY_ERROR
                       "log.dirs: %s has the partition %s, but no directory has " METADATA_DIR_NAME
                       " with records. Mount its disk, or set metadata.log.dir to the directory that has it. "
                       "If it is lost, run `penstock recover %s`. For a new broker, use an empty directory\n",
                       path, name, home->all_dirs);
    }
    return found;
}

static enum pst_status open_separate(struct metadata_home *home, const struct broker_options *options,
                                     const struct log_manager *logs, struct buf *messages)
{
    char *text = NULL;
    enum pst_status status = log_dir_open(&posix_files, options->metadata_log_dir, &home->separate, &text);

    if (status == PST_OK)
        status =
            log_dir_adopt(home->separate, log_manager_cluster_id(logs), (int32_t)options->node_id, &text);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "metadata.log.dir: %s\n",
                   text != NULL ? text : pst_status_text(status));
    free(text);
    home->dir = home->separate;
    return status;
}

/* A backup has the ACLs, but not the properties file that turns them on. */
static bool refuse_missing_authorizer(const struct log_dir *dir, const struct broker_options *options,
                                      struct buf *messages)
{
    if (options->authorizer_class_name[0] != '\0' ||
        text_file_find(log_dir_path(dir), NEEDS_AUTHORIZER_FILE) == PST_NOT_FOUND)
        return false;
    buf_printf(messages,
               SEVERITY_ERROR
               "authorizer.class.name: this data was restored from a broker with access control, and "
               "would be open to every client. Use that broker's security settings. To do without them, set "
               "authorizer.class.name to an empty value, and run "
               "`penstock recover --set-aside %s/" NEEDS_AUTHORIZER_FILE "`\n",
               log_dir_path(dir));
    return true;
}

static void list_data_dir(struct metadata_home *home, const char *path)
{
    size_t length = strlen(home->all_dirs);

    snprintf(home->all_dirs + length, sizeof home->all_dirs - length, "%s%s", length > 0 ? " " : "", path);
}

enum pst_status metadata_home_open(struct metadata_home *home, const struct broker_options *options,
                                   const struct log_manager *logs, bool is_standalone, struct buf *messages)
{
    const char *wanted = options->metadata_log_dir;
    const struct log_dir *named = wanted[0] == '\0' ? log_manager_dir(logs, 0) : NULL;
    const struct log_dir *found = NULL;

    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        const struct log_dir *dir = log_manager_dir(logs, i);

        if (!log_dir_is_offline(dir) && refuse_missing_authorizer(dir, options, messages))
            return PST_INVALID;
        if (is_same_folder(log_dir_path(dir), wanted))
            named = dir;
        if (found == NULL && !log_dir_is_offline(dir) && has_metadata(log_dir_path(dir)))
            found = dir;
        list_data_dir(home, log_dir_path(dir));
    }
    if (named == NULL && found == NULL)
        list_data_dir(home, wanted);
    /* Kafka refuses to run with the metadata log in another of log.dirs, but earlier versions of Penstock
     * ignored metadata.log.dir and put the log there. */
    if (found != NULL && wanted[0] != '\0' && found != named)
        LOG_WARN("metadata.dir",
                 "dir=%s reason=\"this directory has the metadata log, and metadata.log.dir is not used\" "
                 "help=\"stop the broker and run `penstock recover --move-metadata %s %s`\"",
                 log_dir_path(found), wanted, log_dir_path(found));
    home->dir = found != NULL ? found : named;
    if (is_standalone && has_empty_metadata(found != NULL ? log_dir_path(found) : wanted) &&
        refuse_partitions_without_metadata(home, logs, messages))
        return PST_INVALID;
    if (found != NULL)
        return PST_OK;
    /* An offline directory may hold the live log, and the one in metadata.log.dir may be stale.  A standalone
     * broker would then rename every newer partition to -stray; a cluster member catches up instead. */
    if (named == NULL && has_metadata(wanted) && (!is_standalone || log_manager_is_complete(logs)))
        return open_separate(home, options, logs, messages);
    if (!log_manager_is_complete(logs)) {
        buf_append_text(messages, SEVERITY_ERROR
                        "log.dirs: the metadata may be in a directory that cannot be used. Repair it, "
                        "or remove it from log.dirs if it has no " METADATA_DIR_NAME "\n");
        return PST_OFFLINE;
    }
    if (is_standalone && refuse_partitions_without_metadata(home, logs, messages))
        return PST_INVALID;
    return named == NULL ? open_separate(home, options, logs, messages) : PST_OK;
}

void metadata_home_close(struct metadata_home *home)
{
    log_dir_close(home->separate);
    home->separate = NULL;
    home->dir = NULL;
}
