#include "common/persistent_map.h"

#include "common/bug.h"

#include <stdatomic.h>
#include <stdlib.h>

#define FANOUT_BITS 4u
#define FANOUT      16u
#define DEPTH_MAX   (64u / FANOUT_BITS) /* at this depth the hash bits are used up */
#define LEAF_TAG    1u                  /* values are aligned, so the lowest bit is free */

/* A child is NULL, a node, or a value tagged with LEAF_TAG. At DEPTH_MAX all children of a node are values
 * with the same hash. */
struct persistent_map_node {
    _Atomic unsigned references;
    void *children[FANOUT];
};

static bool is_leaf(const void *child)
{
    return ((uintptr_t)child & LEAF_TAG) != 0;
}

static void *leaf_of(void *value)
{
    BUG_ON(is_leaf(value));
    return (char *)value + LEAF_TAG;
}

static void *leaf_value(const void *child)
{
    return (char *)(uintptr_t)child - LEAF_TAG;
}

static unsigned slot_of_hash(uint64_t hash, unsigned depth)
{
    return (unsigned)(hash >> (depth * FANOUT_BITS)) & (FANOUT - 1);
}

static void child_ref(const struct persistent_map_kind *kind, void *child)
{
    if (child == NULL)
        return;
    if (is_leaf(child))
        kind->ref(leaf_value(child));
    else
        atomic_fetch_add_explicit(&((struct persistent_map_node *)child)->references, 1,
                                  memory_order_relaxed);
}

static void child_unref(const struct persistent_map_kind *kind, void *child)
{
    struct persistent_map_node *node = child;

    if (child == NULL)
        return;
    if (is_leaf(child)) {
        kind->unref(leaf_value(child));
        return;
    }
    if (atomic_fetch_sub_explicit(&node->references, 1, memory_order_acq_rel) != 1)
        return;
    for (unsigned i = 0; i < FANOUT; i++)
        child_unref(kind, node->children[i]);
    free(node);
}

void persistent_map_init(struct persistent_map *map, const struct persistent_map_kind *kind)
{
    *map = (struct persistent_map){.kind = kind};
}

void persistent_map_copy(struct persistent_map *to, const struct persistent_map *from)
{
    *to = *from;
    child_ref(from->kind, from->root);
}

void persistent_map_drop(struct persistent_map *map)
{
    child_unref(map->kind, map->root);
    map->root = NULL;
    map->count = 0;
}

static bool leaf_has_key(const struct persistent_map *map, const void *child, struct str key)
{
    return str_equal(map->kind->key_of(leaf_value(child)), key);
}

/* For a node at DEPTH_MAX: returns the key's slot, otherwise the first free slot, otherwise FANOUT. */
static unsigned last_level_slot(const struct persistent_map *map, const struct persistent_map_node *node,
                                struct str key)
{
    unsigned free_slot = FANOUT;

    for (unsigned i = 0; i < FANOUT; i++) {
        if (node->children[i] == NULL) {
            if (free_slot == FANOUT)
                free_slot = i;
        } else if (leaf_has_key(map, node->children[i], key)) {
            return i;
        }
    }
    return free_slot;
}

static unsigned slot_for_key(const struct persistent_map *map, const struct persistent_map_node *node,
                             struct str key, uint64_t hash, unsigned depth)
{
    return depth < DEPTH_MAX ? slot_of_hash(hash, depth) : last_level_slot(map, node, key);
}

void *persistent_map_find(const struct persistent_map *map, struct str key)
{
    uint64_t hash = str_hash(key);
    const void *child = map->root;

    for (unsigned depth = 0; child != NULL && !is_leaf(child); depth++) {
        const struct persistent_map_node *node = child;
        unsigned slot = slot_for_key(map, node, key, hash, depth);

        child = slot < FANOUT ? node->children[slot] : NULL;
    }
    return child != NULL && leaf_has_key(map, child, key) ? leaf_value(child) : NULL;
}

