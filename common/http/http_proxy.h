/* Chooses the proxy for an https URL from the environment.  Thread: any. */
#ifndef PENSTOCK_COMMON_HTTP_HTTP_PROXY_H
#define PENSTOCK_COMMON_HTTP_HTTP_PROXY_H

#include "common/url.h"

/* Returns true if a comma-separated list of domains, addresses and subnets covers the host. A domain covers
 * its subdomains, and "*" covers all hosts. */
bool http_proxy_list_covers(struct str list, const char *host);
/* Returns the value of https_proxy or HTTPS_PROXY. Returns NULL if there is none, if the host is a loopback
 * address, or if no_proxy or NO_PROXY covers it. */
const char *http_proxy_for(const char *host);
/* Parses [http://][USER:PASSWORD@]HOST[:PORT]. *ret_login is null or points into `text`. */
bool http_proxy_url_parse(const char *text, struct http_url *ret, struct str *ret_login);

#endif
