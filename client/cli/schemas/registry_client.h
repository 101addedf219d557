/* Sends the requests of `penstock schemas` to one registry. Main thread only.
 *
 * All results live in the client's arena. The program exits with status 1 if memory runs out. */
#ifndef PENSTOCK_CLIENT_CLI_SCHEMAS_REGISTRY_CLIENT_H
#define PENSTOCK_CLIENT_CLI_SCHEMAS_REGISTRY_CLIENT_H

#include "client/cli/core/cli.h"
#include "common/json/json_tree.h"
#include "protocol/decode/schema_fetch.h"

#define REGISTRY_BODY_BYTES_MAX (8u << 20)
#define REGISTRY_PAGE_ITEMS     1000u

struct registry_client {
    const struct cli *cli;
    struct arena *arena; /* borrowed */
    struct registry_settings settings;
    bool is_source; /* of an import */
};

struct registry_reply {
    int status;             /* of HTTP; 0 if there was no usable response */
    struct json_node *json; /* not NULL if the status is 200 */
    struct str problem;
};

/* Takes the settings that -X, -F and the profile have given since the last call. `url` may be NULL. The
 * caller has filled in the other fields. Returns an exit status. */
int registry_client_open(struct registry_client *client, const char *url);

/* Returns `allocated` unless it is NULL. */
void *registry_require_memory(void *allocated);
/* Frees the buffer, and returns a copy of its text. */
const char *registry_keep_text(const struct registry_client *client, struct buf *text);
/* Returns ROOT/SUBJECT and `rest`, or ROOT and `rest` for a null subject. */
const char *registry_path(const struct registry_client *client, const char *root, struct str subject,
                          const char *rest);
/* `version` may be SCHEMA_LATEST. */
const char *registry_version_path(const struct registry_client *client, struct str subject, int64_t version,
                                  const char *query);
const char *registry_id_path(const struct registry_client *client, int64_t id, const char *query);
/* `path` has a query. */
const char *registry_page_path(const struct registry_client *client, const char *path, unsigned offset);

/* Prints nothing. `json` may be NULL. */
struct registry_reply registry_try(const struct registry_client *client, const char *method, const char *path,
                                   const char *json);
void registry_report(const struct registry_client *client, const char *path,
                     const struct registry_reply *reply);

/* The next three functions print an error before they return NULL or false. */
struct json_node *registry_do(const struct registry_client *client, const char *method, const char *path,
                              const char *json);
/* *ret is NULL after status 404. */
bool registry_get_optional(const struct registry_client *client, const char *path, struct json_node **ret);
/* Returns all pages of a list as one array. `path` has a query. */
struct json_node *registry_get_list(const struct registry_client *client, const char *path);

/* Returns 0 unless the node is a positive integer. */
int64_t registry_number(const struct json_node *node);
/* Returns a member's string, or `otherwise`. */
struct str registry_text(const struct json_node *object, const char *name, const char *otherwise);
/* Copies a member, if the object has it. */
void registry_copy_member(struct buf *to, const struct json_node *object, const char *name);

#endif
