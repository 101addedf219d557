#include "client/cli/core/client_files.h"

#include "client/cli/core/json_line.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#define SETTINGS_BYTES_MAX 65536u

void client_files_put_value(struct buf *to, struct str value)
{
    for (size_t i = 0; i < value.length; i++) {
        char c = value.at[i];

        if (c == '\\' || c == '\n' || c == '\r' || (c == ' ' && i == 0))
            buf_put_u8(to, '\\');
        buf_put_u8(to, (uint8_t)(c == '\n' ? 'n' : c == '\r' ? 'r' : c));
    }
    buf_put_u8(to, '\n');
}

void client_files_put_property(struct buf *to, const char *key, const char *value)
{
    buf_printf(to, "%s=", key);
    client_files_put_value(to, str_of(value));
}

static const char *protocol_of(const struct client_files *files)
{
    if (files->mechanism == NULL)
        return "SSL";
    return files->tls ? "SASL_SSL" : "SASL_PLAINTEXT";
}

static void format_for_java(const struct client_files *files, struct buf *to)
{
    buf_printf(to, "bootstrap.servers=%s\nsecurity.protocol=%s\n", files->bootstrap, protocol_of(files));
    if (files->key_path != NULL) {
        buf_append_text(to, "ssl.keystore.type=PEM\n");
        client_files_put_property(to, "ssl.keystore.location", files->key_path);
    }
    if (files->ca_path != NULL) {
        buf_append_text(to, "ssl.truststore.type=PEM\n");
        client_files_put_property(to, "ssl.truststore.location", files->ca_path);
    }
    if (files->mechanism != NULL)
        buf_printf(to,
                   "sasl.mechanism=%s\n"
                   "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
                   "username=\"%s\" password=\"%s\";\n",
                   files->mechanism, files->name, files->password);
    if (files->registry != NULL)
        client_files_put_property(to, "schema.registry.url", files->registry);
}

static void format_for_librdkafka(const struct client_files *files, struct buf *to)
{
    buf_printf(to, "bootstrap.servers=%s\nsecurity.protocol=%s\n", files->bootstrap, protocol_of(files));
    if (files->tls) /* librdkafka before 2.0 does not check the host name by default */
        buf_append_text(to, "ssl.endpoint.identification.algorithm=https\n");
    if (files->key_path != NULL)
        buf_printf(to, "ssl.certificate.location=%s\nssl.key.location=%s\n", files->key_path,
                   files->key_path);
    if (files->ca_path != NULL)
        buf_printf(to, "ssl.ca.location=%s\n", files->ca_path);
    if (files->mechanism != NULL)
        buf_printf(to, "sasl.mechanism=%s\nsasl.username=%s\nsasl.password=%s\n", files->mechanism,
                   files->name, files->password);
}

static void begin_json_with_servers(const char *servers, struct buf *to)
{
    struct str list = str_of(servers), server;

    json_open(to, NULL, '{');
    json_open(to, "bootstrap_servers", '[');
    while (str_next_item(&list, &server))
        json_put_text(to, NULL, server);
    json_close(to, ']');
}

static void format_for_kafka_python(const struct client_files *files, struct buf *to)
{
    begin_json_with_servers(files->bootstrap, to);
    json_put_text(to, "security_protocol", str_of(protocol_of(files)));
    if (files->key_path != NULL)
        json_put_text(to, "ssl_certfile", str_of(files->key_path));
    if (files->ca_path != NULL)
        json_put_text(to, "ssl_cafile", str_of(files->ca_path));
    if (files->mechanism != NULL) {
        json_put_text(to, "sasl_mechanism", str_of(files->mechanism));
        json_put_text(to, "sasl_plain_username", str_of(files->name));
        json_put_text(to, "sasl_plain_password", str_of(files->password));
    }
    buf_append_text(to, "}\n");
}

