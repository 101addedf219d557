/* Topics, queues, settings, ACLs and quotas as one sorted list: what a file declares, or what a cluster has.
 * Thread: the owner's. */
#ifndef PENSTOCK_PROTOCOL_OPS_APPLY_ITEMS_H
#define PENSTOCK_PROTOCOL_OPS_APPLY_ITEMS_H

#include "common/arena.h"
#include "common/buf.h"
#include "protocol/acl.h"

#define APPLY_ITEMS_MAX   500000u
#define APPLY_ARENA_BYTES (512u << 20)
#define APPLY_TEXT_BYTES  (1u << 20) /* for a buffer with messages */
#define APPLY_WORD_BYTES  32

/* Bits, so that they form sets. */
enum apply_kind {
    APPLY_TOPIC = 1,
    APPLY_SETTING = 2,
    APPLY_ACL = 4,
    APPLY_QUOTA = 8,
    APPLY_QUEUE = 16,
    APPLY_GROUP = 32, /* one setting of a group */
    APPLY_RULE = 64,  /* of a queue */
    APPLY_ALL = 127,
};

#define APPLY_ENTITY_PARTS 3
extern const char *const apply_entity_types[APPLY_ENTITY_PARTS]; /* user, client-id, ip */

#define APPLY_LINK_KEYS 2
extern const char *const apply_link_keys[APPLY_LINK_KEYS]; /* the settings whose value is another topic */

/* The fields of other kinds are zero. */
struct apply_item {
    enum apply_kind kind;
    unsigned line;                /* in the file */
    struct str topic;             /* also of a setting; or the name of a queue or a group */
    int32_t partitions, replicas; /* -1: the broker's default */
    struct str key;               /* of a setting or a quota */
    struct str value;             /* of a setting */
    bool is_text;                 /* the broker keeps the spelling of that value */
    bool is_hidden;               /* a queue stands for it, or its settings could not be read */
    struct acl acl;
    bool is_forced;                        /* the file says that the ACL is no mistake */
    struct str entity[APPLY_ENTITY_PARTS]; /* of a quota; null: no such part; "*": the default */
    double rate;
};

/* Zeroed, it is empty.  Once sorted, each topic is followed by its settings, and each queue by its rules. */
struct apply_items {
    struct apply_item *at;
    size_t count, capacity;
    unsigned kinds;      /* that the list covers, even if it has no such item */
    unsigned skipped;    /* the entries of the file that have mistakes, and are not in the list */
    struct arena *arena; /* owns the strings */
};

/* Copies the item and its strings.  Returns false, with a text in `problem`, if there is no room. */
MUST_CHECK bool apply_items_add(struct apply_items *items, struct apply_item item, struct buf *problem);
void apply_items_sort(struct apply_items *items);
void apply_items_free(struct apply_items *items);
/* Orders by what the items name, and ignores their values. */
int apply_item_compare(const struct apply_item *a, const struct apply_item *b);
/* These three search a sorted list, and return NULL if it has no such item. */
const struct apply_item *apply_items_find(const struct apply_items *items, const struct apply_item *like);
const struct apply_item *apply_items_find_topic(const struct apply_items *items, struct str name);
const struct apply_item *apply_items_find_setting(const struct apply_items *items, struct str topic,
                                                  const char *key);
/* Returns whether the item is hidden, or belongs to the brokers: a topic that begins with "__", _schemas, or
 * a throttle of a move. */
bool apply_item_is_internal(const struct apply_item *item);

/* Appends what the item names, such as "setting retention.ms of orders".  Names are not escaped. */
void apply_item_describe(const struct apply_item *item, struct buf *to);
/* Appends a line such as "line 3: topic orders: REASON". */
void apply_item_complain(const struct apply_item *item, struct str reason, struct buf *to);
/* Returns `word`, filled with the file's spelling of an ACL's code, such as "describe-configs". */
const char *apply_acl_word(enum acl_field field, int code, char word[APPLY_WORD_BYTES]);

#endif
