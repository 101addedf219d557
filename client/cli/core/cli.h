/* Flags, output and error reporting that all subcommands of `penstock` share.
 *
 * The exit status is 0 on success, 1 on failure and 2 for a wrong command line. main.c checks for all
 * commands that standard output could be written. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_CLI_H
#define PENSTOCK_CLIENT_CLI_CORE_CLI_H

#include "client/cli/core/flags.h"
#include "client/include/penstock/penstock.h"
#include "common/arena.h"
#include "common/text/units.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum {
    CLI_OK = 0,
    CLI_FAILED = 1,
    CLI_USAGE = 2,
    CLI_HELP = -1, /* cli_read printed the help; the exit status is 0 */
};

#define CLI_TIMEOUT_MS 30000 /* per call, once a broker has responded */
#define CLI_CONNECT_MS 5000  /* for the first response; request.timeout.ms or max.block.ms overrides it */

/* A command's action, such as list in "topics list". `words` describes its arguments as the help does:
 * "TOPIC COUNT", "TOPIC...", "[GROUP]..." or "". */
struct cli_verb {
    const char *name;
    const char *words;
    int (*run)(void *arg); /* returns the exit status */
};

/* The flags, verbs and help of one command. */
struct cli_syntax {
    const char *command;  /* "topics" */
    const char *usage;    /* the help above the flags */
    const char *examples; /* the help below the flags */
    const struct cli_flag *flags;
    size_t flag_count;   /* at most CLI_FLAGS_MAX */
    const char *without; /* letters of the common flags that the command rejects (P: --profile); NULL: none */
    const struct cli_verb *verbs; /* ends with a NULL name; NULL if the command has no verbs */
    bool is_kafka_tool;           /* the common flags have Kafka's names, and no flag has a letter */
};

/* The state that every subcommand has, including the common flags. */
struct cli {
    const char *command; /* "topics" */
    const struct cli_syntax *syntax;
    struct pst_config *config;
    struct pst_client *client; /* created by cli_connect */
    bool json;                 /* -J */
    bool quiet;                /* -q */
    int verbosity;             /* how often -v was given */
    bool help;                 /* -h */
    bool dry_run;              /* --dry-run or --validate-only: the action must change nothing */
    bool validate_only;        /* that spelling, with which some actions print "valid" */
    bool execute;              /* --execute without --dry-run */
    bool broker_named;         /* -b */
    bool has_read_input;       /* the settings came from standard input */
    bool uses_group;           /* the command line asks to read as the group; see cli_commits */
    char address_source[256];  /* the flag, variable or file that gave bootstrap.servers */
    /* the command's own flags that were given, one bit per row of syntax->flags */
    uint64_t given;
    struct event_log *events; /* created by cli_connect */
    struct cli_key {
        char *name;   /* never an alias */
        bool is_flag; /* it came from -X */
    } * keys;         /* the client settings that -X and -F set */
    int key_count;
    /* the flags that chose the cluster, each followed by its value; the strings are borrowed */
    const char **cluster_words;
    size_t cluster_word_count;
    int argc; /* the arguments that are not flags */
    char **argv;
};

struct cli_command {
    const char *name;
    const char *summary;
    int (*run)(int argc, char **argv); /* argv[0] is the command's name */
    const char *task;                  /* begins a group in the help; NULL continues the group */
};

/* Parses the common flags (such as -b, -J and --dry-run) into `cli`, and the command's own flags
 * into `arg`. Other arguments, and everything after "--", are collected in cli->argv. Returns CLI_OK if the
 * command should run; otherwise an error or the help has been printed. cli->config must be NULL or an
 * existing configuration, whose settings are kept. */
int cli_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg);
/* Turns the program's arguments "-b HOST topics list" into "topics -b HOST list", and returns how many words
 * the command has passed.  Call it once, before cli_read. */
int cli_move_command_first(int argc, char **argv);
/* Runs the verb that the first argument names, after checking its arguments and flags. */
int cli_run_verb(struct cli *cli, void *arg);
/* cli_read, cli_run_verb and cli_end, for a command that has nothing else to free. */
int cli_run_command(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg);
/* Returns the name that the user probably meant, or NULL if none is similar. */
const char *cli_guess(const char *word, const char *const *names, size_t count);
/* Prints the help for the flags that all commands share. */
void cli_print_common_flags(FILE *out);
/* Prints the flags with which the user chose the cluster, each after a space, so that a suggested command
 * reaches the same one. Other uses of -X are left out, because they may hold a password. */
