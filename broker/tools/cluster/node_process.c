#include "broker/tools/cluster/node_process.h"

#include "broker/services/controller/java.h"
#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/cluster/promote_steps.h"
#include "broker/tools/file_tree.h"
#include "client/cli/cluster/promote_finish.h"
#include "common/os/secret_arguments.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define SERVICE_NAME "penstock"

static void append_until_end(int fd, struct buf *to)
{
    char block[4096];
    ssize_t count;

    while ((count = read(fd, block, sizeof block)) > 0 || (count < 0 && errno == EINTR))
        buf_append(to, block, count < 0 ? 0 : (size_t)count);
}

/* ---- the process ---- */

/* Replaces `to` with a file of /proc/PID and a NUL.  Such files do not tell their size. */
static void read_process_file(pid_t pid, const char *name, struct buf *to)
{
    char path[64];
    int fd;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    buf_reset(to);
    if (fd >= 0) {
        append_until_end(fd, to);
        close(fd);
    }
    buf_put_u8(to, 0);
}

static bool has_file_open(pid_t pid, const char *file)
{
    char path[64], target[PATH_MAX];
    const struct dirent *entry;
    bool has = false;
    DIR *fds;

    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    fds = opendir(path);
    if (fds == NULL)
        return false;
    while (!has && (entry = readdir(fds)) != NULL) {
        ssize_t length = readlinkat(dirfd(fds), entry->d_name, target, sizeof target);

        has = length > 0 && str_equal_text(str_of_bytes(target, (size_t)length), file);
    }
    closedir(fds);
    return has;
}

pid_t node_process_find(const char *directory)
{
    char path[PATH_MAX], lock[PATH_MAX];
    DIR *processes = realpath(tree_path(directory, ".lock", path), lock) == NULL ? NULL : opendir("/proc");
    const struct dirent *entry;
    struct buf name;
    pid_t found = 0;

    if (processes == NULL)
        return 0;
    buf_init(&name, PATH_MAX);
    while (found == 0 && (entry = readdir(processes)) != NULL) {
        int64_t pid;

        if (!str_parse_i64(str_of(entry->d_name), &pid))
            continue;
        read_process_file((pid_t)pid, "comm", &name);
        if (str_starts_with(buf_view(&name), "penstockd") && has_file_open((pid_t)pid, lock))
            found = (pid_t)pid;
    }
    buf_free(&name);
    closedir(processes);
    return found;
}

/* Returns the value of "NAME x" or "NAME=x" and moves *word to its last word, or returns NULL for another
 * argument. */
static const char *process_argument(const char **word, const char *end, const char *name)
{
    size_t length = strlen(name);

    if (strncmp(*word, name, length) == 0 && (*word)[length] == '=')
        return *word + length + 1;
    if (strcmp(*word, name) != 0 || *word + length + 1 >= end)
        return NULL;
    return *word += length + 1;
}

static bool process_means_file(pid_t pid, const char *argument, const char *file)
{
    char cwd[64], path[PATH_MAX], resolved[PATH_MAX];

    snprintf(cwd, sizeof cwd, "/proc/%d/cwd", (int)pid);
    return realpath(argument[0] == '/' ? argument : tree_path(cwd, argument, path), resolved) != NULL &&
           strcmp(resolved, file) == 0;
}

bool node_process_read_arguments(const struct cli *cli, pid_t pid, const char *file, struct buf *overrides)
{
    const char *word, *end, *value, *other = NULL;
    bool has_file = false, has_secret = false;
    struct buf line;

    buf_init(&line, NODE_SETTINGS_BYTES_MAX);
    read_process_file(pid, "cmdline", &line);
    word = line.status == PST_OK ? (const char *)line.at : "";
    end = line.status == PST_OK ? word + line.length - 1 : word;
    for (; word < end && other == NULL; word += strlen(word) + 1) {
        if ((value = process_argument(&word, end, "--set")) != NULL) {
            has_secret = argument_has_secret(value); /* the node has overwritten it */
            if (has_secret || !node_settings_set_pair(overrides, value))
                other = "an unusual --set";
        } else if ((value = process_argument(&word, end, "-c")) != NULL ||
                   (value = process_argument(&word, end, "--config")) != NULL) {
            has_file = process_means_file(pid, value, file);
            other = has_file ? NULL : value;
        } else if (strcmp(word, "--environment") == 0) {
            other = word;
        }
    }
    if (has_secret)
        cli_error(cli,
                  "the node (process %d) runs with a secret in --set, which this command cannot read; move "
                  "it to the settings file, and restart the node",
                  (int)pid);
    else if (other != NULL || !has_file)
        cli_error(cli, "the node (process %d) runs with %s; give -c the one file that has its settings",
                  (int)pid, other != NULL ? other : "no settings file");
    buf_free(&line);
    return other == NULL && has_file;
}

/* ---- the service ---- */

/* Runs a program, and appends its standard output and error to `output`.  Returns true if its exit status is
 * 0. */
