#include "broker/core/net/pending_logins.h"

#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define SECOND_US      INT64_C(1000000)
#define EVICTED_ONE_IN 16u /* of count_max, at a time */
#define SLOW_ONE_IN    16u /* of count_max; with more connections, none gets SLOW_LOGIN_SECONDS_MAX */

/* An address with at least one connection that is not evicted. */
struct login_address {
    struct list link;
    struct list logins; /* oldest first */
    unsigned count;
    int64_t stalls_us; /* when it counts as a flood, unless a login succeeds */
    size_t host_length;
    char host[];
};

struct pending_login {
    struct pending_logins *all;
    struct list age_link;
    struct list address_link;
    struct login_address *_Atomic address; /* NULL once evicted */
    int fd;
    bool is_open; /* past any TLS handshake, which has limits of its own */
    int64_t begun_us;
    int64_t input_us;
    uint64_t bytes;
};

struct pending_logins {
    unsigned count_max;
    uint64_t bytes_max;
    pthread_mutex_t lock; /* guards the rest, the addresses and the logins; a leaf lock */
    struct list by_age;   /* with the evicted ones, which still have a descriptor */
    unsigned count;
    unsigned live_count; /* without the evicted ones, like `bytes` */
    uint64_t bytes;
    struct list addresses; /* oldest first */
    struct hashmap *by_host;
};

unsigned pending_logins_limit(unsigned listener_count)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        return PENDING_LOGINS_MAX;
    return (unsigned)max_i64(1, (int64_t)min_size(files.rlim_cur / 4 / listener_count, PENDING_LOGINS_MAX));
}

struct pending_logins *pending_logins_new(unsigned count_max, uint64_t bytes_max)
{
    struct pending_logins *all = calloc(1, sizeof *all);

    if (all == NULL || (all->by_host = hashmap_new()) == NULL) {
        free(all);
        return NULL;
    }
    all->count_max = count_max;
    all->bytes_max = bytes_max;
    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->by_age);
    list_init(&all->addresses);
    return all;
}

