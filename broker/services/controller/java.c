#include "broker/services/controller/java.h"

#include "broker/services/controller/child.h"
#include "common/arena.h"
#include "common/crc32c.h"
#include "common/os/file_ops.h"
#include "common/os/logger.h"
#include "common/os/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define ARENA_BYTES          (16u << 20)
#define ARGUMENTS_MAX        128u
#define CLASS_LIST_BYTES_MAX (16u << 20)
#define ARCHIVE_MEMORY_MIN   (768u << 20) /* with less, a second JVM could exhaust the memory */
#define SIMPLE_LOGGER        "-Dorg.slf4j.simpleLogger."

struct java {
    const struct broker_options *options;
    char program[PATH_MAX];
    struct buf class_path; /* NUL-terminated */
    uint32_t build;        /* a checksum of the names, sizes and times of the program and the jars */
    unsigned release;      /* of the jars */
    const char *dir;       /* of the running controller */
    const char *cache_dir; /* NULL before the first controller starts */
    bool uses_archive;     /* the running controller does */
    bool has_tried;        /* to make an archive; once is enough for a process */
    pid_t archiver;        /* 0: none runs */
    int cache_fd;          /* locked while the archiver runs, because nodes may share the directory */
};

/* ---- finding ---- */

static void note_build_file(struct java *java, const char *path)
{
    struct stat file = {0};
    char text[PATH_MAX + 64];

    (void)stat(path, &file);
    snprintf(text, sizeof text, "%" PRIx32 " %jd %jd %s", java->build, (intmax_t)file.st_size,
             (intmax_t)file.st_mtime, path);
    java->build = crc32c(0, text, strlen(text));
}

static int is_jar_file(const struct dirent *entry)
{
    return fnmatch("*.jar", entry->d_name, FNM_PERIOD) == 0;
}

/* The server's jar has a name such as kafka_2.13-4.4.0.jar. Returns 0 for another form. */
static unsigned release_of_server_jar(const char *name)
{
    const char *version = strchr(name, '-');
    unsigned long major;
    char *end;

    if (version == NULL)
        return 0;
    major = strtoul(version + 1, &end, 10);
    return *end == '.' ? (unsigned)KAFKA_RELEASE(major, strtoul(end + 1, NULL, 10)) : 0;
}

/* Returns whether HOME/libs has Kafka's server. */
static bool read_class_path(struct java *java, const char *home)
{
    char path[PATH_MAX + NAME_MAX + 8];
    struct dirent **jars = NULL;
    bool found = false;
    int count;

    snprintf(path, sizeof path, "%s/libs", home);
    count = scandir(path, &jars, is_jar_file, alphasort);
    buf_reset(&java->class_path);
    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/libs/%s", home, jars[i]->d_name);
        buf_printf(&java->class_path, "%s%s", java->class_path.length == 0 ? "" : ":", path);
        note_build_file(java, path);
        if (fnmatch("kafka_*", jars[i]->d_name, 0) == 0) {
            found = true;
            java->release = release_of_server_jar(jars[i]->d_name);
        }
        free(jars[i]);
    }
    free(jars);
    buf_put_u8(&java->class_path, '\0');
    return found;
}

static bool find_controller_home(struct java *java, char ret[PATH_MAX], struct buf *reason)
{
    static const char *const places[] = {"../share/penstock/controller", "../controller"};
    const char *named = java->options->controller_dir;
    char program[PATH_MAX] = "";
    char path[PATH_MAX + 64];

    if (named[0] != '\0') {
        if (realpath(named, ret) != NULL && read_class_path(java, ret))
            return true;
        options_refuse(java->options, "penstock.controller.dir", reason,
                       "its folder libs does not have the controller's jars. \"make controller\" puts them "
                       "into build/controller/libs");
        return false;
    }
    if (realpath("/proc/self/exe", program) != NULL)
        *strrchr(program, '/') = '\0';
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", program, places[i]);
        if (realpath(path, ret) != NULL && read_class_path(java, ret))
            return true;
    }
    buf_append_text(reason,
                    "process.roles: the controller's jars are missing. Run \"make controller\" in the source "
                    "tree, install the package penstock-controller, or set penstock.controller.dir");
    return false;
}