static bool node_run_program(const char *const *argv, struct buf *output)
{
    posix_spawn_file_actions_t actions;
    int ends[2], status = -1;
    bool is_started = false;
    char *const *words;
    pid_t child;

    memcpy(&words, &argv, sizeof words); /* posix_spawnp does not change them */
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    if (posix_spawn_file_actions_init(&actions) == 0) {
        is_started = posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO) == 0 &&
                     posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO) == 0 &&
                     posix_spawnp(&child, argv[0], &actions, NULL, words, environ) == 0;
        posix_spawn_file_actions_destroy(&actions);
    }
    close(ends[1]);
    append_until_end(ends[0], output);
    close(ends[0]);
    while (is_started && waitpid(child, &status, 0) < 0 && errno == EINTR)
        continue;
    return status == 0;
}

bool node_service_uses(const char *file)
{
    char resolved[PATH_MAX], *word;
    struct buf output;
    bool uses;

    buf_init(&output, NODE_SETTINGS_BYTES_MAX);
    uses = node_run_program((const char *[]){"systemctl", "show", "--property=ExecStart", SERVICE_NAME, NULL},
                            &output);
    buf_put_u8(&output, 0);
    word = uses && output.status == PST_OK ? strstr((char *)output.at, " -c ") : NULL;
    if (word != NULL) {
        word += strlen(" -c ");
        word[strcspn(word, " \n")] = '\0';
    }
    uses = word != NULL && strcmp(realpath(word, resolved) != NULL ? resolved : word, file) == 0;
    buf_free(&output);
    return uses;
}

bool node_service_run(const struct cli *cli, const char *verb)
{
    struct buf output;
    bool is_done;

    promote_report(cli, verb, "running systemctl %s " SERVICE_NAME, verb);
    buf_init(&output, NODE_SETTINGS_BYTES_MAX);
    is_done = node_run_program((const char *[]){"systemctl", verb, SERVICE_NAME, NULL}, &output);
    if (!is_done) {
        fprintf(stderr, "%.*s", STR_FORMAT(buf_view(&output)));
        cli_error(cli,
                  "systemctl %s " SERVICE_NAME " has failed; see journalctl -u " SERVICE_NAME
                  ", and run this command again",
                  verb);
    }
    buf_free(&output);
    return is_done;
}

void node_print_start_command(const struct cli *cli, const char *file)
{
    promote_report(cli, "start_by_hand", "no service uses %s, so start the node yourself", file);
    if (cli->json || cli->quiet)
        return;
    printf("  penstockd -c");
    promote_steps_print_word(file);
    putchar('\n');
    fflush(stdout);
}

/* ---- checking the settings ---- */

static bool find_daemon_program(char ret[PATH_MAX])
{
    char own[PATH_MAX], dir[PATH_MAX];

    if (realpath("/proc/self/exe", own) == NULL)
        return false;
    tree_parent(own, dir);
    return access(tree_path(dir, "penstockd", ret), X_OK) == 0 ||
           access(tree_path(dir, "../sbin/penstockd", ret), X_OK) == 0;
}

bool node_check_controller(const struct cli *cli, const struct buf *text)
{
    struct broker_options options;
    struct java *java = NULL;
    char value[PATH_MAX];
    struct buf reason;
    bool is_found;

    if (strstr(node_settings_get(text, "process.roles", value), "controller") == NULL)
        return true;
    buf_init(&reason, NODE_SETTINGS_BYTES_MAX);
    node_settings_get(text, "penstock.controller.dir", value);
    is_found = options_init(&options) == PST_OK &&
               options_set(&options, "penstock.controller.dir", value, "the file", &reason) == PST_OK &&
               java_find(&options, &java, &reason) == PST_OK;
    if (!is_found)
        cli_error(cli, "this machine cannot run a controller: %.*s", STR_FORMAT(buf_view(&reason)));
    java_free(java);
    options_free(&options);
    buf_free(&reason);
    return is_found;
}

bool node_check_settings(const struct cli *cli, const char *path, const struct buf *text)
{
    char program[PATH_MAX], draft[PATH_MAX];
    struct buf output;
    bool is_valid;

    if (!node_check_controller(cli, text))
        return false;
    /* Only the node's own environment can resolve a reference to a variable. */
    if (!find_daemon_program(program) ||
        (text->length > 0 && memmem(text->at, text->length, "${env:", 6) != NULL))
        return true;
    if (!node_file_install(cli, node_path_with(path, ".draft", draft), NULL, text))
        return false;
    buf_init(&output, NODE_SETTINGS_BYTES_MAX);
    is_valid = node_run_program((const char *[]){program, "--check-config", "-c", draft, NULL}, &output);
    if (!is_valid) {
        fprintf(stderr, "%.*s", STR_FORMAT(buf_view(&output)));
        cli_error(cli,
                  "this machine cannot run the cluster's settings; correct that, and run this command again");
    }
    buf_free(&output);
    (void)unlink(draft);
    return is_valid;
}
