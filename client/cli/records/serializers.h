/* The flags -s, -r and --*-schema of `penstock produce`: encodes JSON keys and values. Main thread only. */
#ifndef PENSTOCK_CLIENT_CLI_RECORDS_SERIALIZERS_H
#define PENSTOCK_CLIENT_CLI_RECORDS_SERIALIZERS_H

#include "client/cli/core/cli.h"
#include "client/cli/records/json_record.h"
#include "protocol/decode/encoder.h"

struct serializers {
    struct serializer {
        const char *format; /* the three flags; NULL: not given */
        const char *schema;
        const char *message;

        /* private */
        struct schema_choice choice;
        struct schema *found; /* for the next three, so that one run keeps to one version */
        struct buf found_topic;
        int32_t found_id;
        struct schema_id found_in_header; /* zero: no header has chosen it */
        struct buf bytes;
    } parts[2];           /* by enum record_part */
    const char *registry; /* -r */
    struct buf problem;
    struct buf warning; /* about the first ambiguous value of the run; empty until then */

    /* private */
    struct schema_cache *cache;
    struct buf quoted;
};

/* Takes the value of -s. Returns false after printing an error. */
bool serializers_choose(struct serializers *it, const struct cli *cli, const char *flag);
/* Call once the command line is read. Returns CLI_OK, or CLI_USAGE or CLI_FAILED after printing an error. */
int serializers_open(struct serializers *it, const struct cli *cli);
void serializers_close(struct serializers *it);
/* Whether the flags ask to encode this part. Call after serializers_open. */
bool serializer_encodes(const struct serializer *it);

/* Replaces the key and the value with their encodings, which are valid until the next call. `line` is NULL
 * without -J, and otherwise holds the record. May wait for the registry. Returns false after setting
 * `problem`. */
bool serializers_run(struct serializers *it, struct pst_record *record, struct json_record *line);

#endif
