#include "tests/sim/crash_disk.h"

#include "common/bug.h"
#include "common/os/logger.h"
#include "tests/harness/c/temp_dir.h"

#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PAGE         4096u
#define SECTOR       512u
#define INODES_MAX   4096u
#define NAMES_MAX    4096u
#define CHANGES_MAX  4096u
#define CLOSE_EVERY  64u /* inodes */

#define SEED_DEFAULT 1u

struct inode {
    ino_t number;
    int fd; /* keeps the inode number from being reused */
    uint8_t *synced;
    size_t synced_size;
    size_t synced_capacity;
};

/* "topic-0/x.log" -> inode */
struct name {
    char *path;
    struct inode *inode;
};

/* A change of names that no fsync of the directory has made durable yet. */
struct change {
    char *path;
    char *to; /* the new name of a rename; NULL for a creation, or for an unlink if `inode` is NULL */
    struct inode *inode;
};

static struct {
    char root[512];
    void (*step)(void *arg);
    void *arg;
    struct inode *inodes[INODES_MAX];
    unsigned inode_count;
    struct name names[NAMES_MAX];
    unsigned name_count;
    struct change changes[CHANGES_MAX];
    unsigned change_count;
} disk;

/* Every directory's name leads here. It is empty, and has no descriptor. */
static struct inode folder = {.fd = -1};

static void step(void)
{
    if (disk.step != NULL)
        disk.step(disk.arg);
}

static char *copy_of(const char *text)
{
    char *copy = strdup(text);

    if (copy == NULL)
        err(1, "strdup");
    return copy;
}

/* Returns the path relative to the root, or NULL if it is outside. */
static const char *inside(const char *path)
{
    size_t length = strlen(disk.root);

    return strncmp(path, disk.root, length) == 0 && path[length] == '/' ? path + length + 1 : NULL;
}

/* ---- names ---- */

static unsigned find_name(const struct name *names, unsigned count, const char *path)
{
    unsigned i = 0;

    while (i < count && strcmp(names[i].path, path) != 0)
        i++;
    return i;
}

static void remove_name(struct name *names, unsigned *count, const char *path)
{
    unsigned i = find_name(names, *count, path);

    if (i == *count)
        return;
    free(names[i].path);
    names[i] = names[--*count];
}

static void set_name(struct name *names, unsigned *count, const char *path, struct inode *inode)
{
    remove_name(names, count, path);
    BUG_ON(*count == NAMES_MAX);
    names[(*count)++] = (struct name){copy_of(path), inode};
}

/* Changes a path that lies below the renamed directory. */
static void follow_rename(char **path, const struct change *rename)
{
    size_t length = strlen(rename->path);
    char *old = *path;

    if (old == NULL || strncmp(old, rename->path, length) != 0 || old[length] != '/')
        return;
    if (asprintf(path, "%s%s", rename->to, old + length) < 0)
        err(1, "asprintf");
    free(old);
}

static void apply(struct name *names, unsigned *count, const struct change *change)
{
    unsigned from;

    if (change->to == NULL && change->inode != NULL) {
        set_name(names, count, change->path, change->inode);
    } else if (change->to == NULL) {
        remove_name(names, count, change->path);
    } else {
        from = find_name(names, *count, change->path);
        for (unsigned i = 0; i < *count; i++)
            follow_rename(&names[i].path, change);
        if (from == *count)
            return;
        set_name(names, count, change->to, names[from].inode);
        remove_name(names, count, change->path);
    }
}

static void note_change(const char *path, const char *to, struct inode *inode)
{
    BUG_ON(disk.change_count == CHANGES_MAX);
    disk.changes[disk.change_count++] =
        (struct change){copy_of(path), to == NULL ? NULL : copy_of(to), inode};
}

static bool is_in_dir(const char *path, const char *dir)
{
    const char *slash = strrchr(path, '/');
    size_t length = slash == NULL ? 0 : (size_t)(slash - path);

    return strlen(dir) == length && strncmp(path, dir, length) == 0;
}

/* NULL stands for all directories. */
static void sync_names(const char *dir)
{
    unsigned left = 0;

    for (unsigned i = 0; i < disk.change_count; i++) {
        struct change *change = &disk.changes[i];

        if (dir != NULL && !is_in_dir(change->path, dir)) {
            disk.changes[left++] = *change;
            continue;
        }
        apply(disk.names, &disk.name_count, change);
        for (unsigned earlier = 0; earlier < left && change->to != NULL; earlier++) {
            follow_rename(&disk.changes[earlier].path, change);
            follow_rename(&disk.changes[earlier].to, change);
        }
        free(change->path);
        free(change->to);
    }
    disk.change_count = left;
}

