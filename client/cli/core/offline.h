/* The entry points of broker/tools: the commands that work on a broker's files instead of sending requests.
 * They are declared here, so that the tools can use the command line's flags and output while client/
 * includes nothing of broker/. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OFFLINE_H
#define PENSTOCK_CLIENT_CLI_CORE_OFFLINE_H

#include "client/cli/core/node_list.h"
#include "client/cli/core/out_dir.h"

#include <limits.h>

/* Whole commands, as in struct cli_command. */
int cli_dump(int argc, char **argv);
int cli_recover(int argc, char **argv);
int cli_restore(int argc, char **argv);
int cli_undelete(int argc, char **argv);
int cli_bucket(int argc, char **argv);

/* Copies the directory of a comma-separated list that has the metadata. If none has, takes one that a broker
 * has used, which offline_user_alter refuses, or else the first. */
void offline_find_metadata(const char *log_dirs, char ret[PATH_MAX]);
/* Returns true if a broker has used the directory as its metadata.log.dir, but never as one of log.dirs. */
bool offline_has_only_metadata(const char *dir);

/* Returns the static name of the topic setting whose default is this broker option, or NULL. */
const char *topic_setting_of_option(const char *key);

struct offline_user {
    const char *data; /* the directory, which may be new */
    int32_t node;     /* the node.id to record in a new directory */
    const char *name;
    int mechanism;        /* enum pst_scram_mechanism; 0: all of them */
    const char *password; /* NULL deletes the user */
    int32_t iterations;
    /* May be NULL.  Except in a dry run, it gets the bit 1 << mechanism for each credential that the user
     * had. */
    unsigned *ret_mechanisms;
};

/* Changes SCRAM credentials in a data directory that no broker is using. A dry run only checks that none is.
 * Returns false after printing an error. */
bool offline_user_alter(const struct cli *cli, const struct offline_user *user);

/* The strings are the flags of the same names.  They may be NULL. */
struct promote_request {
    const char *nodes, *certs, *controllers;
    const char *file;       /* -c */
    int64_t throttle_bytes; /* per second; 0: none */
    bool dry_run;
};

/* Prepares the data directory of a stopped standalone broker to found a cluster. Returns the exit status. */
int promote_directory(const struct cli *cli, const char *directory, const struct promote_request *request);

/* Does the whole promotion of the node that runs with request->file.  `directory` may be NULL.  Returns the
 * exit status. */
int promote_node(struct cli *cli, const char *directory, const struct promote_request *request);

struct replace_request {
    const char *node;                     /* ID@HOST[:PORT] */
    const char *file, *certs, *directory; /* as for promote_node; they may be NULL */
    bool is_address_only;
};

/* Writes the join file of a machine that replaces another node, and its address into request->file.  Returns
 * the exit status. */
int replace_node(const struct cli *cli, const struct replace_request *request);

/* If the settings of `node` in the directory of penstock certs have another address, corrects that there, in
 * the files of `nodes`, and in the clients' files.  dir->replace must be set.  Returns false after printing
 * an error. */
bool offline_move_node(const struct out_dir *dir, const struct node_list *nodes,
                       const struct listed_node *node);

#define JOIN_PAIRS_MAX 64u

struct join_request {
    const char *file;                  /* where the settings go; NULL: where the first node has them */
    const char *pairs[JOIN_PAIRS_MAX]; /* KEY=VALUE */
    unsigned pair_count;
};

/* Installs a file of promote_node or replace_node on this machine.  `source` is its path, or "-".  Returns
 * the exit status. */
int join_cluster(const struct cli *cli, const char *source, const struct join_request *request);

/* Prepares the directories of a stopped node to found a new quorum. The directories are the arguments after
 * the verb. Returns the exit status. */
int recover_quorum(const struct cli *cli, bool is_alone, bool dry_run);

#endif
