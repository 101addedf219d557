/* The broker's properties file from an earlier run of `penstock certs`, which the user may have edited. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_BROKER_FILE_H
#define PENSTOCK_CLIENT_CLI_CORE_BROKER_FILE_H

#include "client/cli/core/out_dir.h"

struct broker_file {
    struct buf text; /* empty if there is no such file */
    bool has_sasl;
    bool has_custom_listeners;       /* several listeners, or one that `penstock certs` would not write */
    bool has_one_tls_listener;       /* the last line of listeners has only one, on any address */
    char host[256];                  /* of the only advertised listener, IPv6 in brackets; "" if unknown */
    int64_t port;                    /* of the same listener; 0 if unknown */
    char log_dirs[PATH_MAX];         /* "" if not set */
    char metadata_log_dir[PATH_MAX]; /* "" if not set */
};

/* Reads NAME.properties if it exists.  Returns false after printing an error.  The caller frees ret->text in
 * both cases. */
bool broker_file_read(const struct out_dir *dir, const char *name, struct broker_file *ret);

/* Reads the files at `paths` as one, as penstockd does with several -c.  Returns like broker_file_read. */
bool broker_file_read_paths(const struct cli *cli, const char *const *paths, unsigned count,
                            struct broker_file *ret);

/* Appends the file's text to `to`, with the settings of `keys` (a comma-separated list) taken from `fresh`
 * instead.  A key that `fresh` lacks is removed. */
void broker_file_merge(const struct broker_file *file, struct str fresh, struct str keys, struct buf *to);

#endif
