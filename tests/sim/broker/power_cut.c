#include "tests/sim/broker/power_cut.h"

#include "common/bug.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/machine.h"
#include "tests/sim/broker/producers.h"
#include "tests/sim/broker/stored_logs.h"
#include "tests/sim/crash_disk.h"

#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static struct {
    char names[512][32];
    unsigned count, forgotten;
} * hit;
LASTING(hit)

static bool is_listed_from(unsigned first, struct str partition)
{
    for (unsigned i = first; i < hit->count; i++) {
        if (str_equal_text(partition, hit->names[i]))
            return true;
    }
    return false;
}

bool power_cut_has_hit(struct str partition)
{
    return is_listed_from(hit->forgotten, partition);
}

bool power_cut_has_ever_hit(struct str partition)
{
    return is_listed_from(0, partition);
}

void power_cut_forget(void)
{
    hit->forgotten = hit->count;
}

static void note_hit_partitions(void)
{
    const struct stored_log *log;

    for (unsigned i = 0; (log = stored_log_at(i)) != NULL; i++) {
        if (log->kept_end >= log->end || power_cut_has_hit(str_of(log->partition)))
            continue;
        BUG_ON(hit->count == COUNT_OF(hit->names));
        strcpy(hit->names[hit->count++], log->partition);
    }
}

/* An image has holes in place of zeros, so the broker's reserves would hold no space. */
static int fill_holes(const char *path, const struct stat *info, int type)
{
    int fd = type == FTW_F && info->st_blocks * 512 < info->st_size ? open(path, O_WRONLY) : -1;

    return fd < 0 ? 0 : posix_fallocate(fd, 0, info->st_size) || close(fd);
}

static int64_t counted_bytes;

static int count_bytes(const char *path, const struct stat *info, int type)
{
    (void)path;
    counted_bytes += type == FTW_F ? info->st_blocks * 512 : 0;
    return 0;
}

static int64_t bytes_in(const char *dir)
{
    counted_bytes = 0;
    BUG_ON(ftw(dir, count_bytes, 4) != 0);
    return counted_bytes;
}

void power_cut(const char *root)
{
    bool tears = producers_are_in_burst() && !dice_hit(&run->chance, 4);
    char image[PATH_MAX];

    run->events[EVENT_cuts_in_burst] += producers_are_in_burst();
    snprintf(image, sizeof image, "%s.image", root);
    crash_disk_watched_image(image, tears ? CRASH_TEARS_PAGES : CRASH_POWER, &run->chance,
                             stored_logs_note_image);
    BUG_ON(ftw(image, fill_holes, 4) != 0);
    stored_logs_read(root, true);
    note_hit_partitions();
    if (disk_was_full_since(NEVER))
        disk_add_free_bytes(bytes_in(root) - bytes_in(image));
    temp_dir_remove(strdup(root));
    BUG_ON(rename(image, root) != 0);
    machine_reboot();
}
