#include "broker/core/api/group/group_feature.h"

#include "broker/core/metadata/image/record_versions.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/lookup.h"

enum kafka_error call_check_feature(struct call *call, const char *feature)
{
    const struct metadata_image *image;

    if (!in_cluster(call->env->peers))
        return KAFKA_NONE;
    image = call_image(call);
    if (image == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    return metadata_feature_level(image, str_of(feature)) > 0 ? KAFKA_NONE : KAFKA_UNSUPPORTED_VERSION;
}

struct group_feature_change {
    struct metadata_op op;
    struct metadata_feature_update update;
    struct call *call;
    api_handler next;
};

/* After an error the groups are served all the same, and the next member that joins tries again. */
static void on_group_feature_finalized(struct metadata_op *op)
{
    const struct group_feature_change *change = CONTAINER_OF(op, struct group_feature_change, op);

    change->next(change->call);
}

static void finalize_group_feature(struct call *call)
{
    struct group_feature_change *change = call->state;

    metadata_update_features(call->env->metadata, &change->update, 1, false, call->arena, &change->op);
}

void call_with_feature(struct call *call, const char *feature, api_handler next)
{
    const struct metadata_image *image = in_cluster(call->env->peers) ? NULL : call_image(call);
    struct group_feature_change *change = NULL;

    if (image != NULL && metadata_feature_level(image, str_of(feature)) == 0 &&
        !image_has_kafka3_levels(image))
        change = arena_alloc(call->arena, sizeof *change);
    if (change == NULL) {
        next(call);
        return;
    }
    *change = (struct group_feature_change){.op.done = on_group_feature_finalized,
                                            .update = {str_of(feature), 1, METADATA_FEATURE_UPGRADE},
                                            .call = call,
                                            .next = next};
    call->state = change;
    call_on_control(call, finalize_group_feature);
}
