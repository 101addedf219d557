/* What the sub-commands of `penstock` share: options, output, errors.
 *
 * Exit codes: 0 done, 1 something failed, 2 the command line is wrong.  main.c checks for all commands
 * whether standard output could be written. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_CLI_H
#define PENSTOCK_CLIENT_CLI_CORE_CLI_H

#include "client/cli/core/flags.h"
#include "client/include/penstock/penstock.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum {
    CLI_OK = 0,
    CLI_FAILED = 1,
    CLI_USAGE = 2,
    CLI_HELP = -1, /* from cli_read: help was printed, which ends as CLI_OK does */
};

#define CLI_TIMEOUT_MS 30000 /* of one call, once a broker has answered */
#define CLI_CONNECT_MS 5000  /* for that first answer; request.timeout.ms or max.block.ms change it */

/* What a command does: list in "topics list".  `words` follow it, as the help writes them: "TOPIC COUNT",
 * "TOPIC...", "[GROUP]...", or "". */
struct cli_verb {
    const char *name;
    const char *words;
    int (*run)(void *arg); /* returns the exit code */
};
#define CLI_VERBS_MAX 16

/* What may stand on a command's line. */
struct cli_syntax {
    const char *command;  /* "topics" */
    const char *usage;    /* the help above the flags */
    const char *examples; /* the help below them */
    const struct cli_flag *flags;
    size_t flag_count;            /* at most 64 */
    const char *without;          /* letters of the common options that mean nothing to it; NULL: none */
    const struct cli_verb *verbs; /* ends with a NULL name; NULL: it has none */
};

/* Options every sub-command takes, unless its syntax is without them. */
struct cli {
    const char *command; /* "topics" */
    const struct cli_syntax *syntax;
    struct pst_config *config;
    struct pst_client *client;   /* by cli_connect */
    bool json;                   /* -J */
    bool quiet;                  /* -q */
    bool help;                   /* -h */
    bool broker_named;           /* -b */
    uint64_t given;              /* own options, a bit for each row of the syntax */
    struct cli_watcher *watcher; /* connect.c */
    char **keys;                 /* of the client's settings that -X and -F give */
    int key_count;
    int argc; /* what is left, beginning with the first word that is no option */
    char **argv;
};

struct cli_command {
    const char *name;
    const char *summary;
    int (*run)(int argc, char **argv); /* argv[0] is the command's name */
};

extern const struct cli_command cli_commands[]; /* ends with a NULL name */

/* Reads the common options (-b, -F, -X, -J, -q, -t, -h) and the command's own; words that are no options, and
 * all after "--", are collected in argv.  Returns CLI_OK to go on, or how to end (the reason, or the help,
 * was printed).  `arg` receives the flags.  A cli->config that is there already keeps its settings; else it
 * must be NULL. */
int cli_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg);
/* Runs the verb that the first word names, after checking its words and options. */
int cli_run_verb(struct cli *cli, void *arg);
/* The name that was probably meant; NULL: none is like it. */
const char *cli_guess(const char *word, const char *const *names, size_t count);
/* Prints the help for the flags that all commands share. */
void cli_print_common_flags(FILE *out);

/* Sets a client setting.  False: the error was printed. */
bool cli_set(const struct cli *cli, const char *key, const char *value);
/* For CLI_CALL in a command whose struct begins with its struct cli: sets acks, and disables idempotence
 * unless it is "all". */
bool cli_set_acks(void *cli, const char *acks);
/* -X KEY=VALUE, and -F FILE: client.properties as Java's clients have it.  False: complained. */
bool cli_set_pair(struct cli *cli, const char *pair);
bool cli_load_settings(struct cli *cli, const char *path);
/* Whether one of them has set this key. */
bool cli_has_setting(const struct cli *cli, const char *key);
void cli_forget_settings(struct cli *cli);
/* Makes cli->client and waits for a broker to answer.  From here on a thread says, without -q, when brokers
 * cannot be reached.  False: the reason was printed. */
bool cli_connect(struct cli *cli);
/* Whether the settings log in as this user. */
bool cli_logs_in_as(const struct cli *cli, const char *user);
/* Whether a missing topic is created when a client asks for it. */
bool cli_makes_topics(const struct cli *cli);
/* How many partitions the topic has.  False: the reason was printed. */
bool cli_partition_count(const struct cli *cli, const char *topic, int32_t *ret_count);
void cli_disconnect(struct cli *cli);
/* Disconnects and frees. */
void cli_end(struct cli *cli);

/* "penstock COMMAND: …" on stderr: one line, with control characters escaped. */
void cli_complain(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A hint for a person at a terminal: not printed with -q or -J. */
void cli_remark(const struct cli *cli, const char *text);
/* "penstock COMMAND: orders 1: TEXT (NAME)", and what to do about it where that is known.  text NULL: the
 * code's own.  format: what it is about. */
void cli_complain_code(const struct cli *cli, pst_err_t code, const char *text, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for a failed library call. */
void cli_complain_error(const struct cli *cli, const char *what, const struct pst_error *error);
/* Asks at a terminal before a risky step.  True if the reply is yes, or if standard input or standard error
 * is not a terminal. */
bool cli_confirm(const struct cli *cli, const char *question);
/* A wrong word on the command line; returns CLI_USAGE. */
int cli_usage(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A whole number within [min, max]; false: complained. */
bool cli_number(const struct cli *cli, const char *name, const char *text, int64_t min, int64_t max,
                int64_t *ret);

/* What was done to what: "created orders", or {"topic":"orders","outcome":"created"}.  Nothing with -q. */
void cli_tell_done(const struct cli *cli, const char *done, const char *kind, const char *name);

/* Progress of long work, on a terminal and without -q only. */
struct cli_progress {
    bool shown;
    int64_t started_us;
    int64_t next_us;
};
void cli_progress_start(struct cli_progress *progress, const struct cli *cli);
/* `part` of `whole` is done, in any unit; whole 0: not known. */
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
int cli_records(int argc, char **argv);
int cli_perf(int argc, char **argv);
int cli_dump(int argc, char **argv);
int cli_du(int argc, char **argv);
int cli_recover(int argc, char **argv);
int cli_cluster(int argc, char **argv);
int cli_users(int argc, char **argv);
int cli_acls(int argc, char **argv);
int cli_quotas(int argc, char **argv);
int cli_doctor(int argc, char **argv);
int cli_certs(int argc, char **argv);

#endif
