#include "common/json/json_tree.h"

#include "common/json/json_value.h"

#include <stdlib.h>

static void advance_json(struct str *rest, size_t bytes)
{
    *rest = str_of_bytes(rest->at + bytes, rest->length - bytes);
}

/* Returns the character that follows them. */
static char skip_json_separators(struct str *rest)
{
    while (rest->at[0] == ',' || rest->at[0] == ':' || rest->at[0] <= ' ')
        advance_json(rest, 1);
    return rest->at[0];
}

/* Returns the content of a string or the JSON of another value, or a null string if the arena is full. */
static struct str take_json_leaf(struct str *rest, struct arena *arena)
{
    struct str value = json_first_value(*rest);

    advance_json(rest, value.length);
    return json_kind(value) == '"' ? json_unquote(value, arena) : value;
}

struct placed_member {
    struct json_node *node;
    uint32_t position;
};

static int compare_placed_members(const void *left, const void *right)
{
    const struct placed_member *a = left, *b = right;
    int order = str_compare(a->node->name, b->node->name);

    return order != 0 ? order : a->position < b->position ? -1 : 1;
}

/* Moves the value of a repeated name to its first position, and leaves the later node without a kind. */
static void replace_json_member(struct json_node *first, struct json_node *later)
{
    struct json_node *next = first->next;

    *first = *later;
    first->next = next;
    later->kind = '\0';
}

static void unlink_replaced_members(struct json_node *object)
{
    for (struct json_node *member = object->first; member != NULL; member = member->next) {
        while (json_tree_is(member->next, '\0'))
            member->next = member->next->next;
    }
}

static bool index_json_members(struct json_node *object, struct arena *arena)
{
    struct placed_member few[16];
    struct placed_member *members =
        object->count <= 16 ? few : arena_array(arena, object->count, sizeof *few);
    uint32_t count = 0, kept = 0;

    object->sorted = arena_array(arena, object->count, sizeof *object->sorted);
    if (members == NULL || object->sorted == NULL)
        return false;
    for (struct json_node *member = object->first; member != NULL; member = member->next, count++)
        members[count] = (struct placed_member){member, count};
    qsort(members, count, sizeof *members, compare_placed_members);
    for (uint32_t i = 0; i < count; i++) {
        if (kept > 0 && str_equal(object->sorted[kept - 1]->name, members[i].node->name))
            replace_json_member(object->sorted[kept - 1], members[i].node);
        else
            object->sorted[kept++] = members[i].node;
    }
    object->count = kept;
    unlink_replaced_members(object);
    return true;
}

static struct json_node *take_json_node(struct str *rest, unsigned levels, struct arena *arena);

static bool take_json_children(struct json_node *node, struct str *rest, unsigned levels, struct arena *arena)
{
    bool is_object = node->kind == '{';
    struct json_node **last = &node->first;
    const char *start = rest->at;

    advance_json(rest, 1);
    while (skip_json_separators(rest) != (is_object ? '}' : ']')) {
        struct str name = is_object ? take_json_leaf(rest, arena) : STR_LITERAL("");

        *last = take_json_node(rest, levels, arena);
        if (*last == NULL || str_is_null(name))
            return false;
        (*last)->name = name;
        last = &(*last)->next;
        node->count++;
    }
    advance_json(rest, 1);
    node->text = str_of_bytes(start, (size_t)(rest->at - start));
    return !is_object || index_json_members(node, arena);
}

static struct json_node *take_json_node(struct str *rest, unsigned levels, struct arena *arena)
{
    struct json_node *node = arena_alloc_zero(arena, sizeof *node);
    char first = skip_json_separators(rest);

    if (node == NULL)
        return NULL;
    node->kind = first == '-' || (first >= '0' && first <= '9') ? '0' : first;
    if (levels > 0 && (first == '{' || first == '['))
        return take_json_children(node, rest, levels - 1, arena) ? node : NULL;
    node->text = take_json_leaf(rest, arena);
    if (node->kind == '0' && node->text.length > JSON_NUMBER_BYTES_MAX) /* each comparison reads all of it */
        return NULL;
    return str_is_null(node->text) ? NULL : node;
}

struct json_node *json_tree_parse(struct str json, unsigned levels, struct arena *arena)
{
    return take_json_node(&json, levels, arena);
}

static int compare_name_with_member(const void *name, const void *member)
{
    return str_compare(*(const struct str *)name, (*(struct json_node *const *)member)->name);
}

struct json_node *json_tree_find(const struct json_node *object, struct str name)
{
    struct json_node **found;

    if (!json_tree_is(object, '{') || object->count == 0)
        return NULL;
    found = bsearch(&name, object->sorted, object->count, sizeof *found, compare_name_with_member);
    return found == NULL ? NULL : *found;
}

int json_tree_compare(const struct json_node *a, const struct json_node *b)
{
    int order = 0;

    if (a->kind != b->kind)
        return a->kind - b->kind;
    if (a->count != b->count)
        return a->count < b->count ? -1 : 1;
    if (a->kind == '[') {
        for (a = a->first, b = b->first; order == 0 && a != NULL; a = a->next, b = b->next)
            order = json_tree_compare(a, b);
    } else if (a->kind == '{') {
        for (uint32_t i = 0; order == 0 && i < a->count; i++) {
            order = str_compare(a->sorted[i]->name, b->sorted[i]->name);
            if (order == 0)
                order = json_tree_compare(a->sorted[i], b->sorted[i]);
        }
    } else if (a->kind != '0' || !json_numbers_compare(a->text, b->text, &order)) {
        order = str_compare(a->text, b->text);
    }
    return order;
}

void json_tree_print_text(struct str text, struct buf *to)
{
    static const char letters[256] = {
        ['"'] = '"', ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};

    emit_char(to, '"');
    for (size_t i = 0; i < text.length; i++) {
        unsigned char c = (unsigned char)text.at[i];

        if (letters[c] != '\0') {
            emit_char(to, '\\');
            emit_char(to, letters[c]);
        } else if (c < ' ') {
            buf_printf(to, "\\u%04X", c);
        } else {
            emit_char(to, (char)c);
        }
    }
    emit_char(to, '"');
}

static void print_java_number(struct str text, struct buf *to)
{
    bool is_integer = true;
    double value;

    for (size_t i = 1; i < text.length; i++)
        is_integer &= text.at[i] >= '0' && text.at[i] <= '9';
    if (!is_integer && json_value_real(text, false, &value))
        buf_append_double(to, value);
    else
        emit_json(to, str_equal_text(text, "-0") ? STR_LITERAL("0") : text);
}

static void print_json_children(const struct json_node *node, struct json_style style, struct buf *to)
{
    bool is_object = node->kind == '{';
    uint32_t i = 0;

    emit_char(to, node->kind);
    for (const struct json_node *next = node->first; next != NULL; next = next->next, i++) {
        const struct json_node *child = is_object && style.sorts_names ? node->sorted[i] : next;

        if (is_object) {
            json_tree_print_text(child->name, to);
            emit_char(to, ':');
        }
        json_tree_print(child, style, to);
        emit_char(to, ',');
    }
    emit_close(to, is_object ? '}' : ']');
}

void json_tree_print(const struct json_node *node, struct json_style style, struct buf *to)
{
    if (node->kind == '{' || node->kind == '[')
        print_json_children(node, style, to);
    else if (node->kind == '"')
        json_tree_print_text(node->text, to);
    else if (node->kind == '0' && style.has_java_numbers)
        print_java_number(node->text, to);
    else
        emit_json(to, node->text);
}