/* Makes the rename or removal durable that has given or freed a directory's name. */
static void settle_name_of(const char *dir)
{
    for (const struct change *change = disk.changes; change < disk.changes + disk.change_count; change++) {
        const char *slash = strrchr(dir, '/');
        char parent[1024];

        if (strcmp(change->path, dir) != 0 && (change->to == NULL || strcmp(change->to, dir) != 0))
            continue;
        snprintf(parent, sizeof parent, "%.*s", slash == NULL ? 0 : (int)(slash - dir), dir);
        sync_names(parent);
        return;
    }
}

static void sync_folder(const char *dir)
{
    settle_name_of(dir);
    sync_names(dir);
}

/* ---- files ---- */

static size_t size_of(int fd)
{
    struct stat info;

    if (fstat(fd, &info) != 0)
        err(1, "fstat");
    return (size_t)info.st_size;
}

static void read_at(int fd, uint8_t *to, size_t length, size_t at)
{
    ssize_t got = pread(fd, to, length, (off_t)at);

    if (got < 0)
        err(1, "pread");
    memset(to + got, 0, length - (size_t)got);
}

static struct inode *inode_of(int fd)
{
    struct stat info;

    if (fstat(fd, &info) != 0)
        err(1, "fstat");
    for (unsigned i = 0; i < disk.inode_count; i++) {
        if (disk.inodes[i]->number == info.st_ino)
            return disk.inodes[i];
    }
    return NULL;
}

static void inode_free(struct inode *inode)
{
    close(inode->fd);
    free(inode->synced);
    free(inode);
}

/* A file is gone when its removal is durable, so that no crash can bring it back. */
static bool is_gone(const struct inode *inode)
{
    struct stat info;

    for (unsigned i = 0; i < disk.name_count; i++)
        if (disk.names[i].inode == inode)
            return false;
    for (unsigned i = 0; i < disk.change_count; i++)
        if (disk.changes[i].inode == inode)
            return false;
    return fstat(inode->fd, &info) == 0 && info.st_nlink == 0;
}

/* A long simulation creates more files than a login shell lets a program keep open. */
static void close_gone_files(void)
{
    unsigned left = 0;

    for (unsigned i = 0; i < disk.inode_count; i++) {
        if (is_gone(disk.inodes[i]))
            inode_free(disk.inodes[i]);
        else
            disk.inodes[left++] = disk.inodes[i];
    }
    disk.inode_count = left;
}

static struct inode *inode_new(int fd)
{
    struct inode *inode = calloc(1, sizeof *inode);
    char path[64];

