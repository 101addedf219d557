/* Names the stored settings that have no effect on this broker, such as those that a later Kafka has left in
 * a data directory. Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_IGNORED_SETTINGS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_IGNORED_SETTINGS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"

/* Logs a warning for each, however many there are. Called at startup. */
void ignored_settings_log(const struct metadata_image *image, const struct broker_options *options);

#endif
