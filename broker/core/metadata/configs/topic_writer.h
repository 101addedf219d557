/* Tells a log who may write to it, from the settings of the mirror and of undelete. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TOPIC_WRITER_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_TOPIC_WRITER_H

#include "broker/core/log/log.h"
#include "protocol/mirror_setting.h"

/* Sets `writer`, had_source and `refusal`, and turns off a copy's retention, because its start follows the
 * source's. No producer waits for a copy, and the mirror fetches again what a power loss takes, so it is not
 * durable until its promotion. The caller has set is_closed and is_durable. */
static inline void topic_writer_resolve(enum mirror_stage stage, struct log_config *config)
{
    config->writer = stage == MIRROR_STAGE_COPYING     ? LOG_WRITER_SOURCE
                     : stage == MIRROR_STAGE_PROMOTING ? LOG_WRITER_HANDOVER
                                                       : LOG_WRITER_CLIENTS;
    config->is_durable &= !mirror_stage_is_copy(stage);
    config->had_source = stage == MIRROR_STAGE_PROMOTED;
    if (mirror_stage_is_copy(stage))
        config->retention_ms = config->retention_bytes = -1;
    if (mirror_stage_is_copy(stage))
        config->refusal = "the topic is a copy of another cluster's topic: write to that cluster, or run "
                          "penstock mirror promote";
    else if (config->is_closed && config->refusal == NULL)
        config->refusal = "the topic is closed until penstock undelete has finished";
}

#endif
