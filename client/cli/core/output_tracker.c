#include "client/cli/core/output_tracker.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRAIN_STEP_MS 10
#define DRAIN_STEPS   100

bool outlet_open(struct outlet *outlet)
{
    struct stat info;

    if (fstat(STDOUT_FILENO, &info) != 0)
        info.st_mode = 0;
    *outlet = (struct outlet){.is_pipe = S_ISFIFO(info.st_mode), .is_socket = S_ISSOCK(info.st_mode)};
    outlet->out = open_memstream(&outlet->bytes, &outlet->length);
    return outlet->out != NULL;
}

void outlet_close(struct outlet *outlet)
{
    if (outlet->out != NULL)
        fclose(outlet->out);
    free(outlet->bytes);
    free(outlet->records);
}

/* The size of a socket's queue is known only while the reader is connected, and includes the kernel's
 * overhead. */
static void note_taken(struct outlet *outlet)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};
    int held;

    if (outlet->is_socket && ioctl(STDOUT_FILENO, TIOCOUTQ, &held) == 0 && poll(&reader, 1, 0) == 0 &&
        outlet->written - held > outlet->taken)
        outlet->taken = outlet->written - held;
}

static int64_t unread_bytes(const struct outlet *outlet)
{
    int unread = 0;

    if (outlet->is_socket)
        return outlet->written - outlet->taken;
    return outlet->is_pipe && ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0 ? unread : 0;
}

static bool grow_outlet(struct outlet *outlet)
{
    size_t capacity = outlet->capacity == 0 ? 1024 : outlet->capacity * 2;
    struct outlet_record *larger = realloc(outlet->records, capacity * sizeof *larger);

    if (larger == NULL)
        return false;
    outlet->records = larger;
    outlet->capacity = capacity;
    return true;
}

bool outlet_note(struct outlet *outlet, uint64_t part, int64_t offset)
{
    if (outlet->count == outlet->capacity) { /* drop the records that were read */
        size_t unread;
        const struct outlet_record *first = outlet_unread(outlet, &unread);

        if (unread > 0)
            memmove(outlet->records, first, unread * sizeof *first);
        outlet->count = unread;
        if (unread * 2 >= outlet->capacity && !grow_outlet(outlet))
            return false;
    }
    outlet->records[outlet->count++] =
        (struct outlet_record){outlet->written + (int64_t)ftello(outlet->out), part, offset};
    return true;
}

bool outlet_write(struct outlet *outlet)
{
    size_t done = 0;

    if (fflush(outlet->out) != 0)
        return false;
    while (done < outlet->length) {
        ssize_t written = write(STDOUT_FILENO, outlet->bytes + done, outlet->length - done);

        if (written < 0 && errno != EINTR) {
            outlet->failed = true;
            return false;
        }
        done += written < 0 ? 0 : (size_t)written;
        outlet->written += written < 0 ? 0 : written;
        note_taken(outlet);
    }
    return fseeko(outlet->out, 0, SEEK_SET) == 0;
}

bool outlet_drain(struct outlet *outlet)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};

    for (int i = 0; i < DRAIN_STEPS && !outlet->failed && unread_bytes(outlet) > 0; i++) {
        if (poll(&reader, 1, DRAIN_STEP_MS) > 0 && (reader.revents & (POLLERR | POLLHUP)) != 0)
            return unread_bytes(outlet) == 0;
        note_taken(outlet);
    }
    return !outlet->failed;
}

const struct outlet_record *outlet_unread(const struct outlet *outlet, size_t *ret_count)
{
    int64_t read = outlet->written - unread_bytes(outlet);
    size_t at = 0;

    while (at < outlet->count && outlet->records[at].end <= read)
        at++;
    *ret_count = outlet->count - at;
    return outlet->records + at;
}
