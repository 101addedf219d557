/* Shared by the files of `penstock acls`, which parses and prints ACLs in this form:
 *
 *     allow alice read,write topic orders payments --host 10.0.0.1 */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_ACLS_H
#define PENSTOCK_CLIENT_CLI_ACCESS_ACLS_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

struct acls {
    struct cli cli;
    char *hosts;                /* -H: a comma-separated list, owned; NULL: any host */
    const char *topic;          /* -t */
    const char *group;          /* -G */
    bool only_allow, only_deny; /* for delete */
    bool prefix;                /* the names are prefixes */
    bool force;                 /* create ACLs that look like mistakes */
};

/* The parsed arguments after the verb. The strings are valid until acl_args_free. */
struct acl_args {
    char *principal;     /* "User:alice" */
    unsigned operations; /* one bit per operation; 0 if not given */
    int resource;        /* enum pst_acl_resource; PST_ACL_RESOURCE_ANY if not given */
    bool is_queue;       /* the resource is a topic, but each name stands for all parts of a queue */
    const char *const *names;
    int name_count;
    char **hosts; /* in the brokers' address format; NULL if not given */
    int host_count;
};

/* Parses the arguments. If `whole` is set, none may be omitted.
 * Returns CLI_OK, CLI_USAGE after printing an error, or CLI_FAILED if memory runs out. */
int acl_args_read(const struct acls *acls, bool whole, struct acl_args *ret);
void acl_args_free(struct acl_args *words);

/* If the ACL has a mistake of acl_flaws.h, prints that after `verdict` and returns true. A doubt about a
 * name only prints a warning. */
bool acls_report_flaw(const struct acls *acls, const char *verdict, const struct pst_acl *acl);

/* Prints an ACL as arguments that can be typed again. */
void acl_args_print(const struct pst_acl *acl, FILE *out);
/* Adds a row to a table with these headings. */
void acl_add_cells(const struct pst_acl *acl);
#define ACL_HEADINGS "PRINCIPAL,PERMISSION,OPERATION,RESOURCE,HOST,NAME"

/* Writes the ACL's fields into an open JSON object. */
void acl_put_json(struct buf *json, const struct pst_acl *acl);
/* Like cli_report_error, but also explains how to enable ACLs if the broker has no authorizer. */
void acls_report_error(const struct acls *acls, const char *what, const struct pst_error *error);

/* Runs `penstock acls check`. */
int acls_check(void *arg);

#endif
