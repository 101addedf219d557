/* On a full disk, a manifest is overwritten in place. After a power cut it must not name a segment that the
 * cut has taken, because the broker would then report a loss. */
#include "broker/core/log/files/text_file.h"
#include "common/bug.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static int open_without_space(const char *path, int flags, mode_t mode)
{
    errno = ENOSPC;
    return (flags & O_CREAT) != 0 ? -1 : crash_files.open(path, flags, mode);
}

int main(void)
{
    char *root = temp_dir_make(), *image = temp_dir_make();
    struct file_ops full = crash_files;
    struct dice dice = dice_of(1);

    full.open = open_without_space;
    file_put(path_in(root, "manifest"), "", 0);
    crash_disk_begin(root, NULL, NULL);
    close(crash_files.open(path_in(root, "segment"), O_RDWR | O_CREAT, 0644));
    BUG_ON(text_file_force(&full, root, "manifest", STR_LITERAL("segment")) != PST_OK);
    for (int i = 0; i < 20; i++) {
        crash_disk_image(image, CRASH_POWER, &dice);
        BUG_ON(!path_exists(path_in(image, "segment")));
    }
    crash_disk_end();
    temp_dir_remove(image);
    temp_dir_remove(root);
    return 0;
}
