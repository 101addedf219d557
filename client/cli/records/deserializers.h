/* The flags -s, -r and --proto: decodes keys and values before they are printed. Main thread only. */
#ifndef PENSTOCK_CLIENT_CLI_RECORDS_DESERIALIZERS_H
#define PENSTOCK_CLIENT_CLI_RECORDS_DESERIALIZERS_H

#include "client/cli/core/cli.h"
#include "protocol/decode/decoder.h"

#define NO_REGISTRY "no schema registry is known; add --registry URL"

struct deserializers {
    const struct cli *cli;   /* set by deserializers_open, if anything is to be decoded */
    const char *names[2];    /* by enum record_part: a format or a pack string; NULL: print the bytes */
    const char *registry;    /* -r */
    const char *proto;       /* --proto */
    const char *messages[2]; /* --key-message and --message */
    uint64_t failures;       /* keys and values that could not be decoded */
    /* The failures for which the caller drops the record's output and reports `problem`.  They do not count
     * in `failures`. */
    enum { REFUSES_NOTHING, REFUSES_REGISTRY_PROBLEMS, REFUSES_ALL_PROBLEMS } refuses;
    bool may_lack_registry;   /* without a registry, a value that names a schema is only a bad record */
    const char *problem;      /* such a failure of the last record, or NULL; valid until the next record */
    bool is_registry_problem; /* the cause of `problem` is a failed or missing registry */

    /* private */
    char problem_text[SCHEMA_PROBLEM_BYTES + 128];
    const char *packs[2];
    bool has_reported_guess[2];
    bool is_by_default[2]; /* no flag has asked for it, so a failure only leaves the bytes as they are */
    bool has_reported_default;
    bool has_sought_registry;
    int64_t wasted_us[2]; /* in lookups that no flag has asked for, and that have decoded nothing */
    struct proto_topics *proto_topics;
    struct decoder decoder;
    struct buf texts[2];
};

/* A key or value for printing. Its views are valid until the next record. */
struct deserialized {
    struct str text; /* one line of JSON, or what a pack string gives; null: print the bytes */
    bool is_json;
    struct decoded decoded; /* for the schema and the problem */
};

/* Opens the registry at `url`, or if that is NULL the one that cli_choose_registry finds. *ret is NULL if
 * there is none. Returns CLI_OK, or CLI_USAGE or CLI_FAILED after printing an error. */
int cli_open_schema_cache(const struct cli *cli, const char *url, struct schema_cache **ret);

/* Stores the format of one -s flag for the key, the value or both, and returns it. Returns NULL after
 * printing an error if an earlier flag has chosen another one. */
const char *cli_choose_format(const struct cli *cli, const char *flag, const char **key, const char **value);

/* Takes the value of -s. Returns false after printing an error. */
bool deserializers_choose(struct deserializers *it, const struct cli *cli, const char *flag);
/* Call once the command line is read. Returns CLI_OK, or CLI_USAGE or CLI_FAILED after printing an error. */
int deserializers_open(struct deserializers *it, const struct cli *cli);
/* Like deserializers_open, for records that go to standard output. At a terminal and without -J, it also
 * decodes each key and value that has a schema and no format from -s. That never fails the command: what
 * cannot be decoded stays as it is, with one note. The registry is sought at the first schema ID, and given
 * up if it is slow. */
int deserializers_open_for_output(struct deserializers *it, const struct cli *cli);
/* From now on decodes only these parts, and refuses all their problems.  Call it after deserializers_open. */
void deserializers_require(struct deserializers *it, bool needs_key, bool needs_value);
/* Reports how many failures there were, and frees everything. */
void deserializers_close(struct deserializers *it);

/* Borrows the message's bytes. */
struct record record_of_message(const struct pst_message *message);
/* For a table: returns the decoded key or value, which is valid until the next call, or else its bytes.
 * `topic` is the one for which the record was written. Also works if nothing is to be decoded. */
struct str deserializers_show(struct deserializers *it, const char *topic, int32_t partition,
                              const struct record *record, enum record_part part);
/* Returns the registry's schemas, or NULL if there is no registry. The first call looks for it, which blocks.
 */
struct schema_cache *deserializers_registry(struct deserializers *it, const struct cli *cli);
/* May wait for the registry. Reports the first failures on standard error. */
void deserializers_run(struct deserializers *it, const struct pst_message *message,
                       struct deserialized ret[2]);

#endif
