/* Creates the first SASL user, for --user. */
#include "client/cli/access/certs_internal.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/password.h"
#include "client/cli/core/print.h"
#include "common/auth/scram.h"

#include <string.h>

void certs_print_created_user(const struct certs *certs)
{
    char path[PATH_MAX];

    out_dir_path(&certs->dir, certs->user, ".properties", path);
    if (certs->cli.json)
        cli_print_done(&certs->cli, "created", "user", certs->user);
    else if (!certs->cli.quiet)
        cli_printf(stdout, "created %s, with the credentials of %s\n", path, certs->user);
}

bool certs_make_user(const struct certs *certs)
{
    char password[PASSWORD_GENERATED_LENGTH + 1];
    const struct offline_user user = {.data = certs->metadata_dir,
                                      .node = 1,
                                      .name = certs->user,
                                      .password = password,
                                      .iterations = SCRAM_ITERATIONS_MAX};
    bool made;

    password_generate(password);
    made =
        offline_user_alter(&certs->cli, &user) && certs_write_client_settings(certs, certs->user, password);
    explicit_bzero(password, sizeof password);
    if (made && certs->cli.dry_run)
        cli_print_preview(&certs->cli, "create the user in", "directory", certs->metadata_dir, 0, NULL);
    else if (made)
        certs_print_created_user(certs);
    return made;
}
