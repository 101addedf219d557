#include "broker/services/http/http_guard.h"

#include "broker/core/options/environment.h"
#include "common/os/peer_address.h"
#include "common/url.h"

#define FORBIDDEN 403
#define BAD_TYPE  415

const char *http_hosts_setting(void)
{
    return environment_is_container() ? "the variable KAFKA_PENSTOCK_HTTP_HOSTS" : "penstock.http.hosts";
}

struct str http_host_name(struct str host)
{
    struct str name, port;

    url_take_scheme(&host);
    url_split_address(host, &name, &port);
    name.length -= str_ends_with(name, ".");
    return name;
}

/* Returns true for names that public DNS does not resolve, so that no site can point them at the broker. */
static bool is_private_name(struct str name)
{
    static const char *const suffixes[] = {".localhost", ".internal", ".svc", ".cluster.local"};

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        struct str suffix = str_of(suffixes[i]);

        if (name.length > suffix.length &&
            str_equal_any_case(str_of_bytes(name.at + name.length - suffix.length, suffix.length), suffix))
            return true;
    }
    return name.length == 0 || memchr(name.at, '.', name.length) == NULL;
}

bool http_host_is_known(const char *host, const char *hosts, const char *name)
{
    struct str requested = http_host_name(str_of(host));
    struct str item;

    if (is_private_name(requested) || peer_host_is_address(requested) ||
        str_equal_any_case(requested, str_of(name)))
        return true;
    for (struct str rest = str_items(str_of(hosts)); str_next_item(&rest, &item);) {
        if (str_equal_any_case(requested, http_host_name(item)))
            return true;
    }
    return false;
}

/* An origin is "scheme://host[:port]". Browsers omit the default port, as they do in the Host header. */
static bool is_origin_of(const struct http_head *head, struct str scheme)
{
    struct str origin = str_of(head->origin);

    return head->host != NULL && origin.length > scheme.length &&
           str_equal_any_case(str_of_bytes(origin.at, scheme.length), scheme) &&
           str_equal_any_case(str_of_bytes(origin.at + scheme.length, origin.length - scheme.length),
                              str_of(head->host));
}

/* Pages cannot set Sec-Fetch-Site, and it stays correct when a proxy rewrites Host. But browsers send it
 * only to HTTPS sites and to localhost. */
static bool is_same_origin(const struct http_head *head, const char *hosts)
{
    struct str item;

    if ((head->fetch_site != NULL && strcmp(head->fetch_site, "same-origin") == 0) ||
        is_origin_of(head, head->encrypted ? STR_LITERAL("https://") : STR_LITERAL("http://")))
        return true;
    for (struct str rest = str_items(str_of(hosts)); str_next_item(&rest, &item);) {
        if (item.length > 0 && memchr(item.at, '/', item.length) != NULL &&
            str_equal_any_case(str_of(head->origin), item))
            return true;
    }
    return false;
}

static bool is_media_type(const char *type, const char *wanted)
{
    return type != NULL && str_equal_any_case(str_of_bytes(type, strcspn(type, "; ")), str_of(wanted));
}

/* A page of another site can send none of these types. It can send no type, but its browser then
 * adds Origin. */
static bool is_json(const struct http_head *head)
{
    const char *type = head->content_type;

    if (type == NULL)
        return head->is_for_registry && head->origin == NULL;
    if (is_media_type(type, "application/json"))
        return true;
    return head->is_for_registry && (is_media_type(type, "application/vnd.schemaregistry.v1+json") ||
                                     is_media_type(type, "application/vnd.schemaregistry+json") ||
                                     is_media_type(type, "application/octet-stream"));
}

int http_guard(const struct http_head *head, const char *hosts, struct buf *detail)
{
    if (!head->changes)
        return 0;
    if (head->origin != NULL && !is_same_origin(head, hosts)) {
        buf_printf(detail,
                   "a page of origin %.200s may not make changes; if that is a proxy for this broker, make "
                   "it forward the Host header with its port (nginx: proxy_set_header Host $http_host), or "
                   "add that origin to %s",
                   head->origin, http_hosts_setting());
        return FORBIDDEN;
    }
    if (head->fetch_site != NULL && strcmp(head->fetch_site, "same-origin") != 0 &&
        strcmp(head->fetch_site, "none") != 0) {
        buf_append_text(detail, "a page of another site may not make changes");
        return FORBIDDEN;
    }
    if (head->has_body && !is_json(head)) {
        buf_append_text(detail, "the body must be JSON, with the header Content-Type: application/json");
        return BAD_TYPE;
    }
    return 0;
}
