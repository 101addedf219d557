/* What a topic's records can be looked up by. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_INDEXED_FIELDS_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_INDEXED_FIELDS_H

#include "broker/core/metadata/configs/config_check.h"

struct metadata_image;

#define INDEXED_FIELDS_BYTES (EXTRA_VALUE_BYTES_MAX + 64)

/* Returns the list of penstock.index, and for the topics of a queue also the headers by which its jobs are
 * found. The result is never null, and is in the image or in `room`. */
struct str indexed_fields_of(const struct metadata_image *image, struct str topic,
                             char room[INDEXED_FIELDS_BYTES]);

#endif
