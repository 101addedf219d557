/* What the files of `penstock acls` share: entries in a person's words.
 *
 *     allow alice read,write topic orders payments --host 10.0.0.1 */
#ifndef PENSTOCK_CLIENT_CLI_ACLS_H
#define PENSTOCK_CLIENT_CLI_ACLS_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

struct acls {
    struct cli cli;
    const char *hosts;          /* -H: a list; NULL: everywhere */
    const char *topic;          /* -t */
    const char *group;          /* -G */
    bool only_allow, only_deny; /* delete */
    bool prefix;                /* names are beginnings */
};

/* What the words after the verb are about.  Texts live until acl_words_free. */
struct acl_words {
    char *principal;     /* "User:alice" */
    unsigned operations; /* a bit for each; 0: not said */
    int resource;        /* enum pst_acl_resource; PST_ACL_RESOURCE_ANY: not said */
    const char *const *names;
    int name_count;
    char **hosts; /* as brokers write addresses; NULL: not said */
    int host_count;
};

/* whole: nothing may be left out, and the operations must fit the resource.  CLI_OK or CLI_USAGE, which has
 * been explained. */
int acl_words_read(const struct acls *acls, bool whole, struct acl_words *ret);
void acl_words_free(struct acl_words *words);

/* The same words for an entry, such that they can be typed again. */
void acl_words_print(const struct pst_acl *acl, FILE *out);

/* Writes its fields into an open JSON object. */
void acl_put_json(struct buf *json, const struct pst_acl *acl);
/* As cli_complain_error; says what to do where permissions are off. */
void acls_complain(const struct acls *acls, const char *what, const struct pst_error *error);

/* `penstock acls check`. */
int acls_check(void *arg);

#endif