void cli_print_cluster_flags(const struct cli *cli, FILE *out);

/* Sets a client setting. Returns false after printing an error. */
bool cli_set(const struct cli *cli, const char *key, const char *value);
/* For CLI_CALL in a command whose struct begins with its struct cli: sets acks, and disables idempotence
 * unless it is "all". */
bool cli_set_acks(void *cli, const char *acks);
/* Apply -X KEY=VALUE and -F FILE (a client.properties in Java's format). Both return false after printing
 * an error. */
bool cli_set_pair(struct cli *cli, const char *pair);
bool cli_load_settings(struct cli *cli, const char *path);
/* Call before reading standard input.  Returns false after printing an error if the settings have used
 * it up. */
bool cli_has_input(const struct cli *cli);
/* Applies a saved profile like a file.  Returns false after printing an error. */
bool cli_load_profile(struct cli *cli, const char *name);
/* Returns whether -X, -F or a profile has set this key. */
bool cli_has_setting(const struct cli *cli, const char *key);
/* Returns whether the command's consumer commits offsets.  A group.id from a file or a profile may be that of
 * an application, so it counts only if `uses_group` is set. */
bool cli_commits(const struct cli *cli);
/* Returns whether the command would commit if enable.auto.commit were true. */
bool cli_reads_as_group(const struct cli *cli);
/* Returns the value of a numeric client setting. */
int64_t cli_setting_number(const struct cli *cli, const char *key);
/* Warns of each key in this list that -X has set.  Files are exempt, because several commands share them.
 * `when` completes the message "... has no effect". */
void cli_warn_of_unused_settings(const struct cli *cli, const char *keys, const char *when);
#define CLI_PRODUCER_SETTINGS                                                                                \
    "acks,batch.size,buffer.memory,compression.type,compression.level,compression.gzip.level,compression."   \
    "lz4.level,"                                                                                             \
    "compression.zstd.level,delivery.timeout.ms,enable.idempotence,linger.ms,max.request.size,partitioner,"  \
    "retries,transaction.timeout.ms,transactional.id"
#define CLI_FETCH_SETTINGS                                                                                   \
    "auto.offset.reset,check.crcs,enable.partition.eof,fetch.max.bytes,fetch.max.wait.ms,fetch.min.bytes,"   \
    "isolation.level,max.partition.fetch.bytes,max.poll.interval.ms"
#define CLI_MEMBER_SETTINGS                                                                                  \
    "group.instance.id,group.protocol,group.remote.assignor,heartbeat.interval.ms,"                          \
    "partition.assignment.strategy,session.timeout.ms"
#define CLI_COMMIT_SETTINGS "auto.commit.interval.ms,enable.auto.commit"
/* Like cli_set, with such a warning if -X has set another value. */
bool cli_override(const struct cli *cli, const char *key, const char *value, const char *when);
void cli_note_address_source(struct cli *cli, const char *source);
void cli_forget_settings(struct cli *cli);
/* Creates cli->client, whose events are printed (event_log.h). */
pst_err_t cli_new_client(struct cli *cli, struct pst_error *error);
/* Returns the timeout for the first response: the smaller of request.timeout.ms and max.block.ms, if the user
 * set either. */
int64_t cli_connect_ms(const struct cli *cli);
/* Prints why no broker has responded, and what to try. */
void cli_report_no_connection(const struct cli *cli, const struct pst_error *error);
/* Creates cli->client and waits for a broker to respond. Returns false after printing an error. */
bool cli_connect(struct cli *cli);
/* Includes an unreachable KDC, whose error has the code of a network failure. */
bool cli_is_login_failure(const struct pst_error *error);
/* Returns false without SASL. The results may be empty, and borrow from the settings and the arena. */
bool cli_find_login(const struct cli *cli, struct arena *arena, struct str *ret_user,
                    struct str *ret_password);
/* Returns whether the client authenticates as this user. */
bool cli_authenticates_as(const struct cli *cli, const char *user);
/* Returns whether a missing topic would be auto-created; true if the broker's setting cannot be read. */
bool cli_auto_creates_topics(const struct cli *cli);
/* Fetches the topic's partition count. Returns false after printing an error. */
bool cli_partition_count(const struct cli *cli, const char *topic, int32_t *ret_count);
void cli_disconnect(struct cli *cli);
/* Disconnects, and frees everything in `cli`. */
void cli_end(struct cli *cli);

