/* Compares the ends of topics that both clusters have, and that are no copies, to find records that only one
 * side has.
 *
 * The thread, the memory and the results are those of topic_calls.h. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_ENDS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_ENDS_H

#include "broker/services/mirror/topic_calls.h"

struct source_bounds {
    int64_t start; /* -1 if the source has not told it, like `end` */
    int64_t end;
    int64_t cut; /* where the source has stopped copying from here, or -1 */
};

struct topic_ends {
    /* in */
    const struct metadata_topic *local;
    const struct metadata_response_topic *theirs;
    bool wants_cuts; /* only if the source's topic was promoted as a copy of the local one */
    /* out */
    struct source_bounds *bounds; /* for each of the source's partitions */
    bool is_complete;             /* the source has told them all */
};

/* `listing` has the source's brokers. */
MUST_CHECK bool topic_ends_read(struct topic_batch *batch, const struct metadata_response *listing,
                                struct topic_ends *const *topics, unsigned count);
/* Says which records the source has got since the local topic was promoted, or sets *ret_text to NULL.
 * `is_replaced` means that the source's topic is another one by now. */
MUST_CHECK bool topic_ends_find_late(struct topic_batch *batch, const struct metadata_image *image,
                                     const struct topic_ends *ends, bool is_replaced, const char **ret_text);
/* Says why the local topic may have records that the source lacks, or sets *ret_text to NULL. `is_original`
 * means that the local topic was promoted as a copy of the source's. */
MUST_CHECK bool topic_ends_find_own(struct topic_batch *batch, const struct metadata_image *image,
                                    const struct topic_ends *ends, bool is_original, const char **ret_text);

enum later_promotion { LATER_UNKNOWN, LATER_TIED, LATER_HERE, LATER_AT_SOURCE };

/* If each side was promoted as a copy of the other, the later promotion has the higher cuts. They are tied if
 * the topic got no record between the two. */
enum later_promotion topic_ends_later_promotion(const struct metadata_image *image,
                                                const struct topic_ends *ends);

/* Fills in MirrorCuts, for the other cluster. Returns false if the arena is full. Thread: any. */
MUST_CHECK bool topic_ends_describe_cuts(const struct metadata_image *image, struct arena *arena,
                                         struct describe_log_dirs_response *response);

#endif
