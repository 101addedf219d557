#include "client/cli/mirror/missing_access.h"

#include "client/cli/access/acls.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include <stdlib.h>

/* `kind` is "acls" or "users". */
static void print_unknown_access(const struct cli *cli, const char *kind, const char *title, const char *side,
                                 const char *reason)
{
    char text[sizeof(struct pst_error) + 32];
    struct buf *json;

    snprintf(text, sizeof text, "%s: %s", side, reason);
    if (!cli->json) {
        cli_printf(stdout, "missing %s: unknown (%s)\n", title, text);
        return;
    }
    json = json_line_begin();
    json_put_text(json, "type", str_of(kind));
    json_put_text(json, "problem", str_of(text));
    json_line_end(stdout);
}

static const char *explain_source_refusal(enum kafka_error error)
{
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "the mirror's user needs DESCRIBE on the cluster";
    return error == KAFKA_NETWORK_EXCEPTION ? "no response" : kafka_error_text(error);
}

static int compare_whole_acls(const void *a, const void *b)
{
    const struct pst_acl *left = a, *right = b;
    const int orders[] = {strcmp(left->principal, right->principal),
                          left->resource - right->resource,
                          strcmp(left->name, right->name),
                          left->pattern - right->pattern,
                          left->operation - right->operation,
                          left->permission - right->permission,
                          strcmp(left->host, right->host)};

    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        if (orders[i] != 0)
            return orders[i];
    }
    return 0;
}

/* Returns the source's ACLs in order, or NULL if memory runs out. */
static struct pst_acl *sorted_source_acls(struct arena *arena,
                                          const struct describe_log_dirs_response *source)
{
    struct pst_acl *acls = arena_array(arena, (size_t)source->source_acls_count, sizeof *acls);

    for (int32_t i = 0; acls != NULL && i < source->source_acls_count; i++) {
        const struct describe_log_dirs_response_source_acl *acl = &source->source_acls[i];

        acls[i] = (struct pst_acl){.resource = acl->resource_type,
                                   .pattern = acl->pattern_type,
                                   .name = arena_str_dup(arena, acl->resource_name),
                                   .principal = arena_str_dup(arena, acl->principal),
                                   .host = arena_str_dup(arena, acl->host),
                                   .operation = acl->operation,
                                   .permission = acl->permission_type};
        if (acls[i].name == NULL || acls[i].principal == NULL || acls[i].host == NULL)
            return NULL;
    }
    if (acls != NULL)
        qsort(acls, (size_t)source->source_acls_count, sizeof *acls, compare_whole_acls);
    return acls;
}

static void print_missing_acl(const struct cli *cli, const struct pst_acl *acl, bool is_first)
{
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "type", str_of("missing_acl"));
        acl_put_json(json, acl);
        json_line_end(stdout);
        return;
    }
    if (is_first)
        puts("missing ACLs; check each one, and add it with penstock acls:");
    fputs("  ", stdout);
    acl_args_print(acl, stdout);
    putchar('\n');
}

/* Returns false if memory runs out. */
static bool print_acls_not_in(const struct cli *cli, struct arena *arena,
                              const struct describe_log_dirs_response *source, const struct pst_acls *own)
{
    const struct pst_acl *wanted = sorted_source_acls(arena, source);
    struct pst_acl *present = arena_array(arena, own->count, sizeof *present);
    size_t missing = 0;

    if (wanted == NULL || present == NULL)
        return false;
    for (size_t i = 0; i < own->count; i++)
        present[i] = own->acls[i];
    qsort(present, own->count, sizeof *present, compare_whole_acls);
    for (int32_t i = 0; i < source->source_acls_count; i++) {
        if (bsearch(&wanted[i], present, own->count, sizeof *present, compare_whole_acls) == NULL)
            print_missing_acl(cli, &wanted[i], missing++ == 0);
    }
    if (missing == 0 && !cli->json)
        puts("missing ACLs: none");
    return true;
}

/* A cluster without an authorizer has no ACLs. */
static void print_missing_acls(const struct cli *cli, struct arena *arena,
                               const struct describe_log_dirs_response *source)
{
    static const struct pst_acls no_acls;
    const struct pst_acl all = PST_ACL_FILTER_INIT;
    enum kafka_error refusal = source->source_acls_error_code;
    const struct pst_acls *own = NULL;
    struct pst_error error;
    pst_err_t code;

    if (refusal != KAFKA_NONE && refusal != KAFKA_SECURITY_DISABLED) {
        print_unknown_access(cli, "unknown_acls", "ACLs", "at the source", explain_source_refusal(refusal));
        return;
    }
    code = pst_describe_acls(cli->client, &all, CLI_TIMEOUT_MS, &own, &error);
    if (code != 0 && code != KAFKA_SECURITY_DISABLED)
        print_unknown_access(cli, "unknown_acls", "ACLs", "in this cluster", error.text);
    else if (!print_acls_not_in(cli, arena, source, code == 0 ? own : &no_acls))
        print_unknown_access(cli, "unknown_acls", "ACLs", "in this command", "out of memory");
    else if (code != 0 && source->source_acls_count > 0 && !cli->json)
        puts("  This cluster has no authorizer, so every client may do everything.");
    pst_result_free(own);
}

static int compare_name_with_user(const void *name, const void *user)
{
    return str_compare(*(const struct str *)name, str_of(((const struct pst_user *)user)->name));
}

static void print_missing_user(const struct cli *cli, struct str name, bool is_first)
{
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "type", str_of("missing_user"));
        json_put_text(json, "user", name);
        json_line_end(stdout);
        return;
    }
    if (is_first)
        puts("missing users; passwords cannot be copied, so add each one with penstock users create:");
    cli_printf(stdout, "  %.*s\n", STR_FORMAT(name));
}

static void print_missing_users(const struct cli *cli, struct describe_log_dirs_response *source)
{
    const struct pst_users *own;
    struct pst_error error;
    size_t missing = 0;

    if (source->source_users_error_code != KAFKA_NONE) {
        print_unknown_access(cli, "unknown_users", "users", "at the source",
                             explain_source_refusal(source->source_users_error_code));
        return;
    }
    if (pst_describe_users(cli->client, NULL, 0, CLI_TIMEOUT_MS, &own, &error) != 0) {
        print_unknown_access(cli, "unknown_users", "users", "in this cluster", error.text);
        return;
    }
    if (source->source_users_count > 0)
        qsort(source->source_users, (size_t)source->source_users_count, sizeof(struct str),
              str_compare_elements);
    for (int32_t i = 0; i < source->source_users_count; i++) {
        if (own->count == 0 || bsearch(&source->source_users[i], own->users, own->count, sizeof *own->users,
                                       compare_name_with_user) == NULL)
            print_missing_user(cli, source->source_users[i], missing++ == 0);
    }
    if (missing == 0 && !cli->json)
        puts("missing users: none");
    pst_result_free(own);
}

void missing_access_print(const struct cli *cli, struct mirror_status *status, int32_t broker)
{
    struct describe_log_dirs_response source;
    enum kafka_error error = mirror_status_request(status, broker, true, &source);

    if (error != KAFKA_NONE) {
        print_unknown_access(cli, "unknown_acls", "ACLs", "in this cluster", kafka_error_text(error));
        print_unknown_access(cli, "unknown_users", "users", "in this cluster", kafka_error_text(error));
        return;
    }
    print_missing_acls(cli, status->arena, &source);
    print_missing_users(cli, &source);
}
