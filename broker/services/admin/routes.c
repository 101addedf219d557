#include "broker/services/admin/routes.h"

#include "broker/services/admin/access/api_acls.h"
#include "broker/services/admin/access/api_quotas.h"
#include "broker/services/admin/access/api_session.h"
#include "broker/services/admin/access/api_users.h"
#include "broker/services/admin/console/console.h"
#include "broker/services/admin/health.h"
#include "broker/services/admin/metrics/metrics.h"
#include "broker/services/admin/rest/api_cluster.h"
#include "broker/services/admin/rest/api_connections.h"
#include "broker/services/admin/rest/api_deletions.h"
#include "broker/services/admin/rest/api_errors.h"
#include "broker/services/admin/rest/api_groups.h"
#include "broker/services/admin/rest/api_losses.h"
#include "broker/services/admin/rest/api_mirror.h"
#include "broker/services/admin/rest/api_openapi.h"
#include "broker/services/admin/rest/api_overview.h"
#include "broker/services/admin/rest/api_partitions.h"
#include "broker/services/admin/rest/api_record.h"
#include "broker/services/admin/rest/api_records.h"
#include "broker/services/admin/rest/api_replicas.h"
#include "broker/services/admin/rest/api_settings.h"
#include "broker/services/admin/rest/api_share_delivery.h"
#include "broker/services/admin/rest/api_topic_rates.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/rest/api_transactions.h"

static const struct http_route routes[] = {
    {HTTP_GET, "/health", HTTP_ON_THREAD, HTTP_FOR_ALL, handle_get_health, NULL, HTTP_NO_RECORDS},
    {HTTP_GET, "/health/live", HTTP_ON_THREAD, HTTP_FOR_ALL, handle_get_health_live, NULL, HTTP_NO_RECORDS},
    {HTTP_GET, "/health/ready", HTTP_ON_THREAD, HTTP_FOR_ALL, handle_get_health, NULL, HTTP_NO_RECORDS},
    {HTTP_GET, "/metrics", HTTP_ON_SCRAPER, HTTP_FOR_SCRAPERS, handle_get_metrics, NULL, HTTP_NO_RECORDS},
    {HTTP_GET, "/metrics/partitions", HTTP_ON_SCRAPER, HTTP_FOR_SCRAPERS, handle_get_partition_metrics, NULL,
     HTTP_NO_RECORDS},

    {HTTP_GET, "/api/v1/openapi.json", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_openapi, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/overview", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_overview, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/series", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_series, "names, minutes",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/dirs", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_dirs, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/losses", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_losses, "", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/losses/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_losses, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/mirror", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_mirror, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/cluster", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_cluster, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/cluster/controllers", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_controllers, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/cluster/partitions", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_problem_partitions,
     "find, limit, after", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_topics,
     "find, internal, fold_queues, sort, limit, after", HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/topics", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_post_topic, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_topic, "", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/topics/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_topic, "digest",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/deletion", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_topic_deletion, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/partitions", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_partitions,
     "limit, after", HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/partitions", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_post_partitions, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/partitions/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_move_partition, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/settings", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_topic_settings, "",
     HTTP_NO_RECORDS},
    {HTTP_PATCH, "/api/v1/topics/{}/settings", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_patch_topic_settings,
     "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/connections", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_connections,
     "find, limit, after", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/connections/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_connection,
     "address", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/records", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_records,
     "from, until, partition, key, value, header, match, path, equals, limit, max_bytes, follow, isolation, "
     "where, fields, key_format, value_format, export",
     HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/examples", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_examples, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/records", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_post_record, "",
     HTTP_WRITES_RECORDS},
    {HTTP_DELETE, "/api/v1/topics/{}/records", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_topic_records,
     "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/records/{}/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_record,
     "isolation, fields, key_format, value_format", HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/records/{}/{}/key", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_record_key,
     "isolation", HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/records/{}/{}/value", HTTP_ON_SEARCHER, HTTP_FOR_USERS,
     handle_get_record_value, "isolation", HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/records/{}/{}/headers/{}", HTTP_ON_SEARCHER, HTTP_FOR_USERS,
     handle_get_record_header, "isolation", HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/groups", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_groups,
     "find, limit, after, sort, topic", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/groups/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_group, "name",
     HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/groups/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_group, "name",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/groups/{}/offsets", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_group_offsets, "name",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/offsets", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_reset_offsets, "name",
     HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/groups/{}/offsets", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_group_offsets,
     "name", HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/skip", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_skip_record, "name",
     HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/settings", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_broker_settings, "",
     HTTP_NO_RECORDS},
    {HTTP_PATCH, "/api/v1/settings", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_patch_broker_settings, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/rates", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_topic_rates, "minutes",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/groups/{}/delivery", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_share_delivery,
     "name", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/users", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_users, "find, limit, after",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/users", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_post_user, "", HTTP_NO_RECORDS},
    {HTTP_PATCH, "/api/v1/users/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_patch_user, "name",
     HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/users/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_user, "name",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/acls", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_acls,
     "find, limit, after, principal", HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/acls", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_post_acls, "", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/acls", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_acls, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/acls/check", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_acl_check,
     "principal, operation, resource, resource_name, host", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/quotas", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_quotas, "find, limit, after",
     HTTP_NO_RECORDS},
    {HTTP_PATCH, "/api/v1/quotas", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_patch_quotas, "", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/transactions", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_transactions,
     "find, limit, after", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/transactions/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_transaction,
     "name, started_ms", HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/errors", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_errors, "find, limit, after",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/session", HTTP_ON_WORKER, HTTP_FOR_LOGINS, handle_post_session, "", HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/session", HTTP_ON_WORKER, HTTP_FOR_LOGINS, handle_delete_session, "",
     HTTP_NO_RECORDS},

    {HTTP_GET, "/", HTTP_ON_THREAD, HTTP_FOR_ALL, handle_get_console, NULL, HTTP_NO_RECORDS},
    {HTTP_GET, "/console/{}", HTTP_ON_THREAD, HTTP_FOR_ALL, handle_get_console_file, NULL, HTTP_NO_RECORDS},
};

const struct http_route *admin_routes(unsigned *ret_count)
{
    *ret_count = sizeof routes / sizeof routes[0];
    return routes;
}