    if (disk.inode_count % CLOSE_EVERY == 0)
        close_gone_files();
    BUG_ON(disk.inode_count == INODES_MAX);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (inode == NULL || (inode->fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
        err(1, "a file of the crash disk");
    {
        struct stat info;

        if (fstat(fd, &info) != 0)
            err(1, "fstat");
        inode->number = info.st_ino;
    }
    disk.inodes[disk.inode_count++] = inode;
    return inode;
}

static void read_synced(struct inode *inode, int fd, size_t size, size_t at)
{
    inode->synced_size = size;
    if (inode->synced_size > inode->synced_capacity) {
        inode->synced_capacity = inode->synced_size;
        inode->synced = realloc(inode->synced, inode->synced_capacity);
        if (inode->synced == NULL)
            err(1, "realloc");
    }
    if (inode->synced_size > 0)
        read_at(fd, inode->synced, inode->synced_size, at);
}

static void sync_file(struct inode *inode)
{
    if (inode != &folder)
        read_synced(inode, inode->fd, size_of(inode->fd), 0);
}

static int sync_any(int fd)
{
    char link[64];
    char path[1024];
    ssize_t length;
    struct inode *inode;

    step();
    inode = inode_of(fd);
    if (inode != NULL) {
        sync_file(inode);
        return 0;
    }
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    length = readlink(link, path, sizeof path - 1);
    BUG_ON(length < 0);
    path[length] = '\0';
    if (strcmp(path, disk.root) == 0)
        sync_names("");
    else if (inside(path) != NULL)
        sync_folder(inside(path));
    return 0;
}

/* ---- the operations ---- */

int crash_disk_sync_all(int fd)
{
    (void)fd;
    step();
    sync_names(NULL);
    for (unsigned i = 0; i < disk.name_count; i++)
        sync_file(disk.names[i].inode);
    return 0;
}

static int crash_open(const char *path, int flags, mode_t mode)
{
    bool makes = (flags & O_CREAT) != 0 && access(path, F_OK) != 0;
    int fd;

    if (makes || (flags & O_TRUNC) != 0)
        step();
    fd = posix_files.open(path, flags, mode);
    if (fd >= 0 && makes && inside(path) != NULL)
        note_change(inside(path), NULL, inode_new(fd));
    return fd;
}

static ssize_t crash_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    step();
    return posix_files.pwritev(fd, iov, count, offset);
}

static int crash_fallocate(int fd, int mode, off_t offset, off_t length)
{
    step();
    return posix_files.fallocate(fd, mode, offset, length);
}

static int crash_ftruncate(int fd, off_t length)
{
    step();
    return posix_files.ftruncate(fd, length);
}

static int crash_rename(const char *from, const char *to)
{
    int result;

    step();
    result = posix_files.rename(from, to);
    if (result == 0 && inside(from) != NULL)
        note_change(inside(from), inside(to), NULL);
    return result;
}

static int crash_link(const char *from, const char *to)
{
    int result;
    int fd;

    step();
    result = posix_files.link(from, to);
    if (result != 0 || inside(to) == NULL)
        return result;
    fd = open(to, O_RDONLY | O_CLOEXEC);
    BUG_ON(fd < 0 || inode_of(fd) == NULL);
    note_change(inside(to), NULL, inode_of(fd));
    close(fd);
    return 0;
}

static int crash_unlink(const char *path)
{
    int result;

    step();
    result = posix_files.unlink(path);
    if (result == 0 && inside(path) != NULL)
        note_change(inside(path), NULL, NULL);
    return result;
}

static int crash_mkdir(const char *path, mode_t mode)
{
    int result = mkdir(path, mode);

    if (result == 0 && inside(path) != NULL) {
        settle_name_of(inside(path));
        set_name(disk.names, &disk.name_count, inside(path), &folder);
    }
    return result;
}

static int crash_rmdir(const char *path)
{
    int result = rmdir(path);

    if (result == 0 && inside(path) != NULL) {
        sync_folder(inside(path));
        note_change(inside(path), NULL, NULL);
    }
    return result;
}

static int nothing_to_sync(int fd)
{
    (void)fd;
    return 0;
}

static int no_writeback(int fd, off_t offset, off_t length)
{
    (void)fd;
    (void)offset;
    (void)length;
    return 0;
}

static int plain_open(const char *path, int flags, mode_t mode)
{
    return posix_files.open(path, flags, mode);
}

static void *plain_map(int fd, off_t offset, size_t length)
{
    return posix_files.map(fd, offset, length);
}

static int plain_populate(void *at, size_t length)
{
    return posix_files.populate(at, length) < 0 ? -1 : 1; /* folios are large on this disk */
}

const struct file_ops crash_files = {
    .open = crash_open,
    .close = close,
    .pwritev = crash_pwritev,
    .fallocate = crash_fallocate,
    .ftruncate = crash_ftruncate,
    .fdatasync = sync_any,
    .fsync = sync_any,
    .rename = crash_rename,
    .link = crash_link,
    .unlink = crash_unlink,
    .mkdir = crash_mkdir,
    .rmdir = crash_rmdir,
    .map = plain_map,
    .unmap = munmap,
    .populate = plain_populate,
    .sync_range = no_writeback,
};

const struct file_ops unsynced_files = {
    .open = plain_open,
    .close = close,
    .pwritev = pwritev,
    .fallocate = fallocate,
    .ftruncate = ftruncate,
    .fdatasync = nothing_to_sync,
    .fsync = nothing_to_sync,
    .rename = rename,
    .unlink = unlink,
    .mkdir = mkdir,
    .rmdir = rmdir,
    .map = plain_map,
    .unmap = munmap,
    .populate = plain_populate,
    .sync_range = no_writeback,
};

/* ---- the image ---- */

enum content {
    CONTENT_NEWEST,
    CONTENT_SYNCED,
    CONTENT_MIXED,
};

static size_t choose_size(const struct inode *inode, size_t newest, enum content content, struct dice *dice)
{
    size_t pages;

    if (content == CONTENT_NEWEST || newest == inode->synced_size)
        return newest;
    if (content == CONTENT_SYNCED || dice_hit(dice, 3))
        return inode->synced_size;
    if (newest < inode->synced_size || dice_hit(dice, 2))
        return newest;
    pages = (newest - inode->synced_size) / PAGE; /* the length follows writeback */
    return pages == 0 ? newest
                      : inode->synced_size / PAGE * PAGE + PAGE * (1 + dice_roll(dice, (uint32_t)pages));
}

/* Chooses one page: the newest, the synced, or the first sectors of one and the rest of the other. */
static void choose_page(uint8_t *newest, const uint8_t *synced, struct dice *dice)
{
    size_t torn_at;

    if (memcmp(newest, synced, PAGE) == 0)
        return;
    switch (dice_roll(dice, 8)) {
    case 0:
    case 1:
    case 2:
        memcpy(newest, synced, PAGE);
        return;
    case 3:
        torn_at = SECTOR * (1 + dice_roll(dice, PAGE / SECTOR - 1));
        memcpy(newest + torn_at, synced + torn_at, PAGE - torn_at);
        return;
    case 4:
        torn_at = SECTOR * (1 + dice_roll(dice, PAGE / SECTOR - 1));
        memcpy(newest, synced, torn_at);
        return;
    default:
        return;
    }
}

static void write_file(const char *path, const struct inode *inode, enum content content, struct dice *dice)
{
    static const uint8_t zeros[PAGE];
    size_t newest_size = size_of(inode->fd);
    size_t size = choose_size(inode, newest_size, content, dice);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

    if (fd < 0 || ftruncate(fd, (off_t)size) != 0)
        err(1, "%s", path);
    for (size_t at = 0; at < size; at += PAGE) {
        uint8_t newest[PAGE] = {0};
        uint8_t synced[PAGE] = {0};
        size_t length = size - at < PAGE ? size - at : PAGE;

        if (at < newest_size)
            read_at(inode->fd, newest, PAGE, at);
        if (at < inode->synced_size)
            memcpy(synced, inode->synced + at,
                   inode->synced_size - at < PAGE ? inode->synced_size - at : PAGE);
        if (content == CONTENT_SYNCED)
            memcpy(newest, synced, PAGE);
        else if (content == CONTENT_MIXED)
            choose_page(newest, synced, dice);
        if (memcmp(newest, zeros, PAGE) != 0 && pwrite(fd, newest, length, (off_t)at) != (ssize_t)length)
            err(1, "%s", path);
    }
    close(fd);
}

static void empty(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        char inner[1024];

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        snprintf(inner, sizeof inner, "%s/%s", path, entry->d_name);
        if (unlink(inner) != 0) {
            empty(inner);
            rmdir(inner);
        }
    }
    if (dir != NULL)
        closedir(dir);
}

