/* What a broker reports about itself when it registers. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_REGISTRATION_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_REGISTRATION_H

#include "broker/core/metadata/image/image.h"

#include <sys/stat.h>

#define DIRECTORIES_MAX 64u /* per broker */

struct metadata_registration {
    const struct metadata_endpoint *endpoints; /* the advertised listeners */
    unsigned endpoint_count;
    const struct uuid *directories; /* directory.id of each online log directory */
    unsigned directory_count;
    struct str rack; /* null: none */
    bool unclean;    /* after an unclean shutdown, each partition led here gets a new leader epoch */
    /* The broker epoch of the last clean shutdown, if all log directories agree on it. It is -1 after an
     * unclean shutdown or before the first start. Unless it matches the previous registration, the
     * controllers assume that the replicas may be incomplete. */
    int64_t previous_broker_epoch;
    /* The locked file of the log directory that holds the metadata (see incarnation.h). Zeroed if unknown. */
    struct stat lock;
};

#endif
