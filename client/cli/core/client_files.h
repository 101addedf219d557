/* One user's connection settings, in the formats that clients read:
 *
 *     NAME.properties   Java's clients and tools, and penstock -F
 *     NAME.kcat         kcat -F, and everything else built on librdkafka
 *     NAME.json         the keyword arguments of kafka-python */
#ifndef PENSTOCK_CLIENT_CLI_CORE_CLIENT_FILES_H
#define PENSTOCK_CLIENT_CLI_CORE_CLIENT_FILES_H

#include "client/cli/core/node_list.h"
#include "client/cli/core/out_dir.h"

struct client_files {
    const char *name;      /* passes out_dir_check_name */
    const char *bootstrap; /* HOST:PORT,... */
    bool tls;
    const char *ca_path;   /* PEM; NULL: the system's CAs */
    const char *key_path;  /* PEM with the key and its certificate; NULL: none */
    const char *mechanism; /* SCRAM-SHA-512 or SCRAM-SHA-256; NULL: no SASL */
    const char *password;  /* from password_generate, so it needs no quoting */
    /* URL,... or NULL. Only NAME.properties gets it: the readers of the other files refuse unknown keys, and
     * some of them comments too. */
    const char *registry;
};

/* Writes the three files. Only the owner can read them if they hold a password. Returns false after
 * printing an error. */
bool client_files_write(const struct out_dir *dir, const struct client_files *files);

/* Replaces the servers in the files of all users in a directory.  `servers` is HOST:PORT,...  The file at the
 * path `except` belongs to another cluster.  Returns false after printing an error. */
bool client_files_set_servers(const struct cli *cli, const char *directory, const char *servers,
                              const char *except);
/* Replaces one server in those files that list it.  Returns false after printing an error. */
bool client_files_move_server(const struct cli *cli, const char *directory, const struct listed_node *from,
                              const struct listed_node *to);

/* Appends KEY=VALUE, escaped for Java. */
void client_files_put_property(struct buf *to, const char *key, const char *value);
/* Appends only the value and the end of the line. */
void client_files_put_value(struct buf *to, struct str value);

#endif
