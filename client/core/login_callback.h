/* Gets SASL credentials from the application's pst_login_fn. */
#ifndef PENSTOCK_CLIENT_CORE_LOGIN_CALLBACK_H
#define PENSTOCK_CLIENT_CORE_LOGIN_CALLBACK_H

#include "client/core/error.h"
#include "protocol/link/sasl.h"
#include "protocol/settings/client_config.h"

/* Returns PST_INVALID if the settings contain credentials too, or PST_NOMEM. */
enum pst_status login_callback_open(const struct pst_config *config, struct token_source **ret,
                                    struct config_error *error);

#endif
