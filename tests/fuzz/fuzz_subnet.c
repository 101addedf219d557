/* The host of an ACL: an accepted subnet must contain its own address. The input also serves as no_proxy.
 *
 * Input: the host. */
#include "common/bug.h"
#include "common/http/http_proxy.h"
#include "common/subnet.h"
#include "tests/fuzz/fuzz.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct subnet subnet, address;
    const uint8_t *slash;

    (void)http_proxy_list_covers(str_of_bytes(data, size), "login.example");
    (void)http_proxy_list_covers(str_of_bytes(data, size), "10.1.2.3");
    if (!subnet_parse(str_of_bytes(data, size), &subnet))
        return 0;
    slash = memchr(data, '/', size);
    BUG_ON(slash == NULL || subnet.prefix_bits > 8 * subnet.address_bytes);
    BUG_ON(!subnet_of_address(str_of_bytes(data, (size_t)(slash - data)), &address));
    BUG_ON(!subnet_contains(&subnet, &address));
    return 0;
}
