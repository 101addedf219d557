#include "common/os/input_file.h"

#include "common/os/file_ops.h"
#include "common/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* `to` has room for one byte more than `length_max`. */
static enum pst_status read_input_to_end(int fd, char *to, size_t length_max, size_t *ret_length)
{
    for (*ret_length = 0; *ret_length <= length_max;) {
        ssize_t count = read(fd, to + *ret_length, length_max + 1 - *ret_length);

        if (count == 0)
            return PST_OK;
        if (count > 0)
            *ret_length += (size_t)count;
        else if (errno == EAGAIN)
            poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
        else if (errno != EINTR)
            return pst_status_of_errno(errno);
    }
    return PST_FULL;
}

/* The content may be secret, and growing a buffer would leave copies behind. */
static enum pst_status read_input_stream(int fd, size_t length_max, char **ret, size_t *ret_length)
{
    char *content = malloc(length_max + 1);
    enum pst_status status;

    if (content == NULL)
        return PST_NOMEM;
    status = read_input_to_end(fd, content, length_max, ret_length);
    if (status != PST_OK) {
        explicit_bzero(content, *ret_length);
        free(content);
        return status;
    }
    content[*ret_length] = '\0';
    *ret = content;
    return PST_OK;
}

enum pst_status input_file_read(const char *path, size_t length_max, char **ret, size_t *ret_length)
{
    enum pst_status status;
    struct stat info;
    int fd;

    if (stat(path, &info) != 0 || S_ISREG(info.st_mode) || S_ISDIR(info.st_mode))
        return file_read_all(path, length_max, ret, ret_length);
    /* If standard input is a socket or another user's pipe, it cannot be opened by its name. */
    if (strcmp(path, "/dev/stdin") == 0)
        return read_input_stream(STDIN_FILENO, length_max, ret, ret_length);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0)
        return pst_status_of_errno(errno);
    status = read_input_stream(fd, length_max, ret, ret_length);
    close(fd);
    return status;
}

const char *input_text_check(struct str *text)
{
    const char *fault = utf8_take_mark(text);

    if (fault == NULL && text->length > 0 && memchr(text->at, '\0', text->length) != NULL)
        return "the text contains a NUL byte; save it as UTF-8";
    return fault;
}

enum pst_status input_text_read(const char *path, file_read_fn *read_file, size_t length_max, char **ret,
                                size_t *ret_length, const char **ret_fault)
{
    enum pst_status status = read_file(path, length_max, ret, ret_length);
    struct str text;

    if (status != PST_OK) {
        *ret = NULL;
        *ret_fault = status == PST_FULL ? "the file is too large" : file_read_failure(status);
        return status;
    }
    text = str_of_bytes(*ret, *ret_length);
    *ret_fault = input_text_check(&text);
    if (*ret_fault != NULL) {
        explicit_bzero(*ret, *ret_length);
        free(*ret);
        *ret = NULL;
        return PST_INVALID;
    }
    memmove(*ret, text.at, text.length);
    memset(*ret + text.length, 0, *ret_length - text.length);
    *ret_length = text.length;
    return PST_OK;
}
