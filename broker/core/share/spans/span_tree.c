#include "broker/core/share/spans/span_tree.h"

#include "common/minmax.h"

#include <stddef.h>

enum { LEFT, RIGHT };

/* Returns true if the summary has changed. */
static bool summarize_subtree(struct span *span)
{
    uint8_t marks = span->marks;
    int64_t due_ms = span->due_ms == 0 ? INT64_MAX : span->due_ms;

    for (int side = LEFT; side <= RIGHT; side++) {
        if (span->children[side] == NULL)
            continue;
        marks |= span->children[side]->subtree_marks;
        due_ms = min_i64(due_ms, span->children[side]->subtree_due_ms);
    }
    if (marks == span->subtree_marks && due_ms == span->subtree_due_ms)
        return false;
    span->subtree_marks = marks;
    span->subtree_due_ms = due_ms;
    return true;
}

void span_tree_update(struct span *span)
{
    while (span != NULL && summarize_subtree(span))
        span = span->parent;
}

static int side_of_span(const struct span *span)
{
    return span->parent != NULL && span->parent->children[RIGHT] == span ? RIGHT : LEFT;
}

/* `parent` is NULL for the root, and `child` may be NULL. */
static void set_span_child(struct span_tree *tree, struct span *parent, int side, struct span *child)
{
    if (parent == NULL)
        tree->root = child;
    else
        parent->children[side] = child;
    if (child != NULL)
        child->parent = parent;
}

static void rotate_span_up(struct span_tree *tree, struct span *span)
{
    struct span *parent = span->parent;
    int side = side_of_span(span);

    set_span_child(tree, parent->parent, side_of_span(parent), span);
    set_span_child(tree, parent, side, span->children[!side]);
    set_span_child(tree, span, !side, parent);
    summarize_subtree(parent);
    summarize_subtree(span);
}

/* Either may be NULL, at an end of the list. */
static void link_spans(struct span_tree *tree, struct span *previous, struct span *next)
{
    *(previous == NULL ? &tree->head : &previous->next) = next;
    *(next == NULL ? &tree->tail : &next->previous) = previous;
}

void span_tree_insert(struct span_tree *tree, struct span *previous, struct span *span)
{
    struct span *next = previous == NULL ? NULL : previous->next;

    /* Knuth's linear congruential generator; the address keeps clients from predicting it */
    tree->random = tree->random * UINT64_C(6364136223846793005) + ((uintptr_t)tree | 1);
    span->rank = (uint32_t)(tree->random >> 32);
    span->children[LEFT] = span->children[RIGHT] = NULL;
    link_spans(tree, previous, span);
    link_spans(tree, span, next);
    if (previous == NULL || previous->children[RIGHT] == NULL)
        set_span_child(tree, previous, RIGHT, span);
    else
        set_span_child(tree, next, LEFT, span);
    summarize_subtree(span);
    span_tree_update(span->parent);
    while (span->parent != NULL && span->rank > span->parent->rank)
        rotate_span_up(tree, span);
}

void span_tree_remove(struct span_tree *tree, struct span *span)
{
    struct span **children = span->children;

    while (children[LEFT] != NULL && children[RIGHT] != NULL)
        rotate_span_up(tree, children[children[LEFT]->rank > children[RIGHT]->rank ? LEFT : RIGHT]);
    set_span_child(tree, span->parent, side_of_span(span), children[children[LEFT] != NULL ? LEFT : RIGHT]);
    span_tree_update(span->parent);
    link_spans(tree, span->previous, span->next);
    tree->hint = NULL;
}

static bool span_holds(const struct span *span, int64_t offset)
{
    return span != NULL && span->first <= offset && offset <= span->last;
}

struct span *span_tree_find(struct span_tree *tree, int64_t offset)
{
    if (tree->hint != NULL && tree->hint->last < offset)
        tree->hint = tree->hint->next;
    if (span_holds(tree->hint, offset))
        return tree->hint;
    tree->hint = NULL;
    for (struct span *span = tree->root; span != NULL;) {
        if (span->last >= offset)
            tree->hint = span;
        span = span->children[span->last >= offset ? LEFT : RIGHT];
    }
    return tree->hint;
}

static bool is_subtree_marked(const struct span *span, unsigned marks)
{
    return span != NULL && (span->subtree_marks & marks) != 0;
}

static struct span *first_marked_in_subtree(struct span *span, unsigned marks)
{
    for (;;) {
        if (is_subtree_marked(span->children[LEFT], marks))
            span = span->children[LEFT];
        else if ((span->marks & marks) == 0)
            span = span->children[RIGHT];
        else
            return span;
    }
}

struct span *span_tree_marked(struct span *from, unsigned marks)
{
    while (from != NULL && (from->marks & marks) == 0) {
        if (is_subtree_marked(from->children[RIGHT], marks))
            return first_marked_in_subtree(from->children[RIGHT], marks);
        while (side_of_span(from) == RIGHT)
            from = from->parent;
        from = from->parent;
    }
    return from;
}

struct span *span_tree_first_due(const struct span_tree *tree)
{
    struct span *span = tree->root;

    if (span == NULL || span->subtree_due_ms == INT64_MAX)
        return NULL;
    while (span->due_ms != span->subtree_due_ms) {
        struct span *left = span->children[LEFT];

        span = left != NULL && left->subtree_due_ms == span->subtree_due_ms ? left : span->children[RIGHT];
    }
    return span;
}
