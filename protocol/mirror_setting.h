/* The value of the topic setting penstock.mirror: STATE:CLUSTER_ID/TOPIC_ID, with the ids of the source.
 * Thread: any. */
#ifndef PENSTOCK_PROTOCOL_MIRROR_SETTING_H
#define PENSTOCK_PROTOCOL_MIRROR_SETTING_H

#include "common/str.h"
#include "common/uuid.h"

#define MIRROR_SETTING              "penstock.mirror"
#define MIRROR_CLUSTER_ID_BYTES_MAX 255
#define MIRROR_SETTING_BYTES_MAX    (sizeof "promoting:/" + MIRROR_CLUSTER_ID_BYTES_MAX + UUID_TEXT_LENGTH)

enum mirror_stage {
    MIRROR_STAGE_NONE,      /* an ordinary topic */
    MIRROR_STAGE_COPYING,   /* only the source's batches are appended */
    MIRROR_STAGE_PROMOTING, /* only the batches that end the source's producers are appended */
    MIRROR_STAGE_PROMOTED,  /* an ordinary topic again */
};

struct mirror_setting {
    enum mirror_stage stage;
    struct str cluster_id; /* points into the value */
    struct uuid topic_id;  /* zero if the source has no topic ids */
};

/* Whether clients cannot write to a topic in this stage. */
static inline bool mirror_stage_is_copy(enum mirror_stage stage)
{
    return stage == MIRROR_STAGE_COPYING || stage == MIRROR_STAGE_PROMOTING;
}

/* Returns "", "copying", "promoting" or "promoted". */
const char *mirror_stage_name(enum mirror_stage stage);
/* A null or empty value is MIRROR_STAGE_NONE. For a malformed value it returns false, and a copy of no
 * cluster, so that neither clients nor a mirror write to the topic. */
bool mirror_setting_parse(struct str value, struct mirror_setting *ret);
/* Returns the value, written to `room`. Returns a null string if the cluster id is empty or too long. */
struct str mirror_setting_format(const struct mirror_setting *setting, char room[MIRROR_SETTING_BYTES_MAX]);

#endif
