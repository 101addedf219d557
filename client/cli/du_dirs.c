/* penstock du -l: the log directories of the brokers. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/du.h"

#include <inttypes.h>
#include <string.h>

static void print_dir_json(const struct pst_log_dir *dir, bool cordoned, int64_t bytes)
{
    struct buf *json = json_line_begin();

    json_put_number(json, "broker", dir->broker);
    json_put_text(json, "dir", str_of(dir->path));
    json_put_bool(json, "online", dir->code == PST_ERR_NONE);
    json_put_bool(json, "cordoned", cordoned);
    json_put_number(json, "bytes", bytes);
    json_put_number(json, "partitions", (int64_t)dir->replica_count);
    json_put_number(json, "total_bytes", dir->total_bytes);
    json_put_number(json, "usable_bytes", dir->usable_bytes);
    json_line_end(stdout);
}

static void print_dir(const struct pst_log_dir *dir, bool cordoned, int64_t bytes, bool whole_bytes)
{
    du_print_size(whole_bytes, (uint64_t)bytes);
    if (dir->usable_bytes >= 0) {
        fputs("  free ", stdout);
        du_print_size(whole_bytes, (uint64_t)dir->usable_bytes);
    }
    cli_printf(stdout, "  broker %" PRId32 " %s  (%zu partitions)%s\n", dir->broker, dir->path,
               dir->replica_count, cordoned ? "  cordoned" : "");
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
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_log_dir *dir = &found->dirs[i];
        int64_t bytes = 0;

        for (size_t k = 0; k < dir->replica_count; k++)
            bytes += dir->replicas[k].size_bytes;
        if (dir->code != PST_ERR_NONE) {
            cli_error(cli, "broker %" PRId32 ", %s: %s", dir->broker, dir->path, pst_err_text(dir->code));
            code = CLI_FAILED;
        }
        if (cli->json)
            print_dir_json(dir, found->cordoned[i], bytes);
        else if (dir->code == PST_ERR_NONE)
            print_dir(dir, found->cordoned[i], bytes, whole_bytes);
    }
    pst_result_free(found);
    return code;
}
