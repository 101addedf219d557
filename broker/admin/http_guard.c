#include "broker/admin/http_guard.h"

#include <arpa/inet.h>
#include <strings.h>

#define MISDIRECTED 421
#define FORBIDDEN   403
#define BAD_TYPE    415

/* "host" of "host:port" or "[host]:port" */
static struct str host_name(const char *host)
{
    struct str name = str_of(host);
    const char *end;

    if (name.length > 0 && name.at[0] == '[') {
        end = memchr(name.at, ']', name.length);
        return end == NULL ? name : str_of_bytes(name.at + 1, (size_t)(end - name.at) - 1);
    }
    end = memchr(name.at, ':', name.length);
    if (end != NULL)
        name.length = (size_t)(end - name.at);
    if (name.length > 0 && name.at[name.length - 1] == '.')
        name.length--;
    return name;
}

static bool same_name(struct str a, struct str b)
{
    return a.length == b.length && strncasecmp(a.at, b.at, a.length) == 0;
}

static bool names_address(struct str name)
{
    char text[INET6_ADDRSTRLEN + 1];
    struct in6_addr address;

    if (name.length == 0 || name.length >= sizeof text)
        return false;
    memcpy(text, name.at, name.length);
    text[name.length] = '\0';
    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

/* A page can give a public name of its own our address, and then read what we answer (DNS rebinding).  It
 * cannot do so with an address, nor with a name that no name server out there is asked for. */
static bool names_us(struct str name, const char *hosts, const char *machine)
{
    const struct str local = STR_LITERAL(".localhost");
    struct str item;

    if (names_address(name) || memchr(name.at, '.', name.length) == NULL || same_name(name, str_of(machine)))
        return true;
    if (name.length > local.length &&
        same_name(str_of_bytes(name.at + name.length - local.length, local.length), local))
        return true;
    for (struct str rest = str_items(str_of(hosts)); str_next_item(&rest, &item);) {
        if (same_name(name, item))
            return true;
    }
    return false;
}

/* An origin is "scheme://host[:port]" without a port that the scheme implies, as a browser writes Host. */
static bool is_origin_of(const struct http_head *head, struct str scheme)
{
    struct str origin = str_of(head->origin);

    return head->host != NULL && origin.length > scheme.length &&
           same_name(str_of_bytes(origin.at, scheme.length), scheme) &&
           same_name(str_of_bytes(origin.at + scheme.length, origin.length - scheme.length),
                     str_of(head->host));
}

/* A proxy may have ended the encryption: then only the browser knows that page and request have one scheme.
 */
static bool is_same_origin(const struct http_head *head)
{
    bool is_vouched = head->fetch_site != NULL && strcmp(head->fetch_site, "same-origin") == 0;

    return ((head->encrypted || is_vouched) && is_origin_of(head, STR_LITERAL("https://"))) ||
           (!head->encrypted && is_origin_of(head, STR_LITERAL("http://")));
}

static bool is_json(const char *type)
{
    const struct str json = STR_LITERAL("application/json");

    return type != NULL && strncasecmp(type, json.at, json.length) == 0 &&
           (type[json.length] == '\0' || type[json.length] == ';' || type[json.length] == ' ');
}

int http_guard(const struct http_head *head, const char *hosts, const char *machine, struct buf *detail)
{
    if (head->host != NULL && !names_us(host_name(head->host), hosts, machine)) {
        buf_printf(detail,
                   "this daemon is not known as '%.*s'; if that is its name, add it to penstock.http.hosts",
                   STR_FORMAT(host_name(head->host)));
        return MISDIRECTED;
    }
    if (!head->changes)
        return 0;
    if (head->origin != NULL && !is_same_origin(head)) {
        buf_printf(detail, "the request comes from a page of %s, which may change nothing here",
                   head->origin);
        return FORBIDDEN;
    }
    if (head->fetch_site != NULL && strcmp(head->fetch_site, "same-origin") != 0 &&
        strcmp(head->fetch_site, "none") != 0) {
        buf_append_text(detail,
                        "the request comes from a page of another site, which may change nothing here");
        return FORBIDDEN;
    }
    if (head->has_body && !is_json(head->content_type)) {
        buf_append_text(detail, "the body must be JSON, with the header Content-Type: application/json");
        return BAD_TYPE;
    }
    return 0;
}
