#include "client/cli/core/header_flag.h"

bool header_flag_add(const struct cli *cli, const char *pair, struct pst_header headers[HEADER_FLAGS_MAX],
                     size_t *count)
{
    const char *equals = strchr(pair, '=');

    if (*count == HEADER_FLAGS_MAX) {
        cli_error(cli, "-H %s: at most %d headers can be given", pair, HEADER_FLAGS_MAX);
        return false;
    }
    if (equals == NULL &&
        (pair[0] == '\0' || strchr(pair, ':') != NULL)) { /* as curl and rpk write a value */
        cli_error(cli, "-H %s: expected NAME=VALUE", pair);
        return false;
    }
    headers[(*count)++] =
        equals == NULL ? (struct pst_header){pair, strlen(pair), NULL, 0}
                       : (struct pst_header){pair, (size_t)(equals - pair), equals + 1, strlen(equals + 1)};
    return true;
}
