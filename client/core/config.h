/* What the library derives from a client's configuration, which protocol/settings/client_config.h defines.
 *
 * Threads: a config belongs to the application.  A client has a private, immutable copy that any thread
 * may read. */
#ifndef PENSTOCK_CLIENT_CORE_CONFIG_H
#define PENSTOCK_CLIENT_CORE_CONFIG_H

#include "client/core/error.h"
#include "protocol/settings/client_config.h"

/* Turns a result of protocol/settings into the library's. */
pst_err_t config_result(enum pst_status status, const struct config_error *fault, struct pst_error *error);

/* Makes a copy and resolves the settings that depend on each other.  For example, idempotence is disabled
 * if acks, retries or the in-flight limit rule it out, unless it was enabled explicitly.  Can fail with
 * PST_ERR_INVALID_CONFIG or PST_ERR_NO_MEMORY. */
pst_err_t config_settle(const struct pst_config *config, struct pst_config **ret, struct pst_error *error);

/* Returns the pause before a retry, from retry.backoff.ms up to retry.backoff.max.ms. */
int64_t config_backoff_us(const struct pst_config *config, unsigned earlier_failures);
/* Returns -1, 0 or 1. */
int16_t config_acks(const struct pst_config *config);
/* Returns the level for the codec in compression.type, as common/codec/compress.h counts it. */
int config_compress_level(const struct pst_config *config);

#endif
