/* penstock partitions: moves replicas between brokers, and elects leaders. */
#include "client/cli/cluster/moves.h"

#define IDS_MAX 256

static const char usage[] =
    "usage: penstock partitions rebalance [TOPIC]...\n"
    "       penstock partitions replicate (TOPIC... | --all) -r N\n"
    "       penstock partitions move TOPIC... (--to ID,... | --replicas ID,...)\n"
    "       penstock partitions elect [TOPIC]... [--unclean]\n"
    "       penstock partitions status\n"
    "       penstock partitions wait\n"
    "       penstock partitions cancel [TOPIC]...\n"
    "\n"
    "TOPIC:0,1 selects some partitions of a topic.  Without --execute, the commands only show their plan.\n"
    "\n"
    "rebalance spreads each partition over the racks, and evens out the brokers' replicas and leaders with\n"
    "few copies.  replicate changes the replication factor.  elect makes the first replica the leader.\n"
    "For a partition without a leader, it shows each replica's log and what an election with --unclean\n"
    "would lose.\n"
    "\n"
    "A command waits for its moves and then removes its throttle.  Ctrl-C cancels the unfinished moves.\n"
    "If the command is killed, they continue: status shows them, and wait or cancel ends them and the\n"
    "throttle.\n";

static const char examples[] =
    "  penstock partitions rebalance\n"
    "  penstock partitions rebalance --throttle 50MB --execute\n"
    "  penstock partitions replicate orders -r 1\n"
    "  penstock partitions move orders:0,1 --to 1 --execute\n"
    "  penstock partitions elect --execute\n"
    "  penstock partitions wait --throttle 200MB      # speeds up the moves in progress\n";

struct partitions_command {
    struct cli cli;
    struct move_goal goal;
    int32_t ids[IDS_MAX];
    int64_t factor;
    int64_t throttle_bytes;
    bool all, unclean;
};

static bool take_broker_ids(struct partitions_command *command, const char *value, struct broker_ids *ret)
{
    struct str list = str_of(value), item;
    int64_t id;

    *ret = (struct broker_ids){command->ids, 0};
    while (str_next_item(&list, &item)) {
        if (!str_parse_i64(item, &id) || id < 0 || id > INT32_MAX || ret->count == IDS_MAX ||
            broker_ids_has(*ret, (int32_t)id)) {
            cli_error(&command->cli, "%s: expected up to %d different broker ids, such as 1,2,3", value,
                      IDS_MAX);
            return false;
        }
        command->ids[ret->count++] = (int32_t)id;
    }
    return true;
}

static bool take_target_brokers(void *arg, const char *value)
{
    struct partitions_command *command = arg;

    return take_broker_ids(command, value, &command->goal.only);
}

static bool take_exact_replicas(void *arg, const char *value)
{
    struct partitions_command *command = arg;

    return take_broker_ids(command, value, &command->goal.exactly);
}

static const struct cli_flag flags[] = {
    {0, "throttle", "SIZE", CLI_SIZE(struct partitions_command, throttle_bytes, 1000, INT64_MAX),
     "rebalance,replicate,move,wait", "the most that a broker copies per second, such as 50MB"},
    {'r', "replication-factor", "N", CLI_NUMBER(struct partitions_command, factor, 1, IDS_MAX), "replicate",
     "the new number of replicas"},
    {'a', "all", NULL, CLI_SWITCH(struct partitions_command, all), "replicate",
     "every topic that has fewer replicas, including the internal ones"},
    {0, "to", "ID,...", CLI_CALL(take_target_brokers), "move", "the brokers that may hold the partitions"},
    {0, "replicas", "ID,...", CLI_CALL(take_exact_replicas), "move",
     "the exact replicas, with the preferred leader first"},
    {0, "force", NULL, CLI_SWITCH(struct partitions_command, goal.is_forced), "rebalance,replicate,move",
     "move even if the brokers' settings cannot be compared"},
    {0, "unclean", NULL, CLI_SWITCH(struct partitions_command, unclean), "elect",
     "give partitions without a leader the most complete replica that is online; an absent one may have "
     "more"},
};

static struct move_request move_request_of(struct partitions_command *command)
{
    return (struct move_request){&command->cli, command->cli.argv + 1, command->cli.argc - 1,
                                 command->cli.execute, command->throttle_bytes};
}

static int run_move_goal(struct partitions_command *command)
{
    const struct move_request request = move_request_of(command);

    return moves_run(&request, &command->goal);
}

static int partitions_rebalance(void *arg)
{
    struct partitions_command *command = arg;

    command->goal.rebalances = true;
    return run_move_goal(command);
}

static int partitions_replicate(void *arg)
{
    struct partitions_command *command = arg;

    if (command->factor == 0 || command->all == (command->cli.argc > 1))
        return cli_usage(&command->cli, "replicate needs -r N, and either topics or --all");
    command->goal.factor = command->factor;
    command->goal.keeps_higher_factor = command->all;
    return run_move_goal(command);
}

static int partitions_move(void *arg)
{
    struct partitions_command *command = arg;

    if ((command->goal.only.count > 0) == (command->goal.exactly.count > 0))
        return cli_usage(&command->cli, "move needs either --to or --replicas");
    return run_move_goal(command);
}

static int partitions_elect(void *arg)
{
    struct partitions_command *command = arg;
    const struct move_request request = move_request_of(command);

    return moves_elect(&request, command->unclean);
}

static int partitions_status(void *arg)
{
    return moves_status(arg);
}

static int partitions_wait(void *arg)
{
    const struct move_request request = move_request_of(arg);

    return moves_wait(&request);
}

static int partitions_cancel(void *arg)
{
    const struct move_request request = move_request_of(arg);

    return moves_cancel(&request);
}

static const struct cli_verb verbs[] = {{"rebalance", "[TOPIC]...", partitions_rebalance},
                                        {"replicate", "[TOPIC]...", partitions_replicate},
                                        {"move", "TOPIC...", partitions_move},
                                        {"elect", "[TOPIC]...", partitions_elect},
                                        {"status", "", partitions_status},
                                        {"wait", "", partitions_wait},
                                        {"cancel", "[TOPIC]...", partitions_cancel},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {
    .command = "partitions", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_partitions(int argc, char **argv)
{
    struct partitions_command command = {0};

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
