/* Keeps a default that limits deletion in effect when it goes missing from a broker's settings.
 *
 * The metadata has a record for each broker and each such option whose value keeps more than the built-in
 * default. So the record comes along wherever the data goes. A broker on which the option is not set at all
 * uses the recorded value that keeps the most, until the operator sets the option or confirms the built-in
 * default with CLEANUP_CONFIRM_COMMAND. server/retention/defaults_recorder.h writes the records.
 *
 * A kept default only ever keeps records. So a missing cleanup policy becomes the empty one, even if the
 * recorded policy is "compact".
 *
 * Thread: control, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_KEPT_DEFAULTS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_KEPT_DEFAULTS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"

/* A broker's options and the metadata, both borrowed. */
struct kept_defaults {
    const struct broker_options *file;
    const struct metadata_image *image;
    int32_t node_id;
};

#define KEPT_RETENTION_KEY "log.retention.ms"
/* The record of a broker whose data was kept longer than the built-in default allows, for an unknown time. */
#define KEPT_UNKNOWN       "unknown"
/* The record of a broker for which the operator has confirmed the built-in default. */
#define KEPT_CONFIRMED     "confirmed"
/* The record of a broker whose dynamic setting has the value. A dynamic setting cannot go missing, so its
 * deletion confirms the built-in default for that broker. */
#define KEPT_DYNAMIC       "dynamic"
/* Takes the place of an option's key in the record that says how much is known of a broker's defaults. */
#define KEPT_STATE_KEY     "state"
#define KEPT_NAME_BYTES    128

/* Returns the key of the option with this index, or NULL after the last one. Any thread. */
const char *kept_default_key(unsigned index);
/* Returns true if the file, a dynamic setting of the broker or a cluster default sets the option. Any
 * thread. */
bool kept_default_is_written(const struct kept_defaults *kept, const char *key);

enum own_default { OWN_DEFAULT_NOT_SET, OWN_DEFAULT_KEEPS_NO_MORE, OWN_DEFAULT_KEEPS_MORE };

/* Compares the value of the broker's own dynamic setting, or else of its file, with the built-in default.
 * `out` must be empty, and gets the record's value. A cluster default needs no record, because the metadata
 * has it. */
enum own_default kept_default_of_broker(const struct kept_defaults *kept, const char *key, struct buf *out);

/* Sets the options that have gone missing in `options`, and logs a warning for them. */
void kept_defaults_apply(const struct kept_defaults *kept, struct broker_options *options);
/* Appends what has gone missing and what the operator can do, or nothing. `has_old_records` adds the finding
 * of server/retention/old_records.h that is not recorded yet. Any thread. */
void kept_defaults_describe(const struct kept_defaults *kept, bool has_old_records, struct buf *out);

/* ---- the records, which are hidden cluster-wide broker settings. Any thread ---- */

struct kept_record {
    int32_t node_id;
    struct str key; /* of the option, or KEPT_STATE_KEY */
    struct str value;
};

/* Returns the name of the cluster-wide setting, written to `room`. */
struct str kept_record_name(int32_t node_id, struct str key, char room[KEPT_NAME_BYTES]);
/* Returns a null string if there is no such record. */
struct str kept_record_value(const struct metadata_image *image, int32_t node_id, const char *key);
/* Iterates over all records. Start with *cursor = 0; returns false at the end. */
bool kept_record_next(const struct metadata_image *image, unsigned *cursor, struct kept_record *ret);
/* Returns true if the delta changes the record of an option. */
bool kept_records_changed(const struct metadata_image *image, const struct metadata_delta *delta);
/* Returns true from the operator's confirmation until a broker has changed the records accordingly. */
bool kept_defaults_are_confirmed(const struct metadata_image *image);

#endif
