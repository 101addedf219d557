#include "client/cli/cluster/cluster_losses.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/losses.h"
#include "protocol/txn_marker.h"

#include <inttypes.h>

#define LOSSES_ARENA_BYTES (256u << 20)
#define LOSSES_WAIT_MS     10000 /* for each broker */
#define DISMISS_COMMAND    "penstock cluster losses --dismiss"

struct losses_command {
    struct cli *cli;
    struct cli_sender sender;
    struct cluster_losses losses;
    bool is_complete; /* every broker that was asked has listed its losses */
};

/* After a success, the caller frees losses.arena. */
static bool begin_losses_command(struct cli *cli, struct losses_command *ret)
{
    *ret = (struct losses_command){
        .cli = cli,
        .sender = cli_sender_of(cli, LOSSES_WAIT_MS),
        .losses = {.sender = &ret->sender.base, .arena = arena_new(LOSSES_ARENA_BYTES)},
        .is_complete = true};
    if (ret->losses.arena == NULL)
        cli_error(cli, "out of memory");
    return ret->losses.arena != NULL;
}

static void ask_for_losses(struct losses_command *command, int32_t broker)
{
    enum kafka_error error;

    command->sender.base.problem = NULL;
    error = cluster_losses_add(&command->losses, broker);
    if (error == KAFKA_NONE)
        return;
    command->is_complete = false;
    cli_error(command->cli, "the losses of broker %" PRId32 " are not known: %s", broker,
              error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? "you need DESCRIBE on the cluster"
              : command->sender.base.problem != NULL      ? command->sender.base.problem
                                                          : kafka_error_text(error));
}

static void add_loss_row(const struct reported_loss *loss, const char *digest)
{
    json_put_text(table_json(), "problem", str_of(health_check_name(CHECK_RECORDS_LOST)));
    reported_loss_put_json(table_json(), loss);
    json_put_text(table_json(), "digest", str_of(digest));
    table_str(loss->facts->partition);
    table_number(loss->facts->first_offset);
    table_number(loss->facts->end_offset - 1);
    table_number(loss->broker);
    table_time(loss->facts->time_ms);
    table_str(loss->facts->reason);
    table_end_row();
}

static bool may_have_left_gap(const struct cluster_losses *losses)
{
    for (size_t i = 0; i < losses->count; i++)
        if (str_equal_text(losses->at[i].facts->cause, "end_missing") ||
            str_equal_text(losses->at[i].facts->cause, "folder_missing"))
            return true;
    return false;
}

static void print_loss_list(const struct losses_command *command)
{
    const struct cluster_losses *losses = &command->losses;
    char digest[LOSSES_DIGEST_BYTES];

    if (losses->count == 0)
        return;
    cluster_losses_digest(losses, digest);
    if (!command->cli->json)
        puts("lost records:");
    table_begin(command->cli, "PARTITION,>FIRST,>LAST,>BROKER,FOUND,REASON");
    for (size_t i = 0; i < losses->count; i++)
        add_loss_row(&losses->at[i], digest);
    table_end();
    if (command->cli->json)
        return;
    if (may_have_left_gap(losses))
        puts("  After a crash, later offsets may be lost too. New records follow after a gap.\n"
             "  " GAP_MARKER_CLIENTS_TEXT ".");
    printf("  When you have dealt with these losses, run `" DISMISS_COMMAND " %s`\n", digest);
}

void cluster_print_losses(struct cli *cli, const struct cluster_health *brokers)
{
    struct losses_command command;

    if (!begin_losses_command(cli, &command))
        return;
    for (size_t i = 0; i < brokers->broker_count; i++)
        if (!str_is_null(broker_health_detail(brokers->brokers[i].health, CHECK_RECORDS_LOST)))
            ask_for_losses(&command, brokers->brokers[i].id);
    print_loss_list(&command);
    arena_free(command.losses.arena);
}

static const char *explain_failed_dismissal(enum kafka_error error)
{
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "you need ALTER on the cluster";
    if (error == KAFKA_KAFKA_STORAGE_ERROR)
        return "a log directory has failed, is stalled or is full; see penstock cluster status";
    return kafka_error_text(error);
}

static int dismiss_seen_losses(const struct losses_command *command, const char *seen_digest)
{
    char digest[LOSSES_DIGEST_BYTES];
    struct cli *cli = command->cli;
    enum kafka_error error;
    int32_t broker;

    if (strcmp(seen_digest, cluster_losses_digest(&command->losses, digest)) != 0) {
        print_loss_list(command);
        cli_error(cli,
                  "nothing was dismissed, because %s is not the digest of the present losses; check their "
                  "list again",
                  seen_digest);
        return CLI_FAILED;
    }
    if (cli->dry_run) {
        print_loss_list(command);
        cli_print_preview(cli, "dismiss", "digest", digest, 0, NULL);
        return CLI_OK;
    }
    error = cluster_losses_dismiss(&command->losses, &broker);
    if (error != KAFKA_NONE) {
        cli_error(cli, "broker %" PRId32 " has not dismissed its losses: %s", broker,
                  explain_failed_dismissal(error));
        return CLI_FAILED;
    }
    if (cli->json) {
        json_put_number(json_line_begin(), "dismissed", (int64_t)command->losses.count);
        json_line_end(stdout);
    } else if (!cli->quiet) {
        printf("dismissed %zu %s\n", command->losses.count, command->losses.count == 1 ? "loss" : "losses");
    }
    return CLI_OK;
}

static int show_or_dismiss_losses(struct losses_command *command, const struct pst_cluster *cluster,
                                  const char *digest)
{
    for (size_t i = 0; i < cluster->broker_count; i++)
        ask_for_losses(command, cluster->brokers[i].id);
    if (digest != NULL && command->losses.count > 0)
        return dismiss_seen_losses(command, digest);
    print_loss_list(command);
    if (command->losses.count == 0 && command->is_complete && !command->cli->json && !command->cli->quiet)
        puts("no running broker lists a loss");
    return command->is_complete ? CLI_OK : CLI_FAILED;
}

int cluster_run_losses(struct cli *cli, const char *digest)
{
    const struct pst_cluster *cluster;
    struct losses_command command;
    struct pst_error error;
    int code = CLI_FAILED;

    if (!cli_connect(cli) || !begin_losses_command(cli, &command))
        return CLI_FAILED;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) == 0) {
        code = show_or_dismiss_losses(&command, cluster, digest);
        pst_result_free(cluster);
    } else {
        cli_report_error(cli, "losses", &error);
    }
    arena_free(command.losses.arena);
    return code;
}
