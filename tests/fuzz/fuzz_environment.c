/* The variables of the container images, and the JAAS file.  No message may show a password, and a module
 * that is written out must read back the same.
 *
 * Input: NAME=VALUE lines, an empty line, and the content of every mounted file that the variables
 * may name. */
#include "broker/core/options/environment.h"
#include "broker/core/options/jaas_file.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/services.h"
#include "common/auth/jaas.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define VARIABLES_MAX 64
#define BYTES_MAX     (16u << 20)
#define PASSWORD      "(hush)"

static const char *const folders[] = {"etc", "etc/kafka", "etc/kafka/secrets"};
#define FOLDER_COUNT (sizeof folders / sizeof folders[0])
#define MOUNTED      "etc/kafka/secrets/file"

static char *root;

static const char *below_root(const char *name)
{
    static char path[4096];

    snprintf(path, sizeof path, "%s/%s", root, name);
    return path;
}

static void remove_root(void)
{
    unlink(below_root(MOUNTED));
    for (size_t i = FOLDER_COUNT; i-- > 0;)
        rmdir(below_root(folders[i]));
    rmdir(root);
    free(root);
}

static void mount_file(struct str content)
{
    FILE *file;

    if (root == NULL) {
        root = fuzz_temp_dir();
        for (size_t i = 0; i < FOLDER_COUNT; i++)
            BUG_ON(mkdir(below_root(folders[i]), 0700) != 0);
        BUG_ON(atexit(remove_root) != 0);
    }
    file = fopen(below_root(MOUNTED), "we");
    BUG_ON(file == NULL || fwrite(content.at, 1, content.length, file) != content.length ||
           fclose(file) != 0);
}

static bool contains(struct str text, const char *part)
{
    return memmem(text.at, text.length, part, strlen(part)) != NULL;
}

static void check_round_trip(const struct jaas_module *module, struct arena *arena, struct buf *reason)
{
    struct jaas_module again;
    struct buf text;

    buf_init(&text, BYTES_MAX);
    buf_append_text(&text, "module required ");
    for (size_t i = 0; i < module->option_count; i++)
        jaas_write_option(module->options[i].name, module->options[i].value, &text);
    buf_put_u8(&text, ';');
    BUG_ON(contains(buf_view(&text), "${"));
    BUG_ON(jaas_parse(buf_view(&text), arena, &again, reason) != PST_OK);
    BUG_ON(again.option_count != module->option_count);
    for (size_t i = 0; i < module->option_count; i++)
        BUG_ON(!str_equal(again.options[i].name, module->options[i].name) ||
               !str_equal(again.options[i].value, module->options[i].value));
    buf_free(&text);
}

static void check_jaas_file(struct str text)
{
    struct arena *arena = arena_new(SIZE_MAX / 2);
    struct jaas_file file;
    struct buf reason;

    buf_init(&reason, BYTES_MAX);
    if (jaas_parse_file(text, arena, &file, &reason) != PST_OK) {
        BUG_ON(reason.length == 0);
        file.entry_count = 0;
    }
    for (size_t i = 0; i < file.entry_count; i++)
        check_round_trip(&file.entries[i].module, arena, &reason);
    buf_free(&reason);
    arena_free(arena);
}

static void check_variables(char *const *variables, bool may_show_password)
{
    struct broker_options options;
    struct environment *environment;
    struct buf messages;
    enum pst_status status;

    buf_init(&messages, BYTES_MAX);
    BUG_ON(options_init(&options) != PST_OK);
    environment = environment_new(variables, &options, &messages);
    BUG_ON(environment == NULL);
    status = environment_read_files(environment);
    if (status == PST_OK)
        status = environment_read(environment);
    if (status == PST_OK)
        status = environment_complete(environment);
    environment_free(environment);
    if (status == PST_OK &&
        (options.jaas_file[0] == '\0' || strncmp(options.jaas_file, root, strlen(root)) == 0))
        status = jaas_file_apply(&options, &messages);
    if (status == PST_OK)
        status = node_check_options(&options, &messages);
    BUG_ON(status == PST_INVALID && !contains(buf_view(&messages), "error: "));
    BUG_ON(!may_show_password && contains(buf_view(&messages), PASSWORD));
    options_free(&options);
    buf_free(&messages);
}

/* These would let the input read files outside the temporary directory.  The escapes can spell the others. */
static bool escapes_root(struct str input)
{
    return contains(input, "..") || contains(input, "${") || contains(input, "IMAGE_ROOT") ||
           contains(input, "\\u00") || contains(input, "\\\r");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(size == 0 ? (const uint8_t *)"" : data, size);
    const char *gap = memmem(input.at, size, "\n\n", 2);
    size_t length = gap == NULL ? size : (size_t)(gap - input.at);
    struct str content = gap == NULL ? STR_LITERAL("") : str_of_bytes(gap + 2, size - length - 2);
    char *variables[VARIABLES_MAX + 1] = {NULL, "PENSTOCK_DEFAULT_LOG_DIRS=/var/lib/penstock",
                                          "PENSTOCK_DEFAULT_LISTENERS=PLAINTEXT://:9092",
                                          "PENSTOCK_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092",
                                          "KAFKA_CLIENT_PASSWORDS=" PASSWORD};
    size_t count = contains(input, "KAFKA_CLIENT_USERS") ? 5 : 4;
    char *save = NULL;
    char *lines;

    check_jaas_file(content);
    if (escapes_root(input))
        return 0;
    mount_file(content);
    lines = str_dup(str_of_bytes(input.at, length));
    BUG_ON(lines == NULL || asprintf(&variables[0], "PENSTOCK_IMAGE_ROOT=%s", root) < 0);
    for (char *line = strtok_r(lines, "\n", &save); line != NULL && count < VARIABLES_MAX;
         line = strtok_r(NULL, "\n", &save))
        variables[count++] = line;
    variables[count] = NULL;
    check_variables(variables, contains(input, PASSWORD));
    free(variables[0]);
    free(lines);
    return 0;
}
