#include "client/cli/schemas/schema_lines.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include <inttypes.h>

#define ONE_LINE_BYTES_MAX 100u
#define DIFF_CELLS_MAX     (16u << 20)

struct schema_lines {
    struct str *at;
    size_t count;
};

/* A short member of a list or of "properties", such as a field, stays in one line. */
static void indent_schema_json(const struct json_node *node, int depth, struct buf *to)
{
    if (node->first == NULL || (depth > 1 && node->text.length <= ONE_LINE_BYTES_MAX)) {
        json_tree_print(node, (struct json_style){0}, to);
        return;
    }
    buf_printf(to, "%c\n", node->kind);
    for (const struct json_node *item = node->first; item != NULL; item = item->next) {
        buf_printf(to, "%*s", 2 * depth + 2, "");
        if (node->kind == '{') {
            json_tree_print_text(item->name, to);
            buf_append_text(to, ": ");
        }
        indent_schema_json(item, depth + 1, to);
        buf_append_text(to, item->next == NULL ? "\n" : ",\n");
    }
    buf_printf(to, "%*s%c", 2 * depth, "", node->kind == '{' ? '}' : ']');
}

static struct schema_lines split_schema_lines(struct arena *arena, const char *text)
{
    struct schema_lines lines = {0};
    size_t count_max = 1;

    for (const char *at = text; *at != '\0'; at++)
        count_max += *at == '\n';
    lines.at = registry_require_memory(arena_array(arena, count_max, sizeof *lines.at));
    while (*text != '\0') {
        size_t length = strcspn(text, "\n");
        bool has_return = length > 0 && text[length - 1] == '\r';

        lines.at[lines.count++] = str_of_bytes(text, length - has_return);
        text += length + (text[length] == '\n');
    }
    return lines;
}

static struct schema_lines lines_of_schema(const struct registry_client *client,
                                           const struct json_node *schema, bool with_references)
{
    const struct json_node *references = with_references ? json_tree_get(schema, "references") : NULL;
    struct str text = registry_text(schema, "schema", "");
    struct str json = json_checked(text);
    struct buf all;

    buf_init(&all, SIZE_MAX / 2);
    for (const struct json_node *one = json_tree_first(references); one != NULL; one = one->next)
        buf_printf(&all, "reference %.*s=%.*s@%" PRId64 "\n", STR_FORMAT(registry_text(one, "name", "")),
                   STR_FORMAT(registry_text(one, "subject", "")),
                   registry_number(json_tree_get(one, "version")));
    if (str_is_null(json))
        buf_append_str(&all, text);
    else
        indent_schema_json(registry_require_memory(json_tree_parse(json, JSON_ALL_LEVELS, client->arena)), 0,
                           &all);
    return split_schema_lines(client->arena, registry_keep_text(client, &all));
}

/* Keeps tabs, so that the output is still a valid schema. */
static void print_schema_line(struct str line)
{
    for (struct str part; str_take_until(&line, '\t', &part);) {
        cli_print_escaped(stdout, part, "");
        putchar('\t');
    }
    cli_print_escaped(stdout, line, "");
    putchar('\n');
}

void schema_lines_print(const struct registry_client *client, const struct json_node *schema)
{
    struct schema_lines lines = lines_of_schema(client, schema, false);

    for (size_t i = 0; i < lines.count; i++)
        print_schema_line(lines.at[i]);
}

/* ---- differences ---- */

/* A line that only gains a comma has not changed. */
static bool is_same_schema_line(struct str a, struct str b)
{
    a.length -= str_ends_with(a, ",");
    b.length -= str_ends_with(b, ",");
    return str_equal(a, b);
}

/* Returns the length of the longest common subsequence from each pair of lines on, or NULL if there are too
 * many pairs. */
static const uint16_t *count_common_lines(struct arena *arena, struct schema_lines a, struct schema_lines b)
{
    size_t width = b.count + 1;
    uint16_t *common;

    if (a.count + 1 > DIFF_CELLS_MAX / width)
        return NULL;
    common = registry_require_memory(arena_array(arena, (a.count + 1) * width, sizeof *common));
    for (size_t i = a.count; i-- > 0;) {
        for (size_t j = b.count; j-- > 0;) {
            uint16_t *cell = &common[i * width + j];

            if (is_same_schema_line(a.at[i], b.at[j]))
                *cell = (uint16_t)(cell[width + 1] + 1);
            else
                *cell = cell[width] > cell[1] ? cell[width] : cell[1];
        }
    }
    return common;
}

static void print_compared_line(const struct cli *cli, char sign, struct str line)
{
    if (!cli->json) {
        printf("%c ", sign);
        print_schema_line(line);
    } else if (sign != ' ') {
        json_put_text(json_line_begin(), sign == '+' ? "added" : "removed", line);
        json_line_end(stdout);
    }
}

void schema_lines_compare(const struct registry_client *client, const struct json_node *before,
                          const struct json_node *after)
{
    struct schema_lines a = lines_of_schema(client, before, true);
    struct schema_lines b = lines_of_schema(client, after, true);
    const uint16_t *common = count_common_lines(client->arena, a, b);
    size_t width = b.count + 1;
    size_t i = 0, j = 0;

    while (i < a.count || j < b.count) {
        bool has_both = i < a.count && j < b.count;
        bool removes = a.count - i >= b.count - j;

        if (has_both && common != NULL)
            removes = common[(i + 1) * width + j] >= common[i * width + j + 1];
        if (has_both && is_same_schema_line(a.at[i], b.at[j])) {
            print_compared_line(client->cli, ' ', b.at[j++]);
            i++;
        } else if (removes) {
            print_compared_line(client->cli, '-', a.at[i++]);
        } else {
            print_compared_line(client->cli, '+', b.at[j++]);
        }
    }
}
