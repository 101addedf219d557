/* Gets SASL credentials from the application's pst_login_fn. */
#ifndef PENSTOCK_CLIENT_CORE_LOGIN_CALLBACK_H
#define PENSTOCK_CLIENT_CORE_LOGIN_CALLBACK_H

#include "client/core/config.h"
#include "protocol/link/sasl.h"

/* Returns PST_ERR_INVALID_CONFIG if the settings contain credentials too, or PST_ERR_NO_MEMORY. */
pst_err_t login_callback_open(const struct pst_config *config, struct token_source **ret,
                              struct pst_error *error);

#endif
