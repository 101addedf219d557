/* The branches of a value's unions, as they are recorded beside its JSON:
 *
 *     {"/items/2/body": {"type": "bytes", "checksum": 1234567890}}
 *
 * A name is a JSON Pointer (RFC 6901). The checksum is that of the JSON value, so it shows whether the value
 * was edited, and finds a value that has moved in its array. Exports hold checksums, so the way to compute
 * them must never change. Thread: only the owner. */
#ifndef PENSTOCK_PROTOCOL_DECODE_AVRO_BRANCHES_H
#define PENSTOCK_PROTOCOL_DECODE_AVRO_BRANCHES_H

#include "common/json/json_tree.h"
#include "protocol/decode/base/schema_walk.h"

/* Appends one member to the open object in `to`. */
void avro_branches_put(struct buf *to, const struct field_path *at, struct str branch,
                       const struct json_node *value);

struct avro_branches {
    const struct json_node *by_pointer; /* NULL: no branches were recorded */
    struct hashmap *by_value;
    struct buf key;
};

/* Borrows `json`, which may be null. Returns false after failing the walk. Always
 * call avro_branches_close. */
bool avro_branches_open(struct avro_branches *it, struct str json, struct schema_walk *walk);
void avro_branches_close(struct avro_branches *it);

struct recorded_branch {
    struct str name; /* null: none */
    bool is_edited;  /* the branch belongs to another value that was in this place */
};

/* Needs `by_pointer`. Counts its work as steps of the walk. */
struct recorded_branch avro_branches_find(struct avro_branches *it, const struct field_path *at,
                                          const struct json_node *value, struct schema_walk *walk);

#endif
