/* penstock mirror: the copies of another cluster's topics. */
#include "client/cli/mirror/mirror_command.h"

static const char usage[] =
    "usage: penstock mirror status [TOPIC]... [--max-lag DURATION]\n"
    "       penstock mirror verify [TOPIC]... --source FILE\n"
    "\n"
    "A broker with penstock.mirror.source copies the topics of another cluster, with the same offsets.  "
    "Without\n"
    "a TOPIC, each action takes all copies.\n";

static const char examples[] = "  penstock mirror status\n"
                               "  penstock mirror verify orders --source source.properties\n";

static const struct cli_flag flags[] = {
    {0, "max-lag", "DURATION", CLI_DURATION(struct mirror_command, max_lag_ms, 0, INT32_MAX), "status",
     "also fail if a copy is further behind; 0s demands that every copy has caught up"},
    {0, "source", "FILE", CLI_TEXT(struct mirror_command, source_file), "verify",
     "the client settings for the source, such as the file of penstock.mirror.source"},
};

static const struct cli_verb verbs[] = {
    {NULL, NULL, NULL},
};

static const struct cli_syntax syntax = {
    .command = "mirror", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_mirror(int argc, char **argv)
{
    struct mirror_command command = {.max_lag_ms = -1};
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    cli_end(&command.cli);
    return code;
}
