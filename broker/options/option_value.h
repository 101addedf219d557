/* One option: what it may be, and how its text is read, kept and written. */
#ifndef PENSTOCK_BROKER_OPTIONS_OPTION_VALUE_H
#define PENSTOCK_BROKER_OPTIONS_OPTION_VALUE_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

enum option_type {
    OPTION_TYPE_BOOL,
    OPTION_TYPE_INT,
    OPTION_TYPE_DOUBLE,
    OPTION_TYPE_STR,
};

enum option_flags {
    RELOADABLE = 1,           /* a SIGHUP takes it over */
    DYNAMIC = RELOADABLE | 2, /* and so does IncrementalAlterConfigs: what Kafka lists as dynamic */
    LIST = 4,                 /* a STR of parts with commas between them */
    ALTERED = DYNAMIC | 8,    /* not listed as a setting until it is altered, as in Kafka */
    NOT_ZERO = 16,            /* an INT that may be negative but not 0 */
    ANY_CASE = 32,            /* a STR whose words may be in capitals; kept as the table spells them */
    CAPPED = 64,              /* an INT that may be given above its maximum, and then is that */
    SECRET = 128,             /* never printed, logged or told to clients */
    NO_DEFAULT = 256,         /* a STR that Kafka shows as null while it is not set */
    PLUGIN = 512, /* of Kafka's authorizer, which alone knows it: clients are told that it is set */

    PER_LISTENER = 1024,                       /* a listener may have its own: see listener_options.h */
    PER_MECHANISM = PER_LISTENER | 2048,       /* and so may each of its SASL mechanisms */
    MECHANISM_ONLY = PER_MECHANISM | 4096,     /* it counts nowhere else */
    ONE_BROKER = DYNAMIC | 8192,               /* altered for one broker, never for all */
    STORE = ONE_BROKER | PER_LISTENER | 16384, /* of keys and certificates: altered for one listener of it */

    NO_EFFECT = 1 << 20, /* only shown to clients; kafka_keys.def says why */
};

struct option_row {
    const char *key;
    enum option_type type;
    int64_t initial;          /* BOOL, INT */
    const char *initial_text; /* STR */
    double initial_double;
    int64_t min;
    int64_t max;
    unsigned flags;
    const char *unit;  /* "": none */
    const char *words; /* a STR's, with commas between them; "": it may be anything */
    const char *text;
    size_t offset; /* in struct broker_options */
};

union option_value {
    bool flag;
    int64_t number;
    double real;
    char *text; /* on the heap */
};

/* As Kafka reads every value: without blanks at its ends. */
struct str option_trim(struct str value);
/* Whether the text is one of the row's words; *ret: the word as the table spells it. */
bool option_find_word(const struct option_row *row, struct str text, struct str *ret);

/* How messages name a setting: "error: file:12: key=text: ..." */
struct option_source {
    const char *where; /* "file:12", "--set" */
    const char *key;
    struct str text; /* as it was written; not printed for a SECRET */
};

/* Reads a value; a message names one that is refused or changed.  PST_INVALID, PST_NOMEM: *ret is untouched.
 */
MUST_CHECK enum pst_status option_value_read(const struct option_row *row, struct str text,
                                             const struct option_source *source, union option_value *ret,
                                             struct buf *messages);
/* Begins a line: "error: file:12: key=text: " */
void option_begin_message(const struct option_row *row, const struct option_source *source, const char *kind,
                          struct buf *messages);
/* "true", "42", "…" */
void option_value_format(const struct option_row *row, union option_value value, struct buf *out);
/* "1 to 9 ms, or -1" */
void option_put_range(const struct option_row *row, const char *unit, struct buf *out);

#endif
