/* One change of a SCRAM credential, which both providers read. The operation's caller owns it. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_ALTERED_CREDENTIAL_H
#define PENSTOCK_BROKER_CORE_METADATA_ALTERED_CREDENTIAL_H

#include "common/str.h"
#include "protocol/error_codes.h"

struct metadata_altered_credential {
    struct str user;
    int8_t mechanism;
    bool remove;
    /* the new credential, which replaces any existing one */
    int32_t iterations;
    struct str salt;
    struct str salted_password; /* from scram_salt_password */
    enum kafka_error error;     /* in and out, as in struct metadata_new_topic */
    const char *error_text;
};

#endif