/* Returns the node at *at, after copying it if it is shared. Returns NULL, with nothing changed, if out of
 * memory. */
static struct persistent_map_node *own_node(const struct persistent_map_kind *kind, void **at)
{
    struct persistent_map_node *node = *at;
    struct persistent_map_node *copy;

    if (atomic_load_explicit(&node->references, memory_order_acquire) == 1)
        return node;
    copy = calloc(1, sizeof *copy);
    if (copy == NULL)
        return NULL;
    atomic_init(&copy->references, 1);
    for (unsigned i = 0; i < FANOUT; i++) {
        copy->children[i] = node->children[i];
        child_ref(kind, copy->children[i]);
    }
    *at = copy;
    child_unref(kind, node);
    return copy;
}

/* Replaces a leaf by a node that contains it. */
static struct persistent_map_node *push_down(const struct persistent_map *map, void **at, unsigned depth)
{
    struct persistent_map_node *node = calloc(1, sizeof *node);
    uint64_t hash;

    if (node == NULL)
        return NULL;
    atomic_init(&node->references, 1);
    hash = str_hash(map->kind->key_of(leaf_value(*at)));
    node->children[depth < DEPTH_MAX ? slot_of_hash(hash, depth) : 0] = *at;
    *at = node;
    return node;
}

enum pst_status persistent_map_put(struct persistent_map *map, void *value)
{
    struct str key = map->kind->key_of(value);
    uint64_t hash = str_hash(key);
    void **at = &map->root;
    void *old;

    for (unsigned depth = 0; *at != NULL && !(is_leaf(*at) && leaf_has_key(map, *at, key)); depth++) {
        struct persistent_map_node *node = is_leaf(*at) ? push_down(map, at, depth) : own_node(map->kind, at);
        unsigned slot;

        if (node == NULL)
            return PST_NOMEM;
        slot = slot_for_key(map, node, key, hash, depth);
        BUG_ON(slot == FANOUT); /* needs 17 keys with the same seeded 64-bit hash */
        at = &node->children[slot];
    }
    old = *at;
    map->kind->ref(value);
    *at = leaf_of(value);
    map->count += old == NULL;
    child_unref(map->kind, old);
    return PST_OK;
}

static bool node_is_empty(const struct persistent_map_node *node)
{
    for (unsigned i = 0; i < FANOUT; i++) {
        if (node->children[i] != NULL)
            return false;
    }
    return true;
}

/* Removes the key, which must exist below *at. Frees nodes that become empty, so removed keys use no
 * memory. */
static enum pst_status remove_below(struct persistent_map *map, void **at, struct str key, uint64_t hash,
                                    unsigned depth)
{
    struct persistent_map_node *node;
    enum pst_status status;

    if (is_leaf(*at)) {
        child_unref(map->kind, *at);
        *at = NULL;
        map->count--;
        return PST_OK;
    }
    node = own_node(map->kind, at);
    if (node == NULL)
        return PST_NOMEM;
    status =
        remove_below(map, &node->children[slot_for_key(map, node, key, hash, depth)], key, hash, depth + 1);
    if (status == PST_OK && node_is_empty(node)) {
        child_unref(map->kind, node);
        *at = NULL;
    }
    return status;
}

enum pst_status persistent_map_remove(struct persistent_map *map, struct str key)
{
    if (persistent_map_find(map, key) == NULL)
        return PST_NOT_FOUND;
    return remove_below(map, &map->root, key, str_hash(key), 0);
}

static bool child_each(void *child, bool (*fn)(void *arg, void *value), void *arg)
{
    struct persistent_map_node *node = child;

    if (child == NULL)
        return true;
    if (is_leaf(child))
        return fn(arg, leaf_value(child));
    for (unsigned i = 0; i < FANOUT; i++) {
        if (!child_each(node->children[i], fn, arg))
            return false;
    }
    return true;
}

bool persistent_map_each(const struct persistent_map *map, bool (*fn)(void *arg, void *value), void *arg)
{
    return child_each(map->root, fn, arg);
}
