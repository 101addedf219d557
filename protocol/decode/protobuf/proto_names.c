/* Declares the names of a Protobuf schema, and looks them up by protoc's rules. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/hashmap.h"
#include "common/json/emit.h"

#define LOOKUP_WORK              32u /* besides the bytes of the name */
#define PUBLIC_IMPORTS_DEPTH_MAX 128u

/* The three functions below return a view of the scratch buffer. */
static struct str scoped_name(struct proto_builder *builder, struct str scope, struct str name)
{
    buf_reset(&builder->scratch);
    buf_append_str(&builder->scratch, scope);
    if (scope.length > 0)
        buf_put_u8(&builder->scratch, '.');
    buf_append_str(&builder->scratch, name);
    proto_spend(builder, LOOKUP_WORK + builder->scratch.length);
    return buf_view(&builder->scratch);
}

static struct str key_of_proto_file(struct proto_builder *builder, struct str path)
{
    return scoped_name(builder, STR_LITERAL("/"), path);
}

static struct str key_of_extension(struct proto_builder *builder, const struct proto_node *message,
                                   int64_t number)
{
    scoped_name(builder, message->full_name, STR_LITERAL(""));
    emit_signed(&builder->scratch, number);
    return buf_view(&builder->scratch);
}

static struct str outer_scope(struct str scope)
{
    const char *dot = memrchr(scope.at, '.', scope.length);

    return str_of_bytes(scope.at, dot == NULL ? 0 : (size_t)(dot - scope.at));
}

static void put_proto_symbol(struct proto_builder *builder, struct hashmap *map, struct str key,
                             struct proto_node *node)
{
    if (hashmap_put(map, key, node) != PST_OK)
        proto_refuse(builder, NULL, "out of memory");
}

struct proto_node *proto_find_symbol(const struct proto_builder *builder, struct str full_name)
{
    struct proto_node *found = hashmap_get(builder->symbols, full_name);

    return found != NULL || builder->built_in == NULL ? found
                                                      : hashmap_get(builder->built_in->symbols, full_name);
}

struct proto_node *proto_find_file(struct proto_builder *builder, struct str path)
{
    return path.length == 0 ? NULL : proto_find_symbol(builder, key_of_proto_file(builder, path));
}

struct proto_node *proto_find_extension(struct proto_builder *builder, const struct proto_node *message,
                                        int64_t number)
{
    return proto_find_symbol(builder, key_of_extension(builder, message, number));
}

/* ---- declaring ---- */

void proto_declare_extension(struct proto_builder *builder, struct proto_node *extension)
{
    struct str key = key_of_extension(builder, extension->target, extension->number);
    const struct proto_node *other = hashmap_get(builder->symbols, key);

    if (other != NULL && other->file == extension->file)
        PROTO_REFUSE_NEW(builder, extension, "%.*s has the same number", STR_FORMAT(other->name));
    put_proto_symbol(builder, builder->symbols, key, extension);
}

/* The values of an enum share the scope that the enum is in. Nothing refers to them, or to fields and oneofs,
 * so their names are only entered to find duplicates. */
static void declare_proto_node(struct proto_builder *builder, struct proto_node *node)
{
    const struct proto_node *scope = node->role == PROTO_IS_VALUE ? node->parent->parent : node->parent;
    bool has_label = node->role == PROTO_IS_FIELD || node->role == PROTO_IS_VALUE;
    struct str name = scoped_name(builder, scope->full_name, node->name);

    if (!has_label && name.length > PROTO_NAME_BYTES_MAX)
        proto_refuse(builder, NULL, "a name is too long");
    if (builder->is_strict && hashmap_get(builder->symbols, name) != NULL)
        proto_refuse(builder, node, "the name %.*s is already in use", STR_FORMAT(name));
    if (builder->is_strict || (!has_label && node->role != PROTO_IS_ONEOF))
        put_proto_symbol(builder, builder->symbols, name, node);
    if (has_label) {
        buf_reset(&builder->scratch);
        emit_text(&builder->scratch, node->name);
        node->label = proto_keep_scratch(builder);
    } else {
        node->full_name = proto_keep_scratch(builder);
    }
}

void proto_declare_file(struct proto_builder *builder)
{
    put_proto_symbol(builder, builder->symbols, key_of_proto_file(builder, builder->file->name),
                     builder->file);
    for (struct proto_node *node = builder->file; node != NULL && !builder->failed; node = proto_walk(node)) {
        if (node->role >= PROTO_IS_MESSAGE && node->role <= PROTO_IS_METHOD)
            declare_proto_node(builder, node);
    }
}

/* ---- imports ---- */

static bool is_visible_file(struct proto_builder *builder, const struct proto_node *file)
{
    return file == builder->file ||
           hashmap_get(builder->visible, key_of_proto_file(builder, file->name)) != NULL;
}

/* The file may need it only for options. */
static void note_missing_import(struct proto_builder *builder, struct proto_node *import)
{
    import->is_missing = true;
    builder->missing_import = import;
}

