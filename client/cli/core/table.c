#include "client/cli/core/table.h"

#include "client/cli/core/print.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/os/when.h"

#include <inttypes.h>
#include <locale.h>
#include <stdlib.h>
#include <wchar.h>

#define COLUMNS_MAX     10
#define COLUMN_GAP      2
#define NARROWED_MIN    8
#define LAST_RESORT_MIN 4 /* for a column that may be cut, if the table would not fit otherwise */
#define WRAPPED_MIN     12
#define PADDED_MAX      256 /* one huge cell must not widen every row */
#define HELD_BYTES_MAX  (1 << 20)
#define OMISSION        ".."

struct table_column {
    struct str heading, field;
    bool is_name, is_right, may_cut, may_break;
    int full_width, width; /* before and after narrowing */
};

static struct open_table {
    const struct cli *cli; /* NULL if no table is open */
    FILE *stream;          /* writes `cells` */
    char *cells;           /* of the rows that are not printed yet, each after a NUL */
    size_t bytes, row_count;
    struct table_column columns[COLUMNS_MAX];
    int column_count, next_column;
    struct buf *json; /* NULL until the row has a field */
    bool lists_names, has_printed_headings;
} the_table;

static void require_table_memory(bool has_memory)
{
    if (has_memory)
        return;
    fputs("penstock: out of memory\n", stderr);
    exit(CLI_FAILED);
}

void table_begin(const struct cli *cli, const char *columns)
{
    struct str rest = str_of(columns), item;

    the_table.cli = cli;
    the_table.stream = open_memstream(&the_table.cells, &the_table.bytes);
    require_table_memory(the_table.stream != NULL);
    while (the_table.column_count < COLUMNS_MAX && str_next_item(&rest, &item)) {
        size_t marks = strspn(item.at, "*>~+"), end = strcspn(item.at, ":,");

        the_table.columns[the_table.column_count++] = (struct table_column){
            .heading = str_of_bytes(item.at + marks, end - marks),
            .field = end < item.length ? str_of_bytes(item.at + end + 1, item.length - end - 1) : str_null(),
            .is_name = memchr(item.at, '*', marks) != NULL,
            .is_right = memchr(item.at, '>', marks) != NULL,
            .may_cut = memchr(item.at, '~', marks) != NULL,
            .may_break = memchr(item.at, '+', marks) != NULL || item.at == columns,
            .full_width = (int)(end - marks)};
    }
    the_table.lists_names = cli->quiet && strchr(columns, '*') != NULL;
}

/* ---- cells ---- */

struct buf *table_json(void)
{
    if (the_table.json == NULL)
        the_table.json = json_line_begin();
    return the_table.json;
}

/* Returns whether the cell has a field, whose value the caller must write next. */
static bool add_table_cell(struct str text)
{
    struct str field = the_table.columns[the_table.next_column++].field;

    fputc('\0', the_table.stream);
    cli_print_escaped(the_table.stream, text, "");
    if (!str_is_null(field))
        json_put_name(table_json(), field);
    return !str_is_null(field);
}

static void add_figure_cell(int64_t figure, const char *text)
{
    if (add_table_cell(str_of(figure < 0 ? NULL : text)))
        json_put_known(table_json(), NULL, max_i64(figure, -1));
}

void table_str(struct str text)
{
    if (add_table_cell(text))
        json_put_text(table_json(), NULL, text);
}

void table_text(const char *text)
{
    table_str(str_of(text));
}

void table_append(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    cli_vprintf(the_table.stream, format, arguments);
    va_end(arguments);
}

FILE *table_last_cell(void)
{
    return the_table.stream;
}

void table_number(int64_t number)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRId64, number);
    add_figure_cell(number, text);
}

void table_size(int64_t bytes)
{
    char text[UNITS_TEXT_BYTES];

    add_figure_cell(bytes, units_format_size(max_i64(bytes, 0), text));
}

void table_age(int64_t ms)
{
    char text[UNITS_TEXT_BYTES];

    add_figure_cell(ms, units_format_duration(ms < 1000 ? max_i64(ms, 0) : ms - ms % 1000, text));
}

void table_time(int64_t unix_ms)
{
    char text[WHEN_TEXT_BYTES];

    add_figure_cell(unix_ms, when_format(unix_ms, "", text));
}

void table_end_row(void)
{
    BUG_ON(the_table.next_column != the_table.column_count);
    if (the_table.cli->json)
        json_line_end(stdout);
    the_table.json = NULL;
    the_table.next_column = 0;
    the_table.row_count++;
    if (ftell(the_table.stream) > HELD_BYTES_MAX)
        table_flush();
}

/* Returns the cell after the NUL at *cursor, and moves on to the next NUL. */
static const char *next_table_cell(const char **cursor)
{
    const char *cell = *cursor + 1;

    *cursor = cell + strlen(cell);
    return cell[0] != '\0' || the_table.lists_names ? cell : "-";
}

/* ---- widths ---- */

/* Moves past one character, and returns how many columns of the terminal it takes. */
static int pass_character(const char **text)
{
    wchar_t character;
    int bytes = (unsigned char)**text < 0x80 ? 0 : mbtowc(&character, *text, strnlen(*text, 4));

    *text += bytes > 0 ? bytes : 1;
    return bytes > 0 && wcwidth(character) >= 0 ? wcwidth(character) : 1;
}

static int display_width(const char *text)
{
    int width = 0;

    while (*text != '\0')
        width += pass_character(&text);
    return width;
}

/* Returns the widest column that can become narrower, or NULL.  A column that may be cut comes first, and
 * keeps at least the width `cut_min`. */
static struct table_column *find_column_to_narrow(int cut_min)
{
    struct table_column *best = NULL;

