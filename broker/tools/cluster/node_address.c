#include "broker/tools/cluster/node_address.h"

#include "broker/tools/cluster/node_settings.h"
#include "common/url.h"

#define VOTERS_KEY "controller.quorum.voters"

/* ---- one listener ---- */

bool node_listener_parse(struct str text, struct node_listener *ret)
{
    struct str name = url_take_scheme(&text), host, port;

    if (!url_split_address(text, &host, &port) || str_is_null(port))
        return false;
    snprintf(ret->name, sizeof ret->name, "%.*s", (int)name.length, str_is_null(name) ? "" : name.at);
    snprintf(ret->host, sizeof ret->host, "%.*s", (int)(port.at - 1 - text.at), text.at); /* with brackets */
    return str_parse_i64(port, &ret->port) && ret->port >= 0 && ret->port <= UINT16_MAX;
}

bool node_listener_is_loopback(const struct node_listener *listener)
{
    return text_starts_with(listener->host, "127.") || str_is_word(str_of(listener->host), "localhost") ||
           strcmp(listener->host, "[::1]") == 0;
}

bool node_listener_names_machine(const struct node_listener *listener)
{
    return listener->host[0] != '\0' && !node_listener_is_loopback(listener) &&
           !str_list_has(STR_LITERAL("0.0.0.0,[::]"), str_of(listener->host));
}

bool node_listener_is_for_controllers(const struct buf *text, const struct node_listener *listener)
{
    char names[PATH_MAX];

    node_settings_get(text, "controller.listener.names", names);
    return str_list_has(str_of(names[0] != '\0' ? names : "CONTROLLER"), str_of(listener->name));
}

static struct str host_without_brackets(const struct node_listener *listener)
{
    const char *host = listener->host + (listener->host[0] == '[');

    return str_of_bytes(host, strcspn(host, "]"));
}

static void set_listener_host(struct node_listener *listener, const struct listed_node *node)
{
    snprintf(listener->host, sizeof listener->host, strchr(node->host, ':') != NULL ? "[%.253s]" : "%.253s",
             node->host);
}

/* Port 0 asks for any free port, and stays. */
static void put_shifted_listener(const struct node_listener *listener, int shift, struct buf *list)
{
    buf_printf(list, "%s%s%s%s:%d", list->length > 0 ? "," : "", listener->name,
               listener->name[0] != '\0' ? "://" : "", listener->host,
               listener->port == 0 ? 0 : (int)listener->port + shift);
}

/* Frees `list`.  A line that already has this value keeps its place. */
static void store_address_list(struct buf *text, const char *key, struct buf *list)
{
    char old[PATH_MAX];

    buf_put_u8(list, 0);
    if (list->status != PST_OK)
        text->status = list->status;
    else if (strcmp(node_settings_get(text, key, old), (const char *)list->at) != 0)
        node_settings_set(text, key, (const char *)list->at);
    buf_free(list);
}

/* ---- a node's listeners ---- */

bool node_address_read(const struct buf *text, struct listed_node *ret)
{
    char list[PATH_MAX];
    struct node_listener listener, first = {0}, named = {0};
    struct str item;

    if (node_settings_get(text, "advertised.listeners", list)[0] == '\0')
        node_settings_get(text, "listeners", list);
    for (struct str rest = str_of(list); str_next_item(&rest, &item);) {
        if (!node_listener_parse(item, &listener))
            return false;
        if (first.port == 0 && !node_listener_is_for_controllers(text, &listener))
            first = listener;
        if (!node_listener_names_machine(&listener))
            continue;
        if (named.host[0] != '\0' && strcmp(named.host, listener.host) != 0)
            return false;
        named = listener;
    }
    snprintf(ret->host, sizeof ret->host, "%.*s",
             STR_FORMAT(host_without_brackets(named.host[0] != '\0' ? &named : &first)));
    ret->port = (int)first.port;
    return ret->port != 0;
}

static void move_listener_list(struct buf *text, const char *key, const struct listed_node *from,
                               const struct listed_node *to, bool has_controller)
{
    char old[PATH_MAX];
    struct str rest = str_of(node_settings_get(text, key, old)), item;
    struct node_listener listener;
    struct buf list;

    buf_init(&list, NODE_SETTINGS_BYTES_MAX);
    while (str_next_item(&rest, &item)) {
        if (!node_listener_parse(item, &listener) ||
            (!has_controller && node_listener_is_for_controllers(text, &listener)))
            continue;
        if (node_listener_names_machine(&listener) ||
            (from->host[0] != '\0' && str_equal_text(host_without_brackets(&listener), from->host)))
            set_listener_host(&listener, to);
        put_shifted_listener(&listener, to->port - from->port, &list);
    }
    store_address_list(text, key, &list);
}

void node_address_move(struct buf *text, const struct listed_node *from, const struct listed_node *to,
                       bool has_controller)
{
    move_listener_list(text, "listeners", from, to, has_controller);
    move_listener_list(text, "advertised.listeners", from, to, has_controller);
}

static void move_http_listener(struct buf *text, const char *key, const struct listed_node *to, int shift)
{
    char old[PATH_MAX];
    struct node_listener listener;
    struct buf list;

    if (!node_listener_parse(str_of(node_settings_get(text, key, old)), &listener))
        return;
    if (node_listener_names_machine(&listener))
        set_listener_host(&listener, to);
    buf_init(&list, NODE_SETTINGS_BYTES_MAX);
    put_shifted_listener(&listener, shift, &list);
    store_address_list(text, key, &list);
}

void node_address_move_http(struct buf *text, const struct listed_node *to, int shift)
{
    char hosts[PATH_MAX], longer[2 * PATH_MAX];

    move_http_listener(text, "penstock.http.listener", to, shift);
    move_http_listener(text, "penstock.registry.listener", to, shift);
    if (node_settings_get(text, "penstock.http.hosts", hosts)[0] == '\0' || strcmp(hosts, "*") == 0 ||
        str_list_has(str_of(hosts), str_of(to->host)))
        return;
    snprintf(longer, sizeof longer, "%s,%s", hosts, to->host);
    node_settings_set(text, "penstock.http.hosts", longer);
}

/* ---- the voters ---- */

bool node_voters_read(const struct buf *text, struct node_list *ret)
{
    char list[PATH_MAX];
    struct str rest = str_of(node_settings_get(text, VOTERS_KEY, list)), item;

    for (ret->count = 0; str_next_item(&rest, &item); ret->count++) {
        struct listed_node voter = {.id = -1};

        if (ret->count == NODE_LIST_MAX || !node_list_parse_item(item, &voter) || !voter.has_port)
            return false;
        ret->at[ret->count] = voter;
    }
    return ret->count > 0;
}

struct listed_node *node_voters_find(struct node_list *voters, int32_t id)
{
    for (unsigned i = 0; i < voters->count; i++)
        if (voters->at[i].id == id)
            return &voters->at[i];
    return NULL;
}

void node_voters_write(struct buf *text, const struct node_list *voters)
{
    struct buf list;

    buf_init(&list, NODE_SETTINGS_BYTES_MAX);
    for (unsigned i = 0; i < voters->count; i++) {
        buf_printf(&list, "%s%d@", i == 0 ? "" : ",", voters->at[i].id);
        node_list_put_address(&voters->at[i], 0, &list);
    }
    store_address_list(text, VOTERS_KEY, &list);
}
