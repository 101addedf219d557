/* Remembers the settings of the source's topics and groups, so that a promotion has them even if the source
 * is lost. The command applies them, because they need a user's permissions, and some do not suit a copy.
 *
 * Each is the cluster-wide broker setting "penstock.config.topic.source.TYPE/RESOURCE/NAME". Its value is "="
 * and the source's value, or "!" and the reason why it is not carried over. A value that begins with "~"
 * is another fact about the source's topic, which the command does not get as a setting. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_SETTINGS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_SETTINGS_H

#include "broker/services/mirror/topic_calls.h"

struct describe_log_dirs_response;
struct describe_log_dirs_response_mirror_setting;

/* These two are calls as in topic_calls.h. They also return false if the source does not respond, or the
 * notes cannot be stored. `is_followed` tells the settings that a copy has already. `segments` has a list of
 * NAME=VALUE for each topic: the source's settings for segments, as the copy has last followed them. */
MUST_CHECK bool source_settings_note_topics(struct topic_batch *batch, const struct str *topics,
                                            const char *const *segments, unsigned count,
                                            bool (*is_followed)(struct str name));
MUST_CHECK bool source_settings_note_groups(struct topic_batch *batch);

/* Returns false if the note is malformed. The result points into it. Thread: any. */
bool source_setting_parse(struct str key, struct str value,
                          struct describe_log_dirs_response_mirror_setting *ret);
/* Iterates, from *cursor = 0, over the keys that no promotion needs any more. Thread: any. */
bool source_settings_next_stale(const struct metadata_image *image, unsigned *cursor, struct str *ret_key);
/* Lists the settings that a copy follows and that the source's topic sets itself, and the items of
 * `segments`. Returns a null string if that is not known. Thread: any. */
struct str source_settings_own_names(const struct metadata_image *image, struct str topic);
/* Returns the topic that a filtered topic reads at the source, or a null string. Thread: any. */
struct str source_settings_link(const struct metadata_image *image, struct str topic);
/* Whether the source's topic is tiered, and its copy is not. Thread: any. */
bool source_settings_lack_tiering(const struct metadata_image *image, struct str topic);
/* Fills in MirrorSettings, whose strings point into the image. Returns false if the arena is full. Thread:
 * any. */
MUST_CHECK bool source_settings_describe(const struct metadata_image *image, struct arena *arena,
                                         struct describe_log_dirs_response *response);

#endif
