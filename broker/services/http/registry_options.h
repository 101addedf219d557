/* The daemon's schema.registry.* and penstock.protobuf.* options. Thread: any; none of them can change at run
 * time. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_REGISTRY_OPTIONS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_REGISTRY_OPTIONS_H

#include "broker/core/options/options.h"
#include "protocol/decode/protobuf/proto_topics.h"
#include "protocol/decode/schema_cache.h"

/* Returns PST_INVALID with a `reason` that begins with the option's key. Opens no file. */
MUST_CHECK enum pst_status registry_options_check(const struct broker_options *options, struct buf *reason);
/* Also reads the TLS files, and appends a line "error: ..." on PST_INVALID. */
MUST_CHECK enum pst_status registry_options_check_stores(const struct broker_options *options,
                                                         struct buf *messages);
/* Checks the files, and creates a cache that borrows the options. *ret is NULL if no registry is set. */
MUST_CHECK enum pst_status registry_options_open(const struct broker_options *options,
                                                 struct schema_cache **ret, struct buf *messages);

/* Reads the Protobuf files, and appends a line "error: ..." on PST_INVALID. *ret is NULL if none are set.
 * With a NULL `ret`, it only checks them. */
MUST_CHECK enum pst_status protobuf_options_open(const struct broker_options *options,
                                                 struct proto_topics **ret, struct buf *messages);

#endif
