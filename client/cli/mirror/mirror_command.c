/* penstock mirror: the copies of another cluster's topics. */
#include "client/cli/mirror/mirror_command.h"

static const char usage[] =
    "usage: penstock mirror status [TOPIC]... [--max-lag DURATION]\n"
    "       penstock mirror verify [TOPIC]... --source FILE\n"
    "       penstock mirror promote [TOPIC]... [--idle DURATION | --force] [--allow-no-groups]\n"
    "                               [--timeout DURATION] [--execute]\n"
    "       penstock mirror attach [TOPIC]... [--force] [--execute]\n"
    "\n"
    "A broker with penstock.mirror.source copies the topics of another cluster, with\n"
    "the same offsets.  Without a TOPIC, each action takes all copies.\n"
    "\n"
    "status shows each copy's lag and problems.  Without a TOPIC, it also lists the source's ACLs and\n"
    "users that are missing here.  It exits with 1 if something is not being copied, or its state is not\n"
    "known, and with 3 if a copy is only too far behind for --max-lag.\n"
    "verify reads both clusters, also while the mirror runs, and compares the offsets that both have batch\n"
    "by batch.  It names each partition's first difference, and then exits with 1.  It exits with 3 if\n"
    "a copy has no difference, but does not reach the source's end within ten seconds.\n"
    "promote switches over.  It waits until the copies have all records, no transaction is open and the\n"
    "groups have left the source.  It then copies the groups' offsets once more, applies the\n"
    "source's settings, and makes the topics writable.  If it is interrupted, run it again.\n"
    "attach is for the way back.  It makes topics that both clusters have into copies, which get only the\n"
    "source's newer records.  Both only show their plan unless --execute is given.\n";

static const char examples[] = "  penstock mirror status\n"
                               "  until penstock mirror status orders --max-lag 0s; do sleep 5; done\n"
                               "  penstock mirror verify orders --source source.properties\n"
                               "  penstock mirror promote --execute\n"
                               "  penstock mirror promote orders --force --execute\n"
                               "  penstock mirror attach orders --execute\n";

static const struct cli_flag flags[] = {
    {0, "max-lag", "DURATION", CLI_DURATION(struct mirror_command, max_lag_ms, 0, INT32_MAX), "status",
     "exit with 3 if a copy is this far behind; with 0s, every copy and the offsets of stopped groups must "
     "have caught up"},
    {0, "source", "FILE", CLI_TEXT(struct mirror_command, source_file), "verify",
     "the client settings for the source, such as the file of penstock.mirror.source"},
    {0, "idle", "DURATION", CLI_DURATION(struct mirror_command, idle_ms, 0, INT32_MAX), "promote",
     "how long the source must get no record before its producers count as stopped (default 5s)"},
    {0, "force", NULL, CLI_SWITCH(struct mirror_command, force), "promote,attach",
     "promote: do not wait for the source; records that are not copied yet are lost, and open transactions "
     "are aborted; attach: also take a topic if neither side was a copy of the other"},
    {0, "allow-no-groups", NULL, CLI_SWITCH(struct mirror_command, allows_no_groups), "promote",
     "go on if the source shows no groups, although the mirror's user may only lack the permission"},
    {0, "leave-jobs", NULL, CLI_SWITCH(struct mirror_command, leaves_jobs), "promote",
     "go on although the source has queues or delay topics, whose jobs and waiting records stay there"},
    {0, "timeout", "DURATION", CLI_DURATION(struct mirror_command, timeout_ms, 0, INT32_MAX), "promote",
     "fail if the command still waits after this time (default: no limit)"},
};

static const struct cli_verb verbs[] = {
    {"status", "[TOPIC]...", mirror_run_status},
    {"verify", "[TOPIC]...", mirror_run_verify},
    {"promote", "[TOPIC]...", mirror_run_promote},
    {"attach", "[TOPIC]...", mirror_run_attach},
    {NULL, NULL, NULL},
};

static const struct cli_syntax syntax = {
    .command = "mirror", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_mirror(int argc, char **argv)
{
    struct mirror_command command = {.max_lag_ms = -1, .idle_ms = -1};

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