void pending_logins_free(struct pending_logins *all)
{
    if (all == NULL)
        return;
    LIST_FOR_EACH (link, &all->by_age)
        pending_login_abandon(CONTAINER_OF(link, struct pending_login, age_link));
    hashmap_free(all->by_host);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

/* ---- under the lock ---- */

static struct login_address *ensure_login_address(struct pending_logins *all, struct str host, int64_t now_us)
{
    struct login_address *address = hashmap_get(all->by_host, host);

    if (address != NULL)
        return address;
    address = calloc(1, sizeof *address + host.length);
    if (address == NULL || hashmap_put(all->by_host, host, address) != PST_OK) {
        free(address);
        return NULL;
    }
    memcpy(address->host, host.at, host.length);
    address->host_length = host.length;
    address->stalls_us = now_us + LOGIN_STALL_SECONDS * SECOND_US;
    list_init(&address->logins);
    list_push_back(&all->addresses, &address->link);
    return address;
}

static void leave_login_address(struct pending_login *login)
{
    struct login_address *address = login->address;
    struct pending_logins *all = login->all;

    if (address == NULL)
        return;
    all->live_count--;
    all->bytes -= login->bytes;
    login->bytes = 0;
    login->address = NULL;
    list_remove(&login->address_link);
    if (--address->count > 0)
        return;
    hashmap_remove(all->by_host, str_of_bytes(address->host, address->host_length));
    list_remove(&address->link);
    free(address);
}

static void evict_login(struct pending_login *login)
{
    leave_login_address(login);
    shutdown(login->fd, SHUT_RDWR);
}

/* If the broker is behind with its TLS handshakes, the client is not to blame, and an eviction adds work. */
static bool awaits_first_read(const struct pending_login *login)
{
    int unread = 0;

    return login->bytes == 0 && ioctl(login->fd, FIONREAD, &unread) == 0 && unread > 0;
}

/* Returns the connection that the address must give up, or NULL. What looks like a flood may be slow clients,
 * which would keep evicting each other as they reconnect. So the older half stays unless it is silent. */
static struct pending_login *find_stalled_login(struct login_address *address, int64_t now_us)
{
    unsigned spared = now_us < address->stalls_us ? address->count : address->count / 2;

    LIST_FOR_EACH (link, &address->logins) {
        struct pending_login *login = CONTAINER_OF(link, struct pending_login, address_link);

        if ((spared == 0 && login->is_open) ||
            now_us - login->input_us >= LOGIN_SILENCE_SECONDS * SECOND_US) {
            if (!awaits_first_read(login))
                return login;
            login->input_us = now_us;
            break;
        }
        spared -= spared > 0;
    }
    return NULL;
}

static bool evict_from_busiest_address(struct pending_logins *all, int64_t now_us)
{
    struct pending_login *chosen = NULL;
    unsigned most = 0;

    LIST_FOR_EACH (link, &all->addresses) {
        struct login_address *address = CONTAINER_OF(link, struct login_address, link);
        struct pending_login *login = address->count > most ? find_stalled_login(address, now_us) : NULL;

        if (login != NULL) {
            chosen = login;
            most = address->count;
        }
    }
    if (chosen != NULL)
        evict_login(chosen);
    return chosen != NULL;
}

static void evict_largest_login(struct pending_logins *all)
{
    struct pending_login *largest = CONTAINER_OF(all->by_age.next, struct pending_login, age_link);

    LIST_FOR_EACH (link, &all->by_age) {
        struct pending_login *login = CONTAINER_OF(link, struct pending_login, age_link);

        if (login->bytes > largest->bytes)
            largest = login;
    }
    evict_login(largest);
}

/* ---- the interface ---- */

bool pending_logins_make_room(struct pending_logins *all, int64_t now_us)
{
    bool has_room;

    pthread_mutex_lock(&all->lock);
    has_room = all->count < all->count_max;
    while (!has_room && all->live_count >= all->count_max - all->count_max / EVICTED_ONE_IN) {
        if (!evict_from_busiest_address(all, now_us))
            break;
    }
    pthread_mutex_unlock(&all->lock);
    return has_room;
}

struct pending_login *pending_login_begin(struct pending_logins *all, int fd, struct str host, int64_t now_us)
{
    struct pending_login *login = malloc(sizeof *login);
    struct login_address *address;

    if (login == NULL)
        return NULL;
    pthread_mutex_lock(&all->lock);
    address = ensure_login_address(all, host, now_us);
    if (address != NULL) {
        *login = (struct pending_login){
            .all = all, .address = address, .fd = fd, .begun_us = now_us, .input_us = now_us};
        list_push_back(&all->by_age, &login->age_link);
        list_push_back(&address->logins, &login->address_link);
        address->count++;
        all->count++;
        all->live_count++;
    }
    pthread_mutex_unlock(&all->lock);
    if (address != NULL)
        return login;
    free(login);
    return NULL;
}

void pending_login_succeed(struct pending_login *login, int64_t now_us)
{
    struct login_address *address;

    pthread_mutex_lock(&login->all->lock);
    address = login->address;
    if (address != NULL)
        address->stalls_us = now_us + LOGIN_SECONDS_MAX * SECOND_US;
    pthread_mutex_unlock(&login->all->lock);
    pending_login_abandon(login);
}

void pending_login_abandon(struct pending_login *login)
{
    if (login == NULL)
        return;
    pthread_mutex_lock(&login->all->lock);
    leave_login_address(login);
    list_remove(&login->age_link);
    login->all->count--;
    pthread_mutex_unlock(&login->all->lock);
    free(login);
}

void pending_login_set_bytes(struct pending_login *login, uint64_t bytes, int64_t now_us)
{
    struct pending_logins *all = login->all;

    pthread_mutex_lock(&all->lock);
    if (!pending_login_is_evicted(login)) {
        all->bytes += bytes - login->bytes;
        login->bytes = bytes;
        login->is_open = true;
        login->input_us = now_us;
    }
    while (all->bytes > all->bytes_max)
        evict_largest_login(all);
    pthread_mutex_unlock(&all->lock);
}

void pending_login_note_input(struct pending_login *login, int64_t now_us)
{
    pthread_mutex_lock(&login->all->lock);
    login->input_us = now_us;
    pthread_mutex_unlock(&login->all->lock);
}

bool pending_login_is_evicted(const struct pending_login *login)
{
    return login != NULL && login->address == NULL;
}

/* Java's consumer advances its login only during a poll, and an application may poll briefly and rarely. */
bool pending_login_is_overdue(const struct pending_login *login, int64_t now_us)
{
    struct pending_logins *all = login->all;
    bool may_be_slow;

    pthread_mutex_lock(&all->lock);
    may_be_slow = login->bytes > 0 && all->count <= all->count_max / SLOW_ONE_IN;
    pthread_mutex_unlock(&all->lock);
    return now_us - login->begun_us > (may_be_slow ? SLOW_LOGIN_SECONDS_MAX : LOGIN_SECONDS_MAX) * SECOND_US;
}