bool client_files_write(const struct out_dir *dir, const struct client_files *files)
{
    static const struct {
        const char *suffix;
        void (*format)(const struct client_files *files, struct buf *to);
    } formats[] = {{".properties", format_for_java},
                   {".kcat", format_for_librdkafka},
                   {".json", format_for_kafka_python}};
    bool done = true;

    for (size_t i = 0; i < sizeof formats / sizeof formats[0] && done; i++) {
        struct buf text;

        buf_init(&text, SETTINGS_BYTES_MAX);
        formats[i].format(files, &text);
        done = out_dir_write(dir, files->name, formats[i].suffix, files->password != NULL ? 0600 : 0644, NULL,
                             &text);
        if (text.at != NULL)
            explicit_bzero(text.at, text.length);
        buf_free(&text);
    }
    return done;
}

struct servers_change {
    const char *servers; /* the whole new list; NULL: `to` takes the place of `from` */
    const struct listed_node *from, *to;
    struct stat except; /* a file that stays as it is */
};

/* Appends the text with the one address replaced, up to the returned position.  Returns NULL if the address
 * is not before `end`. */
static const char *put_moved_server(const struct servers_change *change, const char *text, const char *end,
                                    struct buf *to)
{
    for (const char *at = text; at < end; at++) {
        struct str item = str_of_bytes(at, strcspn(at, "=, \"\r\n"));
        struct listed_node server = {0};

        at += item.length;
        if (node_list_parse_item(item, &server) && node_list_is_same_address(&server, change->from)) {
            buf_append(to, text, (size_t)(item.at - text));
            node_list_put_address(change->to, 0, to);
            return at;
        }
    }
    return NULL;
}

/* The files of client_files_write begin with the servers.  Other files stay as they are. */
static bool set_servers_of_file(const struct out_dir *dir, const char *name,
                                const struct servers_change *change)
{
    FILE *file = out_dir_read(dir, name, "");
    char old[SETTINGS_BYTES_MAX];
    size_t length = file == NULL ? 0 : fread(old, 1, sizeof old - 1, file);
    const char *rest = NULL;
    struct stat info;
    bool is_whole = file != NULL && feof(file) && fstat(fileno(file), &info) == 0, done = true;
    struct buf text;

    if (file != NULL)
        fclose(file);
    old[length] = '\0';
    buf_init(&text, 2 * SETTINGS_BYTES_MAX);
    if (text_starts_with(old, "bootstrap.servers="))
        rest = strchr(old, '\n');
    else if (text_starts_with(old, "{\"bootstrap_servers\":[") && (rest = strstr(old, "\"]")) != NULL)
        rest += strlen("\"]");
    if (change->servers == NULL)
        rest = rest != NULL ? put_moved_server(change, old, rest, &text) : NULL;
    else if (old[0] == '{')
        begin_json_with_servers(change->servers, &text);
    else
        buf_printf(&text, "bootstrap.servers=%s", change->servers);
    if (is_whole && rest != NULL &&
        (info.st_ino != change->except.st_ino || info.st_dev != change->except.st_dev)) {
        buf_append_text(&text, rest);
        done = out_dir_write(dir, name, "", info.st_mode & 0666, NULL, &text);
    }
    explicit_bzero(old, length);
    buf_free(&text);
    return done;
}

static bool change_servers_in_dir(const struct cli *cli, const char *directory,
                                  const struct servers_change *change)
{
    struct dirent **entries = NULL;
    struct out_dir dir;
    bool done = out_dir_open(&dir, cli, directory, true);
    int count = done ? scandir(dir.path, &entries, NULL, NULL) : 0;

    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;

        if (text_ends_with(name, ".properties") || text_ends_with(name, ".kcat") ||
            text_ends_with(name, ".json"))
            done &= set_servers_of_file(&dir, name, change);
        free(entries[i]);
    }
    free(entries);
    out_dir_close(&dir);
    return done;
}

bool client_files_set_servers(const struct cli *cli, const char *directory, const char *servers,
                              const char *except)
{
    struct servers_change change = {.servers = servers};

    (void)stat(except, &change.except);
    return change_servers_in_dir(cli, directory, &change);
}

bool client_files_move_server(const struct cli *cli, const char *directory, const struct listed_node *from,
                              const struct listed_node *to)
{
    return change_servers_in_dir(cli, directory, &(struct servers_change){.from = from, .to = to});
}
