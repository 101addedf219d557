#include "client/cli/core/lines.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* getdelim takes a single byte, so this joins pieces that end with the delimiter's last byte. Returns the
 * length, or -1 if memory runs out. */
static ssize_t read_pieces(struct lines *lines)
{
    int last = (unsigned char)lines->delimiter.at[lines->delimiter.length - 1];
    size_t length = 0;

    do {
        ssize_t more = getdelim(&lines->piece, &lines->piece_capacity, last, lines->file);

        if (more <= 0)
            break;
        if (length + (size_t)more > lines->capacity) {
            size_t capacity = (length + (size_t)more) * 2;
            char *larger = realloc(lines->line, capacity);

            if (larger == NULL)
                return -1;
            lines->line = larger;
            lines->capacity = capacity;
        }
        memcpy(lines->line + length, lines->piece, (size_t)more);
        length += (size_t)more;
    } while (!str_has_suffix(str_of_bytes(lines->line, length), lines->delimiter));
    return (ssize_t)length;
}

static enum lines_result fail_lines(const struct lines *lines, const char *reason)
{
    cli_error(lines->cli, "%s: %s", lines->name, reason);
    return LINES_FAILED;
}

/* Removes the byte order mark and the CR that Windows adds. Returns false after printing an error. */
static bool trim(const struct lines *lines, char **line, size_t *length)
{
    if (lines->number == 1 && *length >= 2 &&
        (memcmp(*line, "\xff\xfe", 2) == 0 || memcmp(*line, "\xfe\xff", 2) == 0)) {
        fail_lines(
            lines,
            "the input is UTF-16, as PowerShell's > writes it; convert it with iconv -f UTF-16 -t UTF-8");
        return false;
    }
    if (lines->number == 1 && *length >= 3 && memcmp(*line, "\xef\xbb\xbf", 3) == 0) {
        *line += 3;
        *length -= 3;
    }
    if (*length > 0 && (*line)[*length - 1] == '\r')
        --*length;
    return true;
}

enum lines_result lines_next(struct lines *lines, char **ret_line, size_t *ret_length)
{
    struct str end = lines->delimiter.at == NULL ? STR_LITERAL("\n") : lines->delimiter;
    ssize_t length = end.length == 1
                         ? getdelim(&lines->line, &lines->capacity, (unsigned char)end.at[0], lines->file)
                         : read_pieces(lines);

    if (length <= 0 && ferror(lines->file) && errno != EINTR)
        return fail_lines(lines, strerror(errno));
    if (length < 0 && !feof(lines->file) && !ferror(lines->file))
        return fail_lines(lines, "out of memory");
    if (length <= 0)
        return LINES_END;
    lines->number++;
    lines->bytes += (uint64_t)length;
    *ret_line = lines->line;
    *ret_length =
        (size_t)length - (str_has_suffix(str_of_bytes(lines->line, (size_t)length), end) ? end.length : 0);
    return lines->delimiter.at != NULL || trim(lines, ret_line, ret_length) ? LINES_MORE : LINES_FAILED;
}

void lines_free(struct lines *lines)
{
    free(lines->line);
    free(lines->piece);
}
