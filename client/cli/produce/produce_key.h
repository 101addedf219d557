/* penstock produce --key-field: takes a record's key from its JSON value. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_KEY_H
#define PENSTOCK_CLIENT_CLI_PRODUCE_PRODUCE_KEY_H

#include "client/cli/core/cli.h"
#include "common/buf.h"
#include "common/json/json_path.h"

struct key_field {
    const char *text;   /* the flag's value, which is borrowed; NULL: not given */
    struct buf problem; /* of the last value */

    /* private */
    struct json_path path;
    bool gives_json;
    struct buf key;
};

/* With `gives_json`, a key is the field's JSON, for a schema to encode. Returns CLI_OK, or CLI_USAGE after
 * printing an error. */
int key_field_open(struct key_field *field, const struct cli *cli, bool gives_json);
/* Also accepts a field that was not opened. */
void key_field_close(struct key_field *field);
/* The key is valid until the next call, and as long as `value`. Returns false after setting `problem`. */
bool key_field_read(struct key_field *field, struct str value, struct str *ret);

#endif
