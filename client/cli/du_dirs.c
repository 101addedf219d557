/* penstock du -l: the log directories of the brokers. */
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/du.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/text/units.h"

#include <inttypes.h>
#include <string.h>

static int64_t sum_dir_bytes(const struct pst_log_dir *dir)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < dir->replica_count; i++)
        bytes += dir->replicas[i].size_bytes;
    return bytes;
}

/* Rounds down to two units, as in "3d4h". */
static void print_history_age(int64_t from_ms)
{
    int64_t age_ms = max_i64(clock_wall_ms(&real_clock) - from_ms, 1000);
    int64_t step_ms = age_ms >= 86400000 ? 3600000 : age_ms >= 3600000 ? 60000 : 1000;
    char age[UNITS_TEXT_BYTES];

    printf("; the records reach back %s", units_format_duration(age_ms - age_ms % step_ms, age));
}

static void print_labelled_size(const char *label, bool whole_bytes, int64_t bytes)
{
    char text[UNITS_TEXT_BYTES];

    if (whole_bytes)
        printf("%s%" PRId64, label, bytes);
    else
        printf("%s%s", label, units_format_size(bytes, text));
}

void du_print_limits(const struct pst_log_dirs *found, bool whole_bytes)
{
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_log_dir *dir = &found->dirs[i];
        int64_t other_bytes = found->limit_uses[i].other_bytes;

        if (found->limits[i].limit_bytes <= 0 || dir->code != PST_ERR_NONE)
            continue;
        cli_printf(stdout, "broker %" PRId32 " %s", dir->broker, dir->path);
        print_labelled_size(" uses ", whole_bytes, sum_dir_bytes(dir));
        print_labelled_size(" of its limit of ", whole_bytes, found->limits[i].limit_bytes);
        if (other_bytes > found->limits[i].limit_bytes / 20)
            print_labelled_size("; other files count with ", whole_bytes, other_bytes);
        if (found->limits[i].history_from_ms > 0)
            print_history_age(found->limits[i].history_from_ms);
        putchar('\n');
    }
}

static void add_dir_row(const struct cli *cli, const struct pst_log_dirs *found, size_t index,
                        bool whole_bytes)
{
    const struct pst_log_dir *dir = &found->dirs[index];
    const struct pst_dir_limit *limit = &found->limits[index];
    struct buf *json = table_json();

    table_text(dir->path);
    table_append("%s", found->cordoned[index] && !cli->quiet ? " (cordoned)" : "");
    table_number(dir->broker);
    du_add_size_cell(whole_bytes, sum_dir_bytes(dir));
    du_add_size_cell(whole_bytes, dir->usable_bytes);
    table_number((int64_t)dir->replica_count);
    json_put_bool(json, "online", dir->code == PST_ERR_NONE);
    json_put_bool(json, "cordoned", found->cordoned[index]);
    json_put_number(json, "total_bytes", dir->total_bytes);
    json_put_number(json, "usable_bytes", dir->usable_bytes);
    if (limit->limit_bytes > 0) {
        json_put_number(json, "limit_bytes", limit->limit_bytes);
        json_put_known(json, "history_from_ms", limit->history_from_ms > 0 ? limit->history_from_ms : -1);
    }
    table_end_row();
}

int du_show_dirs(struct cli *cli, bool whole_bytes)
{
    const struct pst_log_dirs *found;
    struct pst_error error;
    int code = CLI_OK;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_log_dirs(cli->client, -1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, "describe log directories", &error);
        return CLI_FAILED;
    }
    table_begin(cli, "*DIRECTORY:dir,>BROKER:broker,>SIZE:bytes,>FREE,>PARTITIONS:partitions");
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_log_dir *dir = &found->dirs[i];

        if (dir->code != PST_ERR_NONE) {
            cli_error(cli, "broker %" PRId32 ", %s: %s", dir->broker, dir->path, pst_err_text(dir->code));
            code = CLI_FAILED;
        }
        if (cli->json || dir->code == PST_ERR_NONE)
            add_dir_row(cli, found, i, whole_bytes);
    }
    table_end();
    if (!cli->json && !cli->quiet)
        du_print_limits(found, whole_bytes);
    pst_result_free(found);
    return code;
}
