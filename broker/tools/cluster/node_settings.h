/* Reads, edits and installs the text of a node's settings file.  Comments and the order of the other lines
 * stay.  A failed allocation shows in the status of the buffer.  Main thread. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_SETTINGS_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_SETTINGS_H

#include "broker/core/log/files/meta_properties.h"
#include "client/cli/core/out_dir.h"

#define NODE_SETTINGS_BYTES_MAX (1u << 20)
#define NODE_ROOT_DATA_DIR      "/var/lib/penstock"
/* The suffix of the settings file that a machine had as a single node. */
#define NODE_SINGLE_SUFFIX      ".single"

/* Appends a file to `text`.  Returns false after printing an error. */
bool node_settings_read(const struct cli *cli, const char *path, struct buf *text);
/* Copies the key's last value, trimmed, and returns `ret`.  It is "" if the key is not set. */
const char *node_settings_get(const struct buf *text, const char *key, char ret[PATH_MAX]);
/* Appends `lines`, and removes the earlier lines with their keys. */
void node_settings_merge(struct buf *text, struct str lines);
void node_settings_set(struct buf *text, const char *key, const char *value);
/* `keys` is a comma-separated list. */
void node_settings_remove(struct buf *text, const char *keys);
/* Takes KEY=VALUE as penstockd --set does.  Returns false if `pair` has another form. */
bool node_settings_set_pair(struct buf *text, const char *pair);
/* Appends metadata.log.dir and log.dirs as one comma-separated list, and a NUL. */
void node_settings_list_dirs(const struct buf *text, struct buf *to);
/* Prints a warning if the settings need something that no file can bring to another machine. */
void node_settings_warn_of_environment(const struct cli *cli, const struct buf *text);

/* Makes `path` absolute, and resolves its links if it exists.  Returns false after printing an error. */
bool node_path_resolve(const struct cli *cli, const char *path, char ret[PATH_MAX]);
/* Joins the two in `to`, and returns that.  A path that is too long becomes "". */
const char *node_path_with(const char *path, const char *suffix, char to[PATH_MAX]);

/* Finds the data directory with the metadata of the node whose `file` has `text`.  `given` is the directory
 * that the user has named, or NULL.  Returns false after printing an error. */
bool node_data_find(const struct cli *cli, const char *file, const struct buf *text, const char *given,
                    char ret[PATH_MAX], struct stat *ret_owner, struct meta_properties *ret_meta);

/* Replaces the absolute `path` atomically and durably, and creates its directories.  Only the node's user,
 * the owner of `reader`, can read a new file.  If `reader` is NULL, only the caller can.  An existing file
 * keeps its owner and mode. Returns false after printing an error. */
bool node_file_install(const struct cli *cli, const char *path, const struct stat *reader,
                       const struct buf *content);

#endif