static bool try_java_program(struct java *java, struct str dir, const char *below)
{
    char path[PATH_MAX + 64];

    snprintf(path, sizeof path, "%.*s/%s", STR_FORMAT(dir), below);
    return dir.length > 0 && access(path, X_OK) == 0 && realpath(path, java->program) != NULL;
}

static bool find_java_program(struct java *java, const char *home, struct buf *reason)
{
    const char *java_home = getenv("JAVA_HOME");
    struct str dir;

    if (try_java_program(java, str_of(home), "runtime/bin/java") ||
        (java_home != NULL && try_java_program(java, str_of(java_home), "bin/java")))
        return true;
    for (struct str rest = str_of(getenv("PATH")); str_next_part(&rest, ':', &dir);) {
        if (try_java_program(java, dir, "java"))
            return true;
    }
    buf_append_text(reason, "process.roles: the controller needs Java 17 or later, and neither JAVA_HOME nor "
                            "PATH has it. On Debian or Ubuntu, run \"apt-get install default-jre-headless\"");
    return false;
}

enum pst_status java_find(const struct broker_options *options, struct java **ret, struct buf *reason)
{
    struct java *java = calloc(1, sizeof *java);
    char home[PATH_MAX];
    enum pst_status status = PST_NOT_FOUND;

    if (java == NULL)
        return PST_NOMEM;
    java->options = options;
    buf_init(&java->class_path, ARENA_BYTES);
    if (find_controller_home(java, home, reason) && find_java_program(java, home, reason))
        status = java->class_path.status;
    if (status != PST_OK) {
        java_free(java);
        return status;
    }
    note_build_file(java, java->program);
    java->build =
        crc32c(java->build, options->controller_java_options, strlen(options->controller_java_options));
    *ret = java;
    return PST_OK;
}

unsigned java_kafka_release(const struct java *java)
{
    return java->release;
}

/* ---- command lines ---- */

struct java_command {
    struct arena *arena;
    char *at[ARGUMENTS_MAX + 1];
    unsigned count;
    bool failed;
};

static void add_java_argument(struct java_command *command, const char *text)
{
    if (text == NULL || command->count == ARGUMENTS_MAX)
        command->failed = true;
    if (!command->failed)
        command->at[command->count++] = (char *)(uintptr_t)text;
}

/* The heap starts small and grows with the metadata. The optimizing compiler would cost more memory and CPU
 * time than it saves a controller. The high compile threshold leaves the start-up code uncompiled, which
 * saves about 3 MB; in exchange, heartbeats and fetches are interpreted for the first minutes. */
static bool begin_java_command(const struct java *java, struct java_command *command)
{
    static const char *const trimmed[] = {
        "-Xms8m",
        "-Xmn1536k",
        "-Xmx1g",
        "-XX:+UseSerialGC",
        "-XX:MinHeapFreeRatio=10",
        "-XX:MaxHeapFreeRatio=40",
        "-XX:TieredStopAtLevel=1",
        "-XX:CompileThresholdScaling=10",
        "-XX:+ExitOnOutOfMemoryError",
        "-XX:-UsePerfData",
        "-XX:StringTableSize=8192",
        "-XX:+DisplayVMOutputToStderr",
        "-Djava.locale.providers=SPI", /* does not load the data of all languages */
        "-Dsun.net.inetaddr.ttl=1",    /* seconds; a restarted node may have a new address */
        "-Dsun.net.inetaddr.negative.ttl=1",
    };

    *command = (struct java_command){.arena = arena_new(ARENA_BYTES)};
    add_java_argument(command, java->program);
    for (size_t i = 0; i < sizeof trimmed / sizeof trimmed[0]; i++)
        add_java_argument(command, trimmed[i]);
    add_java_argument(command, "-cp");
    add_java_argument(command, (const char *)java->class_path.at);
    return command->arena != NULL;
}

