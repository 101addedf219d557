/* Checks records as the producer would, and sends none.  Main thread; cli must be connected. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_PREVIEW_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_PREVIEW_H

#include "client/cli/core/cli.h"

/* All zeros at first. */
struct produce_preview {
    struct hashmap *topics; /* each is looked up when a record first names one of its partitions */
};

/* Fails if the record is too large, or if its topic lacks its partition, or would be created without it. */
pst_err_t produce_preview_check(struct produce_preview *preview, const struct cli *cli,
                                const struct pst_record *record, struct pst_error *error);
void produce_preview_free(struct produce_preview *preview);

#endif