/* Creates the directories that lead to `path`, from byte `from` on. */
static void make_parents(char *path, size_t from)
{
    for (char *slash = strchr(path + from, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0755);
        *slash = '/';
    }
}

void crash_disk_image(const char *to, enum crash_kind kind, struct dice *dice)
{
    crash_disk_watched_image(to, kind, dice, NULL);
}

void crash_disk_watched_image(const char *to, enum crash_kind kind, struct dice *dice,
                              void (*written)(const char *name, const char *image_path, int newest_fd))
{
    static const enum content contents[] = {[CRASH_KILL] = CONTENT_NEWEST,
                                            [CRASH_KEEPS_NOTHING] = CONTENT_SYNCED,
                                            [CRASH_KEEPS_NAMES] = CONTENT_SYNCED,
                                            [CRASH_TEARS_PAGES] = CONTENT_MIXED};
    static struct name names[NAMES_MAX];
    unsigned count = 0;
    uint32_t all = kind == CRASH_POWER ? dice_roll(dice, 4) : kind == CRASH_KEEPS_NOTHING;
    unsigned changes = all == 1 ? 0 : all == 2 ? dice_roll(dice, disk.change_count + 1) : disk.change_count;
    enum content content = kind == CRASH_POWER ? (enum content)dice_roll(dice, 3) : contents[kind];

    empty(to);
    mkdir(to, 0755);
    for (unsigned i = 0; i < disk.name_count; i++)
        set_name(names, &count, disk.names[i].path, disk.names[i].inode);
    for (unsigned i = 0; i < changes; i++)
        apply(names, &count, &disk.changes[i]);
    while (count > 0) {
        const struct name *name = &names[--count];
        char path[1024];

        snprintf(path, sizeof path, "%s/%s", to, name->path);
        make_parents(path, strlen(to) + 1);
        if (name->inode == &folder)
            mkdir(path, 0755);
        else
            write_file(path, name->inode, content, dice);
        if (written != NULL && name->inode != &folder)
            written(name->path, path, name->inode->fd);
        free(name->path);
    }
}

