#include "broker/core/server/startup/power_loss.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/files/last_boot.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/txn/table.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>

#define LACKS_SYNCED_WORD "short"

static void describe_mounts(struct log_manager *logs, struct buf *out)
{
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++)
        last_boot_append_dir(out, log_dir_path(log_manager_dir(logs, i)));
}

/* Parses the line "TIME [short] [END]..." of "boot-id". The ends count only if they belong to the loss that
 * "last-boot" names. */
static enum pst_status parse_txn_ends(struct power_loss *loss, struct str line)
{
    struct str text = str_of_bytes(line.at, line.length - (line.length > 0)), word;
    size_t capacity = 0;
    int64_t loss_ms;

    if (!str_next_part(&text, ' ', &word) || !str_parse_i64(word, &loss_ms) || loss_ms != loss->loss_ms)
        return PST_OK;
    loss->may_lack_synced = str_take_prefix(&text, LACKS_SYNCED_WORD " ");
    while (text.length > 0 && str_next_part(&text, ' ', &word)) {
        if (!ARRAY_RESERVE(loss->txn_ends, capacity, (size_t)loss->txn_end_count + 1))
            return PST_NOMEM;
        if (!str_parse_i64(word, &loss->txn_ends[loss->txn_end_count++])) {
            loss->txn_end_count = 0;
            break;
        }
    }
    return PST_OK;
}

/* An earlier release has noted only the time of a loss. Once the transactions of that time have timed out,
 * the loss is no reason to abort the open ones. */
static void forget_old_loss(struct power_loss *loss, const struct api_env *api)
{
    if (loss->txn_end_count == 0 &&
        loss->loss_ms < clock_wall_ms(api->clock) - OPTION_NOW(api->options, transaction_max_timeout_ms))
        loss->loss_ms = 0;
}

static void assume_power_loss(struct power_loss *loss, const struct clock *clock, bool may_lack_synced)
{
    loss->loss_ms = max_i64(clock_wall_ms(clock), 1);
    loss->txn_end_count = 0;
    loss->may_lack_synced |= may_lack_synced;
}

void power_loss_note_short_log(struct power_loss *loss, const struct clock *clock)
{
    assume_power_loss(loss, clock, true);
}

enum pst_status power_loss_read(struct power_loss *loss, const struct api_env *api, const char *dir)
{
    enum pst_status status = PST_OK;
    struct buf ours, ends;
    struct last_boot last;

    buf_init(&ours, LAST_BOOT_BYTES_MAX);
    buf_init(&ends, LAST_BOOT_BYTES_MAX);
    describe_mounts(api->logs, &ours);
    loss->may_have_lost_writes = !log_manager_was_closed(api->logs);
    if (last_boot_judge(dir, &ours, &ends, &last)) {
        enum boot_match boot = last.other_count > 0 ? BOOT_OTHER : last.match; /* a directory is gone */

        loss->is_same_boot = boot == BOOT_SAME;
        loss->is_copy = last.copy_count > 0;
        loss->loss_ms = boot == BOOT_OTHER ? 0 : last.loss_ms;
        /* A directory that has been added since has no sign of a clean stop, and has lost nothing. */
        if (boot != BOOT_OTHER ||
            (last.dir_count > 0 && log_manager_closed_count(api->logs) >= last.dir_count))
            loss->may_have_lost_writes = false;
        if (boot == BOOT_SAME)
            status = parse_txn_ends(loss, buf_view(&ends));
        forget_old_loss(loss, api);
        if (loss->may_have_lost_writes)
            assume_power_loss(loss, api->clock, loss->is_copy || log_manager_has_damaged_journal(api->logs));
    }
    buf_free(&ends);
    buf_free(&ours);
    return status;
}

/* All records of a partition without a log may be from before the loss. */
static enum pst_status note_txn_ends(struct power_loss *loss, const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, STR_LITERAL(TXN_TOPIC));
    int32_t count = topic == NULL ? 0 : topic->partition_count;

    metadata_release(image);
    free(loss->txn_ends);
    loss->txn_ends = calloc((size_t)count + 1, sizeof *loss->txn_ends);
    if (loss->txn_ends == NULL)
        return PST_NOMEM;
    loss->txn_end_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct partition *partition;
        struct partition_end end;

        if (partition_table_find(api->partition_table, STR_LITERAL(TXN_TOPIC), i, &partition) != PST_OK)
            continue;
        loss->txn_ends[i] = partition_end_of(partition, &end) && !end.is_short ? end.offset : INT64_MAX;
        partition_unref(partition);
    }
    if (count == 0) /* no transaction can be from before the loss */
        loss->loss_ms = 0;
    return PST_OK;
}

/* Frees the text. */
static bool save_boot_file(const struct file_ops *files, const char *dir, const char *name, struct buf *text)
{
    enum pst_status status = text_file_save_at_start(files, dir, name, text);

    if (status != PST_OK)
        LOG_WARN("boot.unsaved", "path=%s/%s reason=\"%s\"", dir, name, pst_status_text(status));
    return status == PST_OK;
}

enum pst_status power_loss_save(struct power_loss *loss, const struct api_env *api,
                                const struct file_ops *files, const char *dir)
{
    bool lacks_ends = loss->loss_ms != 0 && loss->txn_end_count == 0;
    enum pst_status status = lacks_ends ? note_txn_ends(loss, api) : PST_OK;
    struct buf text;

    if (status != PST_OK || (loss->is_same_boot && !lacks_ends))
        return status;
    buf_init(&text, LAST_BOOT_BYTES_MAX);
    buf_printf(&text, "boot "); /* the id itself is in the other file */
    describe_mounts(api->logs, &text);
    buf_printf(&text, "loss %" PRId64 "\n", loss->loss_ms);
    if (!save_boot_file(files, dir, LAST_BOOT_FILE, &text)) /* the old boot id must go on showing the loss */
        return PST_OK;
    buf_init(&text, LAST_BOOT_BYTES_MAX);
    last_boot_append_boot(&text);
    buf_printf(&text, "%" PRId64, loss->loss_ms);
    if (loss->may_lack_synced)
        buf_printf(&text, " " LACKS_SYNCED_WORD);
    for (int32_t i = 0; i < loss->txn_end_count; i++)
        buf_printf(&text, " %" PRId64, loss->txn_ends[i]);
    buf_append_text(&text, "\n");
    save_boot_file(files, dir, BOOT_ID_FILE, &text);
    return PST_OK;
}
