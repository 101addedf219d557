/* Compares the brokers' settings for the overview and the metrics, as `penstock cluster status` does.
 *
 * Thread: any that may block; each request may take PEER_CALL_MS. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SETTINGS_HEALTH_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SETTINGS_HEALTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct api_env;
struct metadata_image;

/* Returns whether one of these brokers would delete or expose records that another protects. Returns false if
 * that cannot be found out. Each broker must describe every topic, so the result false is kept for
 * a while. */
bool do_settings_differ(const struct api_env *api, const struct metadata_image *image, const int32_t *brokers,
                        size_t count);

#endif
