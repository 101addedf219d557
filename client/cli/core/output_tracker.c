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

bool output_tracker_open(struct output_tracker *tracker)
{
    struct stat info;

    if (fstat(STDOUT_FILENO, &info) != 0)
        info.st_mode = 0;
    *tracker =
        (struct output_tracker){.is_pipe = S_ISFIFO(info.st_mode), .is_socket = S_ISSOCK(info.st_mode)};
    tracker->out = open_memstream(&tracker->bytes, &tracker->length);
    return tracker->out != NULL;
}

void output_tracker_close(struct output_tracker *tracker)
{
    if (tracker->out != NULL)
        fclose(tracker->out);
    free(tracker->bytes);
    free(tracker->records);
}

/* The size of a socket's queue is known only while the reader is connected, and includes the kernel's
 * overhead. */
static void note_taken(struct output_tracker *tracker)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};
    int held;

    if (tracker->is_socket && ioctl(STDOUT_FILENO, TIOCOUTQ, &held) == 0 && poll(&reader, 1, 0) == 0 &&
        tracker->written - held > tracker->taken)
        tracker->taken = tracker->written - held;
}

static int64_t unread_bytes(const struct output_tracker *tracker)
{
    int unread = 0;

    if (tracker->is_socket)
        return tracker->written - tracker->taken;
    return tracker->is_pipe && ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0 ? unread : 0;
}

static bool grow_tracker(struct output_tracker *tracker)
{
    size_t capacity = tracker->capacity == 0 ? 1024 : tracker->capacity * 2;
    struct output_tracker_record *larger = realloc(tracker->records, capacity * sizeof *larger);

    if (larger == NULL)
        return false;
    tracker->records = larger;
    tracker->capacity = capacity;
    return true;
}

bool output_tracker_note(struct output_tracker *tracker, uint64_t part, int64_t offset)
{
    if (tracker->count == tracker->capacity) { /* drop the records that were read */
        size_t unread;
        const struct output_tracker_record *first = output_tracker_unread(tracker, &unread);

        if (unread > 0)
            memmove(tracker->records, first, unread * sizeof *first);
        tracker->count = unread;
        if (unread * 2 >= tracker->capacity && !grow_tracker(tracker))
            return false;
    }
    tracker->records[tracker->count++] =
        (struct output_tracker_record){tracker->written + (int64_t)ftello(tracker->out), part, offset};
    return true;
}

bool output_tracker_write(struct output_tracker *tracker)
{
    size_t done = 0;

    if (fflush(tracker->out) != 0)
        return false;
    while (done < tracker->length) {
        ssize_t written = write(STDOUT_FILENO, tracker->bytes + done, tracker->length - done);

        if (written < 0 && errno != EINTR) {
            tracker->failed = true;
            return false;
        }
        done += written < 0 ? 0 : (size_t)written;
        tracker->written += written < 0 ? 0 : written;
        note_taken(tracker);
    }
    return fseeko(tracker->out, 0, SEEK_SET) == 0;
}

bool output_tracker_drain(struct output_tracker *tracker)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};

    for (int i = 0; i < DRAIN_STEPS && !tracker->failed && unread_bytes(tracker) > 0; i++) {
        if (poll(&reader, 1, DRAIN_STEP_MS) > 0 && (reader.revents & (POLLERR | POLLHUP)) != 0)
            return unread_bytes(tracker) == 0;
        note_taken(tracker);
    }
    return !tracker->failed;
}

const struct output_tracker_record *output_tracker_unread(const struct output_tracker *tracker,
                                                          size_t *ret_count)
{
    int64_t read = tracker->written - unread_bytes(tracker);
    size_t at = 0;

    while (at < tracker->count && tracker->records[at].end <= read)
        at++;
    *ret_count = tracker->count - at;
    return tracker->records + at;
}
