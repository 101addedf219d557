/* The one file that penstock cluster promote or replace writes for a new machine, and that penstock cluster
 * join installs.  It has the node's settings and the files that they name, keys and passwords among them, as
 * Java properties:
 *
 *     penstock.join=1
 *     path=/etc/penstock/penstock.properties
 *     settings=BASE64
 *     required=BASE64:PATH      a file that the node needs in exactly this form
 *     file=BASE64:PATH          a file of which the machine may have its own version
 *     end=true                  shows that the copy is complete
 *
 * Main thread. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_JOIN_FILE_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_JOIN_FILE_H

#include "client/cli/core/node_list.h"
#include "common/buf.h"

#include <limits.h>

#define JOIN_FILE_BYTES_MAX (64u << 20)

/* Appends a join file for settings that belong at `path`.  Returns false after printing an error if a file
 * that they name cannot be read. */
bool join_file_format(const struct cli *cli, const char *path, const struct buf *settings, struct buf *to);

/* Returns `ret`, the path of a node's join file beside this machine's settings `file`. */
const char *join_file_path(const char *file, int32_t node_id, char ret[PATH_MAX]);
/* Writes that file, readable only by the caller.  `directory` is a data directory of this machine's node.
 * Returns false after printing an error. */
bool join_file_save(const struct cli *cli, const char *file, const char *directory, int32_t node_id,
                    const struct buf *settings);
/* Prints the command that installs that file on the node's machine. */
void join_file_print_command(const struct cli *cli, const char *file, const struct listed_node *node);

/* Copies the path, and appends the settings.  Returns false if `text` is not a whole join file. */
bool join_file_parse(struct str text, char ret_path[PATH_MAX], struct buf *ret_settings);

typedef bool (*join_file_fn)(void *arg, const char *path, const struct buf *content, bool is_required);
/* Calls `fn` for each file that the settings name.  Stops and returns false if `fn` does, or if memory runs
 * out. */
bool join_file_each(struct str text, join_file_fn fn, void *arg);

#endif
