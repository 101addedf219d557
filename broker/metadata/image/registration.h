/* What a broker says of itself when it joins. */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_REGISTRATION_H
#define PENSTOCK_BROKER_METADATA_IMAGE_REGISTRATION_H

#include "broker/metadata/image/image.h"

#include <sys/stat.h>

#define DIRECTORIES_MAX 64u /* of a broker */

struct metadata_registration {
    const struct metadata_endpoint *endpoints; /* advertised */
    unsigned endpoint_count;
    const struct uuid *directories; /* directory.id of each online log directory */
    unsigned directory_count;
    struct str rack; /* null: none */
    bool unclean;    /* the last stop was not clean: every partition we lead gets a new leader epoch */
    /* The epoch under which this broker stopped cleanly, as all log directories say; -1: it did not, or never
     * ran.  Controllers take replicas of any other epoch for incomplete. */
    int64_t previous_broker_epoch;
    /* The locked file of the log directory that holds the metadata (see incarnation.h); zeroed: unknown. */
    struct stat lock;
};

#endif