    for (int i = 0; i < the_table.column_count; i++) {
        struct table_column *column = &the_table.columns[i];
        bool is_last = i == the_table.column_count - 1;
        int width_min = column->may_cut ? cut_min : is_last ? WRAPPED_MIN : NARROWED_MIN;

        if (column->is_right || !(column->may_break || is_last || column->may_cut) ||
            column->width <= max_i64((int64_t)column->heading.length, width_min))
            continue;
        if (best == NULL ||
            (column->may_cut != best->may_cut ? column->may_cut : column->width > best->width))
            best = column;
    }
    return best;
}

static void measure_table_columns(void)
{
    const char *cursor = the_table.cells;

    for (size_t i = 0; i < the_table.row_count * (size_t)the_table.column_count; i++) {
        struct table_column *column = &the_table.columns[i % (size_t)the_table.column_count];
        int width = display_width(next_table_cell(&cursor));

        column->width = column->full_width = (int)max_i64(column->full_width, min_i64(width, PADDED_MAX));
    }
}

/* Returns false if the columns cannot fit beside each other. */
static bool fit_table_columns(int room)
{
    int excess = -COLUMN_GAP - room;

    for (int i = 0; i < the_table.column_count; i++)
        excess += the_table.columns[i].width + COLUMN_GAP;
    for (; excess > 0; excess--) {
        struct table_column *column = find_column_to_narrow(NARROWED_MIN);

        if (column == NULL)
            column = find_column_to_narrow(LAST_RESORT_MIN);
        if (column == NULL)
            return false;
        column->width--;
    }
    return true;
}

/* ---- printing ---- */

/* Breaks the text only after a space or a comma, so that an address or a name can be copied.  A word that is
 * wider than the column begins further left, on a line of its own. */
static void print_wrapped_cell(const char *text, int indent, int room)
{
    int position = indent, edge = indent + room;

    while (*text != '\0') {
        const char *word = text, *end = text + strcspn(text, " ,");
        int width = 0;

        end += strspn(end, " ,");
        while (text < end)
            width += pass_character(&text);
        if (position > 0 && position + width > edge) {
            position = (int)max_i64(min_i64(indent, edge - width), 0);
            printf("\n%*s", position, "");
        }
        printf("%.*s", (int)(text - word), word);
        position += width;
    }
}

static void print_fitted_cell(const struct table_column *column, const char *text, int indent, bool is_last)
{
    int padding = column->width - display_width(text);

    if (padding < 0 && column->may_cut) {
        fputs(OMISSION, stdout);
        for (padding -= (int)strlen(OMISSION); padding < 0;)
            padding += pass_character(&text);
    }
    if (is_last)
        print_wrapped_cell(text, indent, column->width);
    else if (padding < 0)
        printf("%s\n%*s", text, indent + column->width, "");
    else
        printf("%s%*s", text, padding, "");
}

static void print_table_headings(bool is_fitted)
{
    bool is_bold = cli_terminal_width(stdout) > 0 && str_of(getenv("NO_COLOR")).length == 0 &&
                   !str_equal_text(str_of(getenv("TERM")), "dumb");

    fputs(is_bold ? "\033[1m" : "", stdout);
    for (int i = 0; i < the_table.column_count; i++) {
        const struct table_column *column = &the_table.columns[i];
        int width = is_fitted ? column->width : column->full_width;
        int left_aligned = i == the_table.column_count - 1 ? 0 : -width;

        printf("%*s%*.*s", i > 0 ? COLUMN_GAP : 0, "", column->is_right ? width : left_aligned,
               STR_FORMAT(column->heading));
    }
    puts(is_bold ? "\033[0m" : "");
    the_table.has_printed_headings = true;
}

static void print_table_row(const char **cursor, bool is_fitted)
{
    for (int i = 0, indent = 0; i < the_table.column_count; i++) {
        const struct table_column *column = &the_table.columns[i];
        const char *text = next_table_cell(cursor);
        int padding = (int)max_i64(column->full_width - display_width(text), 0);
        bool is_last = i == the_table.column_count - 1;

        if (the_table.lists_names) {
            fputs(column->is_name ? text : "", stdout);
            continue;
        }
        printf("%*s", i > 0 ? COLUMN_GAP : 0, "");
        if (column->is_right)
            printf("%*s%s", padding, "", text);
        else if (is_fitted)
            print_fitted_cell(column, text, indent, is_last);
        else
            printf("%s%*s", text, is_last ? 0 : padding, "");
        indent += column->width + COLUMN_GAP;
    }
    putchar('\n');
}

static void print_table_rows(void)
{
    /* The program keeps the C locale, in which wcwidth knows only ASCII. */
    locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0), before = uselocale(unicode);
    const char *cursor = the_table.cells;
    bool is_fitted;

    measure_table_columns();
    is_fitted = fit_table_columns(cli_terminal_width(stdout)); /* nothing fits a pipe's width of 0 */
    if (!the_table.lists_names && !the_table.has_printed_headings)
        print_table_headings(is_fitted);
    for (size_t row = 0; row < the_table.row_count; row++)
        print_table_row(&cursor, is_fitted);
    uselocale(before);
    if (unicode != (locale_t)0)
        freelocale(unicode);
}

void table_flush(void)
{
    fputc('\0', the_table.stream); /* rows that are printed may lie behind the last cell */
    require_table_memory(fflush(the_table.stream) == 0 && !ferror(the_table.stream));
    if (the_table.row_count > 0 && !the_table.cli->json)
        print_table_rows();
    the_table.row_count = 0;
    rewind(the_table.stream);
}

void table_end(void)
{
    if (the_table.cli == NULL)
        return;
    table_flush();
    fclose(the_table.stream);
    free(the_table.cells);
    the_table = (struct open_table){0};
}
