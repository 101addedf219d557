/* The records in the broker's files at the end of a life, and which of them a power cut has taken.
 *
 * This reads the simulated disk, and uses nothing of the broker's recovery. A cut takes the first batch of a
 * log that it does not leave intact, and all later ones, because recovery ends the log there
 * (broker/core/log/FILES.md). The journal may still have such batches, so nothing here may excuse the loss of
 * a record that was synced. The results last until the life's process ends. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_STORED_LOGS_H
#define PENSTOCK_TESTS_SIM_BROKER_STORED_LOGS_H

#include "protocol/message.h"
#include "protocol/record_batch.h"

struct stored_record {
    struct record record;
    struct record_batch_info batch;
    const uint8_t *batch_bytes;
    bool is_taken;
};

struct stored_log {
    char partition[32];
    int64_t end;      /* before the cut */
    int64_t kept_end; /* the cut has taken the offsets from here on; INT64_MAX if none */
    struct stored_record *records;
    unsigned count;
};

#define FOR_EACH_STORED(name, log)                                                                           \
    for (const struct stored_record *name = (log)->records; name != NULL;                                    \
         name = name + 1 < (log)->records + (log)->count ? name + 1 : NULL)

/* The callback of crash_disk_watched_image. */
void stored_logs_note_image(const char *name, const char *image_path, int newest_fd);
/* Reads the data directory. For a power cut, call it after the image is written and before that replaces the
 * directory. */
void stored_logs_read(const char *root, bool is_cut);

/* Returns NULL beyond the last log. */
const struct stored_log *stored_log_at(unsigned index);
/* The log of the topic's only partition. It is empty if the topic has no files. */
const struct stored_log *stored_log_of(const char *topic);

bool stored_is_control(const struct stored_record *stored);
/* Returns a null string without such a header. */
struct str stored_header(const struct stored_record *stored, const char *key);
/* Returns the id of a client's record or job, or UINT32_MAX. */
unsigned stored_id(const struct stored_record *stored);
/* Decodes a coordinator's record. Returns false for a marker, a tombstone or another type. `ret_key` may be
 * NULL. The results last until the next call. */
bool stored_decode(const struct stored_record *stored, uint16_t type, const struct message_schema *key_schema,
                   void *ret_key, const struct message_schema *value_schema, void *ret_value);

#endif
