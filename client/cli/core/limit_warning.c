#include "client/cli/core/limit_warning.h"

#include "client/core/call.h"
#include "common/text/disk_limit.h"
#include "protocol/api.h"

#include "msg/describe_log_dirs.h"

#include <inttypes.h>

static bool request_limit_preview(const struct cli *cli, int32_t broker, const char *value, struct reply *ret)
{
    struct describe_log_dirs_request request;
    const struct client_call call = {.target = CALL_BROKER,
                                     .broker = broker,
                                     .api_key = API_DESCRIBE_LOG_DIRS,
                                     .version_min = 2,
                                     .version_max = 5,
                                     .request = &request,
                                     .deadline_us = call_deadline_us(cli->client, CLI_CONNECT_MS)};
    struct pst_error error;

    message_init(&describe_log_dirs_request_schema, &request);
    request.topics_count = 0;
    request.planned_limit = str_of(value);
    return call_send(cli->client, &call, ret, &error) == 0;
}

static void print_limit_preview(const struct cli *cli, int32_t broker,
                                const struct describe_log_dirs_response_result *dir)
{
    char size[UNITS_TEXT_BYTES];

    cli_error(cli, "on broker %" PRId32 ", a limit of %s for %.*s %s", broker,
              units_format_size(dir->planned_limit_bytes, size), STR_FORMAT(dir->log_dir),
              dir->planned_deletions_count > 0 ? "deletes at once:" : "deletes nothing now");
    for (int32_t i = 0; i < dir->planned_deletions_count; i++) {
        const struct describe_log_dirs_response_deletion *deletion = &dir->planned_deletions[i];

        cli_error(cli, "  %s of %.*s%s", units_format_size(deletion->size_bytes, size),
                  STR_FORMAT(deletion->topic),
                  deletion->is_tiered           ? ", whose records stay in the bucket"
                  : deletion->loses_remote_part ? ", and its older records that are only in the bucket"
                                                : "");
    }
    if (dir->planned_obstacle.length > 0)
        cli_error(cli, "warning: %.*s", STR_FORMAT(dir->planned_obstacle));
}

bool warn_of_disk_limit(const struct cli *cli, int32_t broker, const char *value, bool resumes_cleanup)
{
    bool is_known = false, needs_execute = false;
    struct disk_limit limit;
    struct reply reply;

    if (!disk_limit_parse(str_of(value), &limit) || !disk_limit_is_set(limit))
        return false;
    if (request_limit_preview(cli, broker, value, &reply)) {
        const struct describe_log_dirs_response *response = reply.message;

        is_known = response->results_count > 0;
        for (int32_t i = 0; i < response->results_count; i++) {
            const struct describe_log_dirs_response_result *dir = &response->results[i];
            bool needs_plan = disk_limit_needs_plan(dir->limit_bytes, dir->planned_limit_bytes,
                                                    dir->planned_deletions_count > 0);

            is_known &= dir->planned_limit_bytes > 0;
            needs_execute |= needs_plan;
            if (dir->planned_limit_bytes > 0 && (needs_plan || resumes_cleanup))
                print_limit_preview(cli, broker, dir);
        }
        reply_free(&reply);
    }
    if (!is_known)
        cli_error(cli,
                  "warning: broker %" PRId32 " does not say what the limit deletes; that needs Penstock 1.0 "
                  "or later, working disks, and DESCRIBE on the cluster",
                  broker);
    return needs_execute || !is_known;
}