/* ---- lifecycle ---- */

/* Treats an existing file's name and contents as durable. */
static void adopt_file(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct inode *inode;

    if (fd < 0)
        err(1, "%s", path);
    inode = inode_new(fd);
    sync_file(inode);
    set_name(disk.names, &disk.name_count, inside(path), inode);
    close(fd);
}

static void adopt(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;

    if (dir == NULL)
        err(1, "%s", path);
    if (inside(path) != NULL)
        set_name(disk.names, &disk.name_count, inside(path), &folder);
    while ((entry = readdir(dir)) != NULL) {
        char inner[1024];

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        snprintf(inner, sizeof inner, "%s/%s", path, entry->d_name);
        if (entry->d_type == DT_DIR)
            adopt(inner);
        else
            adopt_file(inner);
    }
    closedir(dir);
}

char *crash_disk_in_memory(void)
{
    char *path;

    if (access("/dev/shm", W_OK) == 0)
        setenv("TMPDIR", "/dev/shm", 1);
    path = temp_dir_make();
    setenv("TMPDIR", path, 1);
    return path;
}

void crash_disk_begin(const char *root, void (*step_fn)(void *arg), void *arg)
{
    BUG_ON(disk.root[0] != '\0');
    snprintf(disk.root, sizeof disk.root, "%s", root);
    adopt(root);
    disk.step = step_fn;
    disk.arg = arg;
}

struct saved_inode {
    ino_t number;
    size_t size;
};

void crash_disk_save_synced(int fd)
{
    off_t at = 0;

    sync_names(NULL);
    for (unsigned i = 0; i < disk.name_count; i++) {
        const struct inode *inode = disk.names[i].inode;
        struct saved_inode saved = {inode->number, inode->synced_size};
        struct iovec parts[] = {{&saved, sizeof saved}, {inode->synced, saved.size}};

        if (pwritev(fd, parts, 2, at) != (ssize_t)(sizeof saved + saved.size))
            err(1, "saving the crash disk");
        at += (off_t)(sizeof saved + saved.size);
    }
}

void crash_disk_load_synced(int fd)
{
    struct saved_inode saved;

    for (size_t at = 0, end = size_of(fd); at < end; at += sizeof saved + saved.size) {
        read_at(fd, (uint8_t *)&saved, sizeof saved, at);
        for (unsigned i = 0; i < disk.inode_count; i++) {
            if (disk.inodes[i]->number == saved.number)
                read_synced(disk.inodes[i], fd, saved.size, at + sizeof saved);
        }
    }
    if (ftruncate(fd, 0) != 0)
        err(1, "ftruncate");
}

void crash_disk_end(void)
{
    while (disk.name_count > 0)
        free(disk.names[--disk.name_count].path);
    while (disk.change_count > 0) {
        struct change *change = &disk.changes[--disk.change_count];

        free(change->path);
        free(change->to);
    }
    while (disk.inode_count > 0)
        inode_free(disk.inodes[--disk.inode_count]);
    disk.root[0] = '\0';
    disk.step = NULL;
}

void crash_disk_repeat(unsigned (*simulate)(uint64_t seed, const char *image), long crashes)
{
    const char *wanted = getenv("PENSTOCK_CRASHES");
    const char *first = getenv("PENSTOCK_SEED");
    uint64_t seed = first != NULL    ? strtoull(first, NULL, 10)
                    : wanted != NULL ? (uint64_t)time(NULL) * 1000003u
                                     : SEED_DEFAULT;
    char *image = temp_dir_make();

    if (wanted != NULL)
        crashes = (strtol(wanted, NULL, 10) * crashes + CRASHES_USUAL - 1) / CRASHES_USUAL;
    logger_set_level(LOGGER_ERROR); /* truncated tails are expected here */
    while (crashes > 0) {
        fprintf(stderr, "PENSTOCK_SEED=%llu\n", (unsigned long long)seed);
        crashes -= simulate(seed++, image);
    }
    temp_dir_remove(image);
}