/* Prints "penstock COMMAND: ..." on stderr as one line, with control characters escaped. */
void cli_error(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints a hint if stderr is a terminal, except with -q or -J. */
void cli_hint(const struct cli *cli, const char *text);
/* Prints "penstock COMMAND: orders 1: TEXT (NAME)", followed by advice for some error codes. `format`
 * names the subject. If `text` is NULL, the code's standard text is used. */
void cli_report_code(const struct cli *cli, pst_err_t code, const char *text, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for a failed library call. */
void cli_report_error(const struct cli *cli, const char *what, const struct pst_error *error);
/* Asks at a terminal before a risky step.  True if the reply is yes, or if standard input or standard error
 * is not a terminal.  A dry run does not ask. */
bool cli_confirm(const struct cli *cli, const char *prompt);
/* Returns `execute`.  If it is false, tells the user that the command has only shown its plan. */
bool cli_executes(const struct cli *cli, bool execute);
/* Prints an error about the command line, and returns CLI_USAGE. */
int cli_usage(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Parses an integer in [min, max]. Returns false after printing an error. */
bool cli_number(const struct cli *cli, const char *name, const char *text, int64_t min, int64_t max,
                int64_t *ret);

/* Converts a value with a unit, such as the 7d of retention.ms=7d, to the number that the setting takes.
 * Returns `value` or `number`, or NULL after printing an error. */
const char *cli_setting_value(const struct cli *cli, const char *key, const char *value,
                              char number[UNITS_TEXT_BYTES]);
/* Returns false after printing an error if a quota for this entity would apply to nobody. */
bool cli_check_quota_entity(const struct cli *cli, const struct pst_quota_entity *entity);

/* Reports a completed action as "created orders" or {"topic":"orders","outcome":"created"}. Prints nothing
 * with -q. */
void cli_print_done(const struct cli *cli, const char *done, const char *kind, const char *name);

/* Reports what a dry run has left undone, also with -q: "would delete orders: 12 records", or
 * {"topic":"orders","outcome":"would delete","records":12,"dry_run":true}.  `unit` is a plural with an s, or
 * NULL if nothing is counted.  A negative count is unknown. */
void cli_print_preview(const struct cli *cli, const char *verb, const char *kind, const char *name,
                       int64_t count, const char *unit);

/* Calls cli_print_preview with `verb` in a dry run, and otherwise cli_print_done with `done`. */
void cli_print_change(const struct cli *cli, const char *verb, const char *done, const char *kind,
                      const char *name);

/* A progress bar, shown only on a terminal and without -q. */
struct cli_progress {
    bool shown;
    const char *unit; /* what is counted; cli_progress_start sets "records" */
    int64_t started_us;
    int64_t next_us;
};
void cli_progress_start(struct cli_progress *progress, const struct cli *cli);
/* `part` of `whole` is done, in any unit. `whole` is 0 if it is unknown. */
void cli_progress_show(struct cli_progress *progress, uint64_t records, uint64_t bytes, uint64_t part,
                       uint64_t whole);
void cli_progress_end(struct cli_progress *progress);
int64_t cli_now_us(void);

int cli_topics(int argc, char **argv);
int cli_produce(int argc, char **argv);
int cli_consume(int argc, char **argv);
int cli_configs(int argc, char **argv);
int cli_groups(int argc, char **argv);
int cli_offsets(int argc, char **argv);
int cli_find(int argc, char **argv);
int cli_records(int argc, char **argv);
int cli_queues(int argc, char **argv);
int cli_redrive(int argc, char **argv);
int cli_scheduled(int argc, char **argv);
int cli_schemas(int argc, char **argv);
int cli_perf(int argc, char **argv);
int cli_du(int argc, char **argv);
int cli_cluster(int argc, char **argv);
int cli_partitions(int argc, char **argv);
int cli_mirror(int argc, char **argv);
int cli_transactions(int argc, char **argv);
int cli_profiles(int argc, char **argv);
int cli_users(int argc, char **argv);
int cli_acls(int argc, char **argv);
int cli_quotas(int argc, char **argv);
int cli_apply(int argc, char **argv);
int cli_export(int argc, char **argv);
int cli_doctor(int argc, char **argv);
int cli_certs(int argc, char **argv);

/* Runs the tool of Kafka that argv[0] names, such as /usr/bin/kafka-topics.sh, and sets the exit status.
 * Returns false if the name is not "cub" and does not begin with "kafka-". */
bool cli_run_kafka_tool(int argc, char **argv, int *ret_code);

#endif
