#include "client/cli/offline/accept_loss.h"

#include "broker/log/files/checkpoint.h"
#include "broker/log/files/log_dir.h"
#include "broker/log/files/text_file.h"
#include "broker/log/manager/log_manager.h"
#include "broker/log/repair/loss.h"
#include "broker/metadata/metadata.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/os/logger.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct lossy_partition {
    struct cli *cli;
    char *path;
    char *data_dir;
    const char *name;
    struct str topic;
    int32_t index;
    unsigned gap_count;
};

static void print_lost(void *arg, struct log_gap gap)
{
    struct lossy_partition *partition = arg;
    struct buf *json;

    partition->gap_count++;
    if (!partition->cli->json) {
        cli_printf(stdout, "%s: gave up offsets %lld to %lld\n", partition->name, (long long)gap.first,
                   (long long)gap.end - 1);
        return;
    }
    json = json_line_begin();
    json_put_text(json, "partition", str_of(partition->name));
    json_put_number(json, "firstOffset", gap.first);
    json_put_number(json, "lastOffset", gap.end - 1);
    json_line_end(stdout);
}

/* Returns -1 if the file does not have the partition, or cannot be read. */
static int64_t checkpointed_offset(const struct lossy_partition *partition, const char *file_name)
{
    struct offset_checkpoint *checkpoint;
    const char *reason;
    int64_t offset;

    if (offset_checkpoint_load(partition->data_dir, file_name, &checkpoint, &reason) != PST_OK)
        return -1;
    offset = offset_checkpoint_find(checkpoint, partition->topic, partition->index);
    offset_checkpoint_free(checkpoint);
    return offset;
}

/* Opens the log as a replica, whose end is never moved past records that it does not have. */
static enum pst_status give_up_records(struct lossy_partition *partition, struct workers *workers,
                                       const struct log_config *config, char **ret_text)
{
    struct log_env env = {.clock = &real_clock,
                          .files = &posix_files,
                          .workers = workers,
                          .syncers = workers,
                          .replicated = true};
    struct log_opening opening = {
        .path = partition->path,
        .clean = clean_shutdown_exists(partition->data_dir),
        .recovery_point = checkpointed_offset(partition, CHECKPOINT_RECOVERY_POINT_FILE),
        .log_start_checkpoint = checkpointed_offset(partition, CHECKPOINT_LOG_START_FILE),
        .cleaner_checkpoint = checkpointed_offset(partition, CHECKPOINT_CLEANER_FILE)};
    enum pst_status status, closed;
    struct log *log;

    if (opening.recovery_point < 0)
        opening.recovery_point = 0;
    status = log_open(&env, NULL, &opening, config, &log, ret_text);
    if (status != PST_OK)
        return status;
    status = log_accept_loss(log, print_lost, partition);
    closed = log_close(log);
    return status != PST_OK ? status : closed;
}

/* Splits the path into the data directory and the partition. */
static bool name_lossy_partition(struct lossy_partition *partition)
{
    partition->name = strrchr(partition->path, '/') + 1;
    partition->data_dir = strndup(partition->path, (size_t)(partition->name - partition->path));
    return partition->data_dir != NULL && strcmp(partition->name, METADATA_DIR_NAME) != 0 &&
           log_dir_name_parse(str_of(partition->name), &partition->topic, &partition->index) &&
           text_file_find(partition->data_dir, "meta.properties") == PST_OK;
}

static bool accept_loss_of(struct cli *cli, const char *path, struct workers *workers,
                           const struct log_config *config)
{
    struct lossy_partition partition = {.cli = cli, .path = realpath(path, NULL)};
    enum pst_status status = PST_INVALID;
    struct log_dir *locked = NULL;
    char *text = NULL;

    if (partition.path == NULL) {
        cli_error(cli, "%s: %s", path, strerror(errno));
    } else if (!name_lossy_partition(&partition)) {
        cli_error(cli,
                  "%s is not a partition of a topic; expected a directory such as /var/lib/penstock/orders-0",
                  path);
    } else {
        status = log_dir_open(&posix_files, partition.data_dir, &locked, &text);
        if (status == PST_OK)
            status = give_up_records(&partition, workers, config, &text);
        if (status == PST_BUSY)
            cli_error(cli, "%s: in use by a running broker; stop it first", path);
        else if (status != PST_OK)
            cli_error(cli, "%s: %s", path, text != NULL ? text : pst_status_text(status));
    }
    if (status == PST_OK && partition.gap_count == 0 && !cli->json && !cli->quiet)
        cli_printf(stdout, "%s: no record is missing or damaged\n", partition.name);
    log_dir_close(locked);
    free(text);
    free(partition.data_dir);
    free(partition.path);
    return status == PST_OK;
}

int accept_losses(struct cli *cli, const struct log_config *config)
{
    struct workers *workers;
    bool succeeded = true;

    if (workers_new("recover", 1, &workers) != PST_OK) {
        cli_error(cli, "cannot start a thread");
        return CLI_FAILED;
    }
    logger_set_level_of(0, LOGGER_ERROR - 1); /* the output replaces the log's messages */
    for (int i = 0; i < cli->argc; i++)
        succeeded = accept_loss_of(cli, cli->argv[i], workers, config) && succeeded;
    workers_free(workers);
    return succeeded ? CLI_OK : CLI_FAILED;
}
