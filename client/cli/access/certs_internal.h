/* The state of one run of penstock certs, and the steps that its files share.  A function that returns false
 * has printed an error.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_CERTS_INTERNAL_H
#define PENSTOCK_CLIENT_CLI_ACCESS_CERTS_INTERNAL_H

#include "client/cli/access/issuer.h"
#include "client/cli/core/broker_file.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/client_files.h"

#include <limits.h>
#include <sys/stat.h>

#define CA_DAYS            3650
#define CERTIFICATE_DAYS   730
#define PEM_BYTES_MAX      65536u
#define CERTS_DEFAULT_PORT 9093
#define SETTINGS_FILES_MAX 16u

struct certs {
    struct cli cli;
    const char *broker, *client; /* names of the certificates to create, or NULL */
    const char *user;            /* the first SASL user; NULL if clients authenticate with certificates */
    const char *hosts;           /* the broker's host names and addresses */
    char *given_hosts;           /* those of --host; owned */
    struct buf known_hosts;
    const char *data;            /* --data, or NULL */
    char data_path[PATH_MAX];    /* absolute paths with commas; "" if the run sets no log.dirs */
    char metadata_dir[PATH_MAX]; /* the directory that gets the user */
    bool is_metadata_separate;   /* metadata_dir is the broker's metadata.log.dir, and not in data_path */
    struct stat data_owner;      /* of --data; all zero without the flag */
    struct broker_file old;      /* the settings from an earlier run */
    bool host_given, port_given;
    const char *node_text, *cluster_id;       /* --nodes and --cluster-id, or NULL */
    const char *bootstrap;                    /* the addresses of a cluster; NULL for a single broker */
    const char *settings[SETTINGS_FILES_MAX]; /* --settings */
    unsigned settings_count;
    int64_t days;
    int64_t port;
    bool replace;
    struct out_dir dir;
    struct identity ca;
};

/* ---- certs_settings.c ---- */

/* Checks for existing files before anything is written. */
bool certs_check_no_files(const struct certs *certs, const char *name, const char *option);
void certs_put_broker_settings(const struct certs *certs, const char *name, struct buf *to);
/* If `password` is NULL, the client authenticates with its certificate. */
bool certs_write_client_settings(const struct certs *certs, const char *name, const char *password);
/* The broker's user must be able to read the key: through the group of /etc/penstock, or as the owner of
 * --data. */
bool certs_write_broker_files(const struct certs *certs, const char *name, const struct buf *pem);

/* ---- certs_signing.c ---- */

bool certs_load_or_create_ca(struct certs *certs);
bool certs_make_identity(struct certs *certs, enum identity_use use, const char *name);
void certs_close(struct certs *certs);

/* ---- certs_user.c ---- */

void certs_print_created_user(const struct certs *certs);
bool certs_make_user(const struct certs *certs);

/* ---- certs_nodes.c ---- */

/* A new client's certificate may be for a cluster that an earlier run has set up. */
void certs_warn_of_cluster_in_directory(const struct certs *certs);
int certs_run_for_nodes(struct certs *certs);

#endif
