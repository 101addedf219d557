/* Reads a Protobuf schema from the file system. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/os/file_ops.h"
#include "common/text/extension.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define PROTO_FILE_BYTES_MAX (32u << 20)
#define DIRECTORY_DEPTH_MAX  32u
#define DIRECTORY_ENTRY_WORK 256u

static void refuse_proto_path(struct proto_builder *builder, const char *path, const char *problem)
{
    builder->file = NULL;
    proto_refuse(builder, NULL, "%s: %s", path, problem);
}

static void add_descriptor_set(struct proto_builder *builder, const char *path, struct str set)
{
    struct proto_item item;

    if (!proto_is_well_formed(set) || proto_last_item(set, OF_SET_FILE).wire != WIRE_SIZED)
        refuse_proto_path(builder, path,
                          "expected a .proto file, a directory, or what protoc --include_imports "
                          "--descriptor_set_out writes");
    while (!builder->failed && proto_take_item(&set, &item)) {
        if (item.number == OF_SET_FILE)
            proto_add_file(builder, proto_last_item(item.bytes, OF_ANY_NAME).bytes, item.bytes, true);
    }
}

/* Other files import this one as `name`. With a null name, it is a descriptor set. */
static void add_file_at_path(struct proto_builder *builder, const char *path, file_read_fn *read_file,
                             struct str name)
{
    size_t length;
    char *content;
    enum pst_status status = read_file(path, PROTO_FILE_BYTES_MAX, &content, &length);

    if (status != PST_OK) {
        refuse_proto_path(builder, path,
                          status == PST_FULL ? "it is larger than 32 MB" : "it is not a readable file");
        return;
    }
    if (str_is_null(name))
        add_descriptor_set(builder, path, str_of_bytes(content, length));
    else
        proto_add_file(builder, name, str_of_bytes(content, length), false);
    free(content);
}

/* `path` is extended and restored. Hidden entries are skipped, since Kubernetes keeps second copies
 * in them. */
static void add_proto_directory(struct proto_builder *builder, char path[PATH_MAX], size_t root_length,
                                unsigned depth)
{
    struct dirent **entries = NULL;
    int count = scandir(path, &entries, NULL, alphasort);
    size_t length = strlen(path);
    struct stat about;

    if (count < 0)
        refuse_proto_path(builder, path, strerror(errno));
    if (depth > DIRECTORY_DEPTH_MAX)
        refuse_proto_path(builder, path, "the directories are nested too deeply");
    for (int i = 0; i < count; i++) {
        bool is_wanted = entries[i]->d_name[0] != '.' && proto_spend(builder, DIRECTORY_ENTRY_WORK);

        if ((size_t)snprintf(path + length, PATH_MAX - length, "/%s", entries[i]->d_name) >=
            PATH_MAX - length)
            refuse_proto_path(builder, entries[i]->d_name, "its path is too long");
        else if (is_wanted && stat(path, &about) == 0 && S_ISDIR(about.st_mode))
            add_proto_directory(builder, path, root_length, depth + 1);
        else if (is_wanted && path_has_extension(path, ".proto"))
            add_file_at_path(builder, path, file_read_all, str_of(path + root_length + 1));
        free(entries[i]);
    }
    path[length] = '\0';
    free(entries);
}

/* Looks beside the file `origin`, and in each directory above it. */
static void add_import_near(struct proto_builder *builder, const char *origin, struct str name)
{
    char path[PATH_MAX + PROTO_NAME_BYTES_MAX + 1];
    struct stat about;

    if (builder->failed || proto_find_file(builder, name) != NULL || strstr(name.at, "../") != NULL)
        return;
    for (const char *slash = strrchr(origin, '/'); slash != NULL;
         slash = memrchr(origin, '/', (size_t)(slash - origin))) {
        snprintf(path, sizeof path, "%.*s/%.*s", (int)(slash - origin), origin, STR_FORMAT(name));
        if (stat(path, &about) == 0) {
            add_file_at_path(builder, path, file_read_all, name);
            return;
        }
    }
}

static void add_proto_path(struct proto_builder *builder, const char *given, file_read_fn *read_file)
{
    char path[PATH_MAX];
    struct stat about;

    if (!path_has_extension(given, ".proto") && stat(given, &about) == 0 && !S_ISDIR(about.st_mode)) {
        add_file_at_path(builder, given, read_file, str_null());
    } else if (realpath(given, path) == NULL || stat(path, &about) != 0) {
        refuse_proto_path(builder, given, strerror(errno));
    } else if (S_ISDIR(about.st_mode)) {
        add_proto_directory(builder, path, strlen(path), 0);
    } else {
        add_file_at_path(builder, given, file_read_all, str_of(given));
        for (const struct proto_node *file = builder->file; file != NULL && !builder->failed;
             file = file->next) {
            PROTO_FOR_EACH (import, file, PROTO_IS_IMPORT)
                add_import_near(builder, path, import->name);
        }
    }
}

const struct proto_schema *proto_load_files(struct str paths, file_read_fn *read_file, struct arena *arena,
                                            struct buf *reason)
{
    struct proto_builder builder;
    struct str path;

    proto_begin(&builder, arena, reason);
    for (paths = str_items(paths); !builder.failed && str_next_item(&paths, &path);)
        add_proto_path(&builder, proto_keep(&builder, path).at, read_file);
    return proto_finish(&builder);
}