static void make_file_visible(struct proto_builder *builder, struct proto_node *file, unsigned depth)
{
    put_proto_symbol(builder, builder->visible, key_of_proto_file(builder, file->name), file);
    for (struct str package = file->full_name; package.length > 0; package = outer_scope(package)) {
        if (proto_spend(builder, LOOKUP_WORK + package.length))
            put_proto_symbol(builder, builder->visible, package, file);
    }
    PROTO_FOR_EACH (import, file, PROTO_IS_IMPORT) {
        struct proto_node *imported;

        if (builder->failed || depth > PUBLIC_IMPORTS_DEPTH_MAX ||
            (depth > 0 && import->modifier != PROTO_PUBLIC))
            continue;
        imported = proto_find_file(builder, import->name);
        if (imported != NULL && !is_visible_file(builder, imported))
            make_file_visible(builder, imported, depth + 1);
        else if (depth == 0 && imported == file)
            PROTO_REFUSE_NEW(builder, import, "a file cannot import itself");
        else if (depth == 0 && imported == NULL)
            note_missing_import(builder, import);
    }
}

void proto_find_imports(struct proto_builder *builder)
{
    builder->missing_import = NULL;
    hashmap_free(builder->visible);
    builder->visible = hashmap_new();
    if (builder->visible == NULL)
        proto_refuse(builder, NULL, "out of memory");
    else
        make_file_visible(builder, builder->file, 0);
}

/* ---- resolving ---- */

static bool is_wanted_symbol(const struct proto_node *node, bool is_type)
{
    if (node == NULL)
        return false;
    return is_type ? node->role == PROTO_IS_MESSAGE || node->role == PROTO_IS_ENUM
                   : node->role == PROTO_IS_EXTENSION;
}

static struct proto_node *find_visible_symbol(struct proto_builder *builder, struct str scope,
                                              struct str name)
{
    struct proto_node *found = proto_find_symbol(builder, scoped_name(builder, scope, name));

    return found != NULL && is_visible_file(builder, found->file) ? found : NULL;
}

/* The innermost scope that has the first part of the name must have all of it. */
static struct proto_node *resolve_as_protoc(struct proto_builder *builder, struct str scope, struct str name,
                                            bool is_type)
{
    const char *dot = memchr(name.at, '.', name.length);
    struct str first = dot == NULL ? name : str_of_bytes(name.at, (size_t)(dot - name.at));

    for (; scope.length > 0 && !builder->failed; scope = outer_scope(scope)) {
        struct proto_node *found = find_visible_symbol(builder, scope, first);

        if (dot == NULL && is_wanted_symbol(found, is_type))
            return found;
        if (dot != NULL && (is_wanted_symbol(found, true) ||
                            hashmap_get(builder->visible, scoped_name(builder, scope, first)) != NULL))
            break;
    }
    return find_visible_symbol(builder, scope, name);
}

static struct proto_node *resolve_in_any_file(struct proto_builder *builder, struct str scope,
                                              struct str name, bool is_type)
{
    for (;; scope = outer_scope(scope)) {
        struct proto_node *found = proto_find_symbol(builder, scoped_name(builder, scope, name));

        if (is_wanted_symbol(found, is_type))
            return found;
        if (scope.length == 0 || builder->failed)
            return NULL;
    }
}

static struct str scope_around(const struct proto_node *user)
{
    return user->role == PROTO_IS_FILE ? user->full_name : user->parent->full_name;
}

bool proto_is_hidden(struct proto_builder *builder, const struct proto_node *user,
                     const struct proto_node *extension)
{
    return resolve_as_protoc(builder, scope_around(user), extension->full_name, false) !=
           find_visible_symbol(builder, STR_LITERAL(""), extension->full_name);
}

/* Options need no import, because a descriptor can carry them without one. */
struct proto_node *proto_resolve(struct proto_builder *builder, const struct proto_node *user,
                                 struct str name, bool is_type)
{
    struct str scope = scope_around(user);
    struct proto_node *found;

    if (str_take_prefix(&name, "."))
        scope.length = 0;
    found = resolve_as_protoc(builder, scope, name, is_type);
    if (is_wanted_symbol(found, is_type))
        return found;
    found = resolve_in_any_file(builder, scope, name, is_type);
    if (found == NULL && !is_type)
        return NULL;
    if (found == NULL && builder->missing_import != NULL)
        PROTO_REFUSE_NEW(builder, user, "the type %.*s is not defined; add a reference for the import %.*s",
                         STR_FORMAT(name), STR_FORMAT(builder->missing_import->name));
    else if (found == NULL)
        PROTO_REFUSE_NEW(builder, user, "the type %.*s is not defined", STR_FORMAT(name));
    else if (is_visible_file(builder, found->file))
        PROTO_REFUSE_NEW(builder, user, "an inner scope hides %.*s; write .%.*s", STR_FORMAT(name),
                         STR_FORMAT(found->full_name));
    else if (is_type)
        PROTO_REFUSE_NEW(builder, user, "import the file that defines %.*s", STR_FORMAT(name));
    return found;
}
