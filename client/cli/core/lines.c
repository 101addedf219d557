#include "client/cli/core/lines.h"

#include "client/cli/core/interrupt.h"
#include "common/array.h"
#include "common/utf8.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define READ_BYTES              (128u << 10)
#define TERMINAL_LINE_BYTES_MAX 4095
#define SHORT_WAIT_MS           5
#define LONG_WAIT_MS            500 /* a signal that arrives just before the wait is noticed after it */

static enum lines_result fail_lines(const struct lines *lines, const char *reason)
{
    cli_error(lines->cli, "%s: %s", lines->name, reason);
    return LINES_FAILED;
}

/* Removes the byte order mark and the CR that Windows adds. */
static enum lines_result trim(const struct lines *lines, char **line, size_t *length)
{
    struct str text = str_of_bytes(*line, *length);
    const char *fault = lines->number == 1 ? utf8_take_mark(&text) : NULL;

    *line += *length - text.length;
    *length = text.length - str_ends_with(text, "\r");
    return fault == NULL ? LINES_MORE : fail_lines(lines, fault);
}

static bool make_room_for_input(struct lines *lines)
{
    bool has_room;

    if (lines->unread != lines->buffer)
        memmove(lines->buffer, lines->unread, lines->unread_bytes);
    has_room =
        ARRAY_RESERVE(lines->buffer, lines->capacity, (lines->unread_bytes / READ_BYTES + 2) * READ_BYTES);
    lines->unread = lines->buffer;
    return has_room;
}

/* Returns false after printing an error. */
static bool check_unread_size(struct lines *lines)
{
    long long limit = lines->record_bytes_max + LINES_SPARE_BYTES;

    if (lines->unread_bytes > LINES_RECORD_BYTES_MAX) {
        fail_lines(lines, "too large for one record");
        return false;
    }
    if ((long long)lines->unread_bytes <= limit)
        return true;
    if (lines->may_skip_text) {
        if (!lines->has_warned)
            cli_error(
                lines->cli,
                "warning: %s: record %llu has more than %lld bytes of input, and may exceed max.request.size",
                lines->name, (unsigned long long)lines->number + 1, limit);
        lines->record_bytes_max = LINES_RECORD_BYTES_MAX;
        return true;
    }
    if (lines->record_bytes_max == 0)
        cli_error(lines->cli, "%s: line %llu has more than %lld bytes", lines->name,
                  (unsigned long long)lines->number + 1, limit);
    else
        cli_report_code(lines->cli, PST_ERR_MESSAGE_TOO_LARGE, "it exceeds max.request.size",
                        "%s: record %llu has more than %lld bytes", lines->name,
                        (unsigned long long)lines->number + 1, limit);
    return false;
}

/* A terminal in line mode gives one line for each read.  Linux silently drops what does not fit into its
 * buffer, so a line that fills the buffer may have been longer. */
static bool may_be_cut_by_terminal(int fd, struct str text)
{
    struct termios mode;

    return text.length - str_ends_with(text, "\n") == TERMINAL_LINE_BYTES_MAX && tcgetattr(fd, &mode) == 0 &&
           (mode.c_lflag & ICANON) != 0;
}

static enum lines_result take_new_input(struct lines *lines, size_t bytes)
{
    int fd = fileno(lines->file);

    if (may_be_cut_by_terminal(fd, str_of_bytes(lines->unread + lines->unread_bytes, bytes))) {
        tcflush(fd, TCIFLUSH); /* or the shell would run the pasted lines that follow */
        cli_error(lines->cli,
                  "%s: a terminal cuts a line after %d bytes; give a line this long in a file or a pipe",
                  lines->name, TERMINAL_LINE_BYTES_MAX);
        return LINES_FAILED;
    }
    lines->unread_bytes += bytes;
    return LINES_MORE;
}

enum lines_result lines_read_more(struct lines *lines)
{
    struct pollfd input = {.fd = fileno(lines->file), .events = POLLIN};

    if (!check_unread_size(lines))
        return LINES_FAILED;
    if (!make_room_for_input(lines))
        return fail_lines(lines, "out of memory");
    while (!lines->at_end && interrupt_signal() == 0) {
        bool is_short = lines->before_wait != NULL && lines->before_wait(lines->arg);
        int ready = poll(&input, 1, is_short ? SHORT_WAIT_MS : LONG_WAIT_MS);
        ssize_t count;

        if (ready == 0)
            continue;
        count = ready < 0 ? -1 : read(input.fd, lines->unread + lines->unread_bytes, READ_BYTES);
        if (count > 0)
            return take_new_input(lines, (size_t)count);
        if (count < 0 && errno != EINTR && errno != EAGAIN)
            return fail_lines(lines, strerror(errno));
        lines->at_end = count == 0;
    }
    if (interrupt_signal() == 0) /* otherwise the same signal may have ended the writer of the pipe */
        return LINES_END;
    if (lines->unread_bytes > 0)
        cli_error(lines->cli, "%s: interrupted within a record; its first %zu bytes were dropped",
                  lines->name, lines->unread_bytes);
    return LINES_INTERRUPTED;
}

bool lines_end_last_line(struct lines *lines)
{
    if (lines->unread_bytes == 0 || lines->unread[lines->unread_bytes - 1] == '\n' ||
        !make_room_for_input(lines))
        return false;
    lines->unread[lines->unread_bytes++] = '\n';
    return true;
}

void lines_take(struct lines *lines, size_t bytes)
{
    lines->number++;
    lines->bytes += bytes;
    lines->unread += bytes;
    lines->unread_bytes -= bytes;
}

/* No LF was found.  A record may contain CR, as an HL7 message does, so the input stays one line. */
static void warn_of_cr_line_ends(const struct lines *lines)
{
    struct str text = str_of_bytes(lines->unread, lines->unread_bytes);

    if (lines->number == 0 && lines->delimiter.at == NULL && !lines->cli->quiet && !lines->has_warned &&
        text.length > 0 && memchr(text.at, '\r', text.length - 1) != NULL &&
        memchr(text.at, '\0', text.length) == NULL)
        cli_error(lines->cli, "%s has CR but no LF, so it is one line; if CR ends its lines, %s", lines->name,
                  lines->cr_advice != NULL ? lines->cr_advice : "pass it through tr '\\r' '\\n'");
}

enum lines_result lines_next(struct lines *lines, char **ret_line, size_t *ret_length)
{
    struct str end = lines->delimiter.at == NULL ? STR_LITERAL("\n") : lines->delimiter;
    const char *found = NULL;

    for (size_t searched = 0;;) {
        enum lines_result result;

        if (lines->unread_bytes >= end.length) {
            found = lines_find(str_of_bytes(lines->unread + searched, lines->unread_bytes - searched), end);
            if (found != NULL)
                break;
            searched = lines->unread_bytes - end.length;
        }
        result = lines_read_more(lines);
        if (result == LINES_END || result == LINES_FAILED)
            warn_of_cr_line_ends(lines);
        if (result == LINES_END && lines->unread_bytes > 0)
            break;
        if (result != LINES_MORE)
            return result;
    }
    *ret_line = lines->unread;
    *ret_length = found == NULL ? lines->unread_bytes : (size_t)(found - lines->unread);
    lines_take(lines, *ret_length + (found == NULL ? 0 : end.length));
    return lines->delimiter.at != NULL ? LINES_MORE : trim(lines, ret_line, ret_length);
}

void lines_free(struct lines *lines)
{
    free(lines->buffer);
}