/* MIT's library reads a list of files, and Java only one. */
static void add_kerberos_config(struct java_command *command)
{
    struct str item;

    for (struct str rest = str_of(getenv("KRB5_CONFIG")); str_next_part(&rest, ':', &item);) {
        const char *path = arena_str_dup(command->arena, item);

        if (path != NULL && access(path, R_OK) == 0) {
            add_java_argument(command, arena_printf(command->arena, "-Djava.security.krb5.conf=%s", path));
            return;
        }
    }
}

/* They come last, so that they override the others. */
static void add_own_java_options(const struct java *java, struct java_command *command)
{
    struct str word;

    for (struct str rest = str_of(java->options->controller_java_options);
         str_next_part(&rest, ' ', &word);) {
        if (word.length > 0)
            add_java_argument(command, arena_str_dup(command->arena, word));
    }
}

static pid_t run_java_command(struct java_command *command, int output_fd, bool background)
{
    pid_t pid = command->failed ? -1 : child_start(command->at, output_fd, background);
    int error = command->failed ? E2BIG : errno;

    arena_free(command->arena);
    errno = error;
    return pid;
}

/* The JVM runs the classes of an archive unverified, so no other user may be able to put one there. */
static const char *choose_java_cache_dir(const char *named, const char *own)
{
    struct stat dir;

    if (named[0] == '\0')
        return own;
    (void)mkdir(named, 0755);
    if (stat(named, &dir) == 0 && (dir.st_uid == geteuid() || dir.st_uid == 0) &&
        (dir.st_mode & (S_IWGRP | S_IWOTH)) == 0)
        return named;
    LOG_WARN("controller.archive",
             "dir=%s reason=\"the directory cannot be created, or other users may write to it, so it is not "
             "used\" "
             "help=\"correct penstock.controller.cache.dir\"",
             named);
    return own;
}

static const char *class_archive_path(const struct java *java, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/classes-%08" PRIx32 ".jsa", java->cache_dir, java->build);
    return ret;
}

static const char *java_cache_path(const struct java *java, const char *name, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/%s", java->cache_dir, name);
    return ret;
}

pid_t java_start_controller(struct java *java, const char *dir, const char *settings, const char *prefix,
                            int output_fd)
{
    static const char *const logging[] = {
        SIMPLE_LOGGER "showThreadName=false",
        SIMPLE_LOGGER "showShortLogName=true",
        SIMPLE_LOGGER "log.kafka.authorizer.logger=info",                  /* denied requests */
        SIMPLE_LOGGER "log.org.apache.kafka.common.network.Selector=info", /* failed authentications */
        SIMPLE_LOGGER
        "log.org.apache.kafka.clients.NetworkClient=error", /* warns of each attempt to connect */
    };
    bool is_verbose = strcasecmp(java->options->logger_level, "debug") == 0;
    struct java_command command;
    char archive[PATH_MAX];

    if (!begin_java_command(java, &command))
        return -1;
    java->dir = dir;
    if (java->cache_dir == NULL)
        java->cache_dir = choose_java_cache_dir(java->options->controller_cache_dir, dir);
    java->uses_archive = access(class_archive_path(java, archive), R_OK) == 0;
    add_java_argument(&command,
                      java->uses_archive
                          ? arena_printf(command.arena, "-XX:SharedArchiveFile=%s", archive)
                          : arena_printf(command.arena, "-XX:DumpLoadedClassList=%s/classes.loaded", dir));
    add_java_argument(&command, arena_printf(command.arena, "-XX:ErrorFile=%s/crash.log", dir));
    add_java_argument(&command, is_verbose ? SIMPLE_LOGGER "defaultLogLevel=info"
                                           : SIMPLE_LOGGER "defaultLogLevel=warn");
    for (size_t i = 0; i < sizeof logging / sizeof logging[0]; i++)
        add_java_argument(&command, logging[i]);
    add_kerberos_config(&command);
    add_own_java_options(java, &command);
    add_java_argument(&command, SIMPLE_LOGGER "showDateTime=true");
    add_java_argument(&command, arena_printf(command.arena, SIMPLE_LOGGER "dateTimeFormat='%s'", prefix));
    add_java_argument(&command, "kafka.Kafka");
    add_java_argument(&command, settings);
    return run_java_command(&command, output_fd, false);
}

/* ---- the class archive ---- */

