/* The brokers that `penstock cluster drain` has cordoned (protocol/drain_settings.h). Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_DRAINED_BROKERS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_DRAINED_BROKERS_H

#include "broker/core/metadata/image/image.h"
#include "common/arena.h"

bool broker_is_drained(const struct metadata_image *image, int32_t id);
/* A controller's refusal of a replica may blame a cordon, but names neither the broker nor the remedy.
 * Returns such a message with both added, in the arena. Returns any other message as it is. */
struct str add_drain_advice(const struct metadata_image *image, struct str message, struct arena *arena);

#endif
