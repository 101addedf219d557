/* Kafka's command line tools, for scripts that call them.  Their standard output is that of Kafka 4.3, and
 * every failure has the exit status 1.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_KAFKA_TOOLS_H
#define PENSTOCK_CLIENT_CLI_KAFKA_TOOLS_H

#include "client/cli/core/cli.h"
#include "common/str.h"
#include "common/text/regex.h"

/* For a struct cli_syntax.  A saved profile never applies. */
#define KAFKA_TOOL(name)                                                                                     \
    .command = (name), .usage = usage, .examples = examples, .without = "P", .is_kafka_tool = true

#define TOOL_SETTINGS_MAX 64

/* The values of a flag that may be repeated.  The strings are borrowed, and the owner frees `at`. */
struct tool_words {
    const char **at;
    size_t count, capacity;
};

/* Returns false after printing an error. */
bool tool_add_word(const struct cli *cli, struct tool_words *words, const char *word);

/* Like cli_read, but requires --bootstrap-server and refuses arguments that are not flags. */
int tool_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg);
/* The same for a tool that takes such arguments. */
int tool_read_with_words(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg);
/* Runs the verb whose flag was given.  The table of flags begins with one row for each verb, in
 * their order. */
int tool_run_action(struct cli *cli, void *arg);
/* Connects.  The caller frees the result with pst_result_free.  Returns NULL after printing an error. */
const struct pst_cluster *tool_describe_cluster(struct cli *cli);
/* Compiles the value of --topic.  Sets *ret to NULL if `topic` is NULL.  Returns false after printing an
 * error. */
bool tool_compile_topics(const struct cli *cli, const char *topic, struct regex **ret);
/* Returns the width that a column needs to hold `cell` too. */
int tool_widen(int width, const char *cell);
/* Like cli_set, but keeps a value that the user has given. */
bool tool_set_default(const struct cli *cli, const char *key, const char *value);
/* Stores the value of --property KEY=VALUE in `arg`, by the row that is named KEY.  A switch takes true or
 * false, and its `value` is NULL.  Returns false after printing an error. */
bool tool_set_property(const struct cli *cli, const struct cli_flag *rows, size_t count, const char *pair,
                       void *arg);
/* Cuts *rest at its first `separator` outside square brackets, and returns the part before it, trimmed.
 * *rest becomes the remainder, or NULL if there is no separator. */
char *tool_cut(char **rest, char separator);

int kafka_topics(int argc, char **argv);
int kafka_configs(int argc, char **argv);
int kafka_broker_api_versions(int argc, char **argv);
int kafka_console_producer(int argc, char **argv);
int kafka_console_consumer(int argc, char **argv);
int kafka_consumer_groups(int argc, char **argv);
int kafka_acls(int argc, char **argv);
int kafka_get_offsets(int argc, char **argv);
int kafka_cluster(int argc, char **argv);
int kafka_metadata_quorum(int argc, char **argv);
int confluent_cub(int argc, char **argv);

#endif
