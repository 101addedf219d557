/* What penstock restore leaves in a data directory for the broker. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_RESTORE_MARKS_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_RESTORE_MARKS_H

/* The version in meta.properties until the restore has finished. No release of any broker accepts it. */
#define META_VERSION_RESTORING "restoring"
/* While this file exists, the broker starts only with an authorizer. */
#define NEEDS_AUTHORIZER_FILE  "needs-authorizer"

#endif
