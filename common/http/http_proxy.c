#include "common/http/http_proxy.h"

#include "common/subnet.h"

#include <stdlib.h>
#include <strings.h>

static bool is_in_domain(struct str host, struct str domain)
{
    size_t before;

    if (!str_take_prefix(&domain, "*."))
        str_take_prefix(&domain, ".");
    if (domain.length == 0 || domain.length > host.length)
        return false;
    before = host.length - domain.length;
    return (before == 0 || host.at[before - 1] == '.') &&
           strncasecmp(host.at + before, domain.at, domain.length) == 0;
}

static bool is_in_subnet(const struct subnet *address, struct str text)
{
    struct subnet subnet;

    return (subnet_parse(text, &subnet) || subnet_of_address(text, &subnet)) &&
           subnet_contains(&subnet, address);
}

bool http_proxy_list_covers(struct str list, const char *host)
{
    struct subnet address;
    bool is_address = subnet_of_address(str_of(host), &address);
    struct str item;

    while (str_next_item(&list, &item))
        if (str_equal_text(item, "*") ||
            (is_address ? is_in_subnet(&address, item) : is_in_domain(str_of(host), item)))
            return true;
    return false;
}

static const char *proxy_variable(const char *name, const char *other_name)
{
    const char *value = secure_getenv(name);

    if (str_of(value).length == 0)
        value = secure_getenv(other_name);
    return str_of(value).length == 0 ? NULL : value;
}

const char *http_proxy_for(const char *host)
{
    if (http_proxy_list_covers(STR_LITERAL("localhost,127.0.0.0/8,::1"), host) ||
        http_proxy_list_covers(str_of(proxy_variable("no_proxy", "NO_PROXY")), host))
        return NULL;
    return proxy_variable("https_proxy", "HTTPS_PROXY");
}

bool http_proxy_url_parse(const char *text, struct http_url *ret, struct str *ret_login)
{
    struct str rest = str_of(text);
    bool is_http = str_is_null(url_take_scheme(&rest)) || strncasecmp(text, "http://", 7) == 0;

    *ret_login = url_take_login(&rest);
    return is_http && http_url_format(ret, "http://%s", rest.at);
}