/* The controller is still writing the list, so its last line may be incomplete. */
static bool copy_class_list(const struct java *java, const char *to)
{
    char path[PATH_MAX];
    const char *end;
    size_t length;
    char *text;
    bool copied;

    snprintf(path, sizeof path, "%s/classes.loaded", java->dir);
    if (file_read_all(path, CLASS_LIST_BYTES_MAX, &text, &length) != PST_OK)
        return false;
    end = memrchr(text, '\n', length);
    copied =
        end != NULL && file_replace(&posix_files, to, str_of_bytes(text, (size_t)(end + 1 - text))) == PST_OK;
    free(text);
    return copied;
}

static pid_t start_archiver(const struct java *java)
{
    struct java_command command;
    char path[PATH_MAX];

    if (!copy_class_list(java, java_cache_path(java, "classes.list", path)) ||
        !begin_java_command(java, &command))
        return -1;
    add_java_argument(&command, "-Xshare:dump");
    add_java_argument(&command, arena_printf(command.arena, "-XX:SharedClassListFile=%s", path));
    add_java_argument(&command, arena_printf(command.arena, "-XX:SharedArchiveFile=%s",
                                             java_cache_path(java, "classes.part", path)));
    add_own_java_options(java, &command);
    return run_java_command(&command, -1, true);
}

static void begin_class_archive(struct java *java)
{
    char path[PATH_MAX];
    pid_t pid = -1;

    java->has_tried = true;
    java->cache_fd = open(java_cache_path(java, "classes.lock", path), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (java->cache_fd < 0) {
        LOG_WARN("controller.archive", "file=%s reason=\"%s\" help=\"correct penstock.controller.cache.dir\"",
                 path, strerror(errno));
        return;
    }
    if (flock(java->cache_fd, LOCK_EX | LOCK_NB) == 0 && access(class_archive_path(java, path), R_OK) != 0)
        pid = start_archiver(java);
    if (pid > 0)
        java->archiver = pid;
    else
        close(java->cache_fd);
}

static void remove_class_archives(const struct java *java)
{
    DIR *folder = opendir(java->cache_dir);
    const struct dirent *entry;

    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        if (fnmatch("classes-????????.jsa", entry->d_name, 0) == 0)
            unlinkat(dirfd(folder), entry->d_name, 0);
    }
    if (folder != NULL)
        closedir(folder);
}

/* The JVM does not verify an archive, so it gets its name only once it is on disk. */
static bool end_class_archive(struct java *java, bool is_complete)
{
    char part[PATH_MAX], path[PATH_MAX];
    int fd = open(java_cache_path(java, "classes.part", part), O_RDONLY | O_CLOEXEC);

    is_complete = is_complete && fd >= 0 && fsync(fd) == 0;
    if (is_complete)
        remove_class_archives(java);
    is_complete = is_complete && rename(part, class_archive_path(java, path)) == 0;
    if (fd >= 0)
        close(fd);
    unlink(part);
    unlink(java_cache_path(java, "classes.list", path));
    close(java->cache_fd);
    java->archiver = 0;
    return is_complete;
}

void java_make_archive(struct java *java)
{
    char path[PATH_MAX];
    int status;

    if (!java->uses_archive && !java->has_tried && memory_size_bytes() >= ARCHIVE_MEMORY_MIN)
        begin_class_archive(java);
    if (java->archiver == 0 || waitpid(java->archiver, &status, WNOHANG) != java->archiver)
        return;
    if (end_class_archive(java, status == 0))
        LOG_INFO("controller.archive", "file=%s", class_archive_path(java, path));
    else
        LOG_WARN("controller.archive",
                 "dir=%s reason=\"Java could not write a class archive\" effect=\"the controller starts more "
                 "slowly\"",
                 java->cache_dir);
}

void java_discard_archive(const struct java *java)
{
    char path[PATH_MAX];

    if (java->uses_archive)
        unlink(class_archive_path(java, path));
}

void java_free(struct java *java)
{
    if (java == NULL)
        return;
    if (java->archiver != 0)
        end_class_archive(java, child_kill(java->archiver) == 0);
    buf_free(&java->class_path);
    free(java);
}
