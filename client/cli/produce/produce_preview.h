/* Checks the records of a dry run as the producer would.  Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_PREVIEW_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_PREVIEW_H

#include "client/cli/core/cli.h"

/* All zeros at first. */
struct produce_preview {
    const struct pst_topics
        *topics; /* fetched when a record first names its partition; for pst_result_free */
};

/* Fails if the record is too large, or if its topic exists and lacks its partition. */
pst_err_t produce_preview_check(struct produce_preview *preview, const struct cli *cli,
                                const struct pst_record *record, struct pst_error *error);

#endif
