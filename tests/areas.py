"""Which tests cover which code. `make test` and `make mutants` both read this map, and tests/lint/areas.py keeps it complete.

A file belongs to every area that names it or a folder above it. The unit tests in the folder that mirrors its own cover it too."""
import functools
import re
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
TEST = re.compile(r"tests/((unit|sim|integration)/(.*/)?test_\w+\.(c|py)|fuzz/fuzz_\w+\.c)")


class Area(NamedTuple):
    sources: str  # patterns of folders or files
    tests: str  # patterns of folders or files below tests/, in which * also matches a slash


STORAGE = "sim integration/storage fuzz/fuzz_log_recovery.c fuzz/fuzz_small_files.c integration/protocol/test_fetch.py "
BUCKET = "integration/tier sim/test_bucket_* sim/node/test_backup_* sim/node/test_tier_* sim/node/test_store_faults.c "
LOGINS = "*/test_login* */test_oauth.* */test_kerberos_* */test_secure_path.py */test_user_files.py */test_client_security.c */test_cli_security.py "
LOGINS += "*/test_withdrawn_logins.py "
FIRST_STEPS = "*/test_basics.py */test_cli.py "
AREAS = {
    "common": Area("common/*.[ch] common/meter common/os common/text",
                   FIRST_STEPS + """unit/common unit/broker/core/log unit/broker/core/net sim/test_crash_log.c */test_metrics.py
                   fuzz/fuzz_regex.c fuzz/fuzz_subnet.c fuzz/fuzz_units.c fuzz/fuzz_config.c"""),
    "codec": Area("common/codec", "fuzz/fuzz_codecs.c */test_record_batch.c */test_strict_codecs.py */test_large_batches.py */test_client_producer.c"),
    "json": Area("common/json", "fuzz/fuzz_json_record.c unit/protocol/decode */test_api.py */test_route_bodies.py */test_cli_output.py"),
    "auth": Area("common/auth common/http protocol/settings",
                 LOGINS + """unit/client/core */test_source_logins.py */test_tls_* */test_http_proxy.py fuzz/fuzz_pkcs12.c fuzz/fuzz_certificates.c
                 fuzz/fuzz_http.c fuzz/fuzz_jwks_*"""),
    "store": Area("common/store", "integration/tier sim/test_bucket_* fuzz/fuzz_s3_response.c"),
    "protocol": Area("protocol/*.[ch] protocol/*.def protocol/schema",
                     """unit/protocol integration/protocol fuzz/fuzz_message.c fuzz/fuzz_record_batch.c fuzz/fuzz_request.c */test_client_fetch.c
                     */test_cli.py */test_derived_topics.py */test_record_search.py */test_replication.c"""),
    "health": Area("protocol/health_report.* protocol/ops/health protocol/groups protocol/ops/losses.* protocol/ops/broker_comparison.* "
                   "broker/core/**/node_health.* broker/core/**/own_health.*",
                   "*/test_*health* */test_cluster_status.py */test_shared_operations* */test_space_advice.py */test_doctor.py "
                   "*/test_*_lag.* */test_metrics.py */test_promtool.py */test_losses.py"),
    "link": Area("protocol/link protocol/link_entry.h", "integration/library/*.c unit/broker/core/peers */test_silent_bootstrap.py fuzz/fuzz_client.c"),
    "decode": Area("protocol/decode", """unit/protocol/decode integration/registry */test_record_*coding.py */test_protobuf_records.py
                   */test_record_search.py */test_search_order.py */test_conditions.py fuzz/fuzz_record_filter.c */test_avro_round_trip.py
                   */test_schema_examples.py */test_cli_records.py fuzz/fuzz_avro.c fuzz/fuzz_decoder.c fuzz/fuzz_protobuf.c fuzz/fuzz_schema.c"""),
    "net": Area("broker/core/net", "integration/protocol */test_listeners.py */test_data_path.py */test_tls_* */test_stall.py"),
    "request": Area("broker/core/api broker/core/request broker/core/service",
                    """unit/broker/core/api unit/broker/core/request sim/node sim/broker integration/protocol */test_permissions.py */test_groups.py
                    */test_transactions.py */test_share_fetch.py */test_extra_configs.py */test_client_admin.c */test_services.py
                    */test_queue_disks.py fuzz/fuzz_*request.c fuzz/fuzz_envelope.c fuzz/fuzz_leader_offsets.c"""),
    "produce": Area("broker/core/**/produce.c broker/core/**/produce_*.c",
                    """*/test_produce_* */test_pipelining.py */test_basics.py */test_large_batches.py */test_min_in_sync.py */test_responses.py
                    */test_transactions.py */test_shared_disk.py */test_log_dirs.py */test_schema_validation.py */test_permissions.py
                    */test_oracle.py */test_quotas.py */test_data_path.py"""),
    "log": Area("broker/core/log protocol/record_check.h",
                STORAGE + "unit/broker/core/log fuzz/fuzz_journal.c fuzz/fuzz_loss_list.c fuzz/fuzz_key_index.c "
                "integration/tier */test_offline.py */test_moved_records.py"),
    "partition": Area("broker/core/partition", STORAGE + "integration/protocol unit/broker/core/api fuzz/fuzz_absences.c fuzz/fuzz_install.c"),
    "replication": Area("broker/core/replication", "sim unit/broker/core/partition */test_bucket_repairs.py fuzz/fuzz_leader.c"),
    "metadata": Area("broker/core/metadata broker/core/peers",
                     """unit/broker/core/metadata unit/broker/core/peers */test_crash_metadata.c */test_metadata_damage.py */test_admin_requests.py
                     */test_new_images.py */test_extra_configs.py */test_links.py */test_settings_room.py */test_topic_settings.py
                     */test_dynamic_options.py */test_topic_config.c */test_kafka_data.py */test_dynamic_quorum.py
                     */test_promote.py */test_repair_access.py */test_operations_picture.py
                     fuzz/fuzz_metadata_log.c fuzz/fuzz_quorum_tail.c"""),
    "options": Area("broker/core/options broker/core/reconfig conf/penstock.properties",
                    """unit/broker/core/options unit/broker/core/reconfig */test_dynamic_options.py */test_kafka_settings.py */test_listeners.py
                    */test_start.py */test_containers.py */test_secrets.py */test_secured_file.py */test_kept_*
                    fuzz/fuzz_config.c fuzz/fuzz_environment.c"""),
    "server": Area("broker/*.[ch] broker/core/server", "integration/daemon integration/storage sim/node sim/broker */test_connections.py"),
    "group": Area("broker/core/group broker/core/coordinator",
                  """unit/broker/core/group unit/broker/core/coordinator integration/groups */test_client_group.c */test_oracle.py
                  */test_shared_tables.py sim/broker fuzz/fuzz_group_log.c fuzz/fuzz_streams_topology.c"""),
    "group_operations": Area("protocol/ops/groups client/cli/groups", "*/test_group_operations.py */test_*_lag.py */test_lag_and_health.py "
                             "*/test_streams_tools.py */test_cli_share.py */test_kafka_tools.py */test_skip_record.py"),
    "txn": Area("broker/core/txn broker/core/coordinator protocol/ops/transactions",
                """unit/broker/core/txn sim/node sim/broker fuzz/fuzz_txn_log.c */test_*transactions.* */test_txn_power_loss.py */test_responses.py
                */test_abort_race.py"""),
    "share": Area("broker/core/share", "unit/broker/core/share sim/node sim/broker fuzz/fuzz_share_* integration/*share* integration/*/test_queue*"),
    "acl": Area("broker/core/acl protocol/access protocol/acl.* broker/core/**/authorizer.c broker/core/**/*_access.c",
                "unit/broker/core/acl unit/broker/core/request */test_authorizer.c */test_*_access.* integration/security"),
    "sasl": Area("broker/core/sasl broker/core/security broker/core/names",
                 LOGINS + """*/test_tls_* */test_audit.py */test_http_auth.py fuzz/fuzz_login.c fuzz/fuzz_*_rules.c fuzz/fuzz_signed_token.c"""),
    "quota": Area("broker/core/quota", "*/test_quotas.* */test_heavy_requests.py */test_charged_work.py */test_cli_throttle.py */test_memory_limit.py"),
    "admin": Area("broker/services/admin",
                  """unit/broker/services/admin integration/http/test_api* integration/http/test_*record* integration/http/test_*lag* */test_metrics.py
                  */test_*_health.py */test_http.py */test_http_sessions.py */test_route_* */test_search_fairness.py */test_release_http.py
                  */test_open_listeners.py fuzz/fuzz_record_filter.c"""),
    "plans": Area("protocol/ops/deletion protocol/ops/records protocol/ops/settings",
                  "*/test_setting_plans.py */test_cli_conventions.py */test_cli_disk_limit.py */test_records_delete.py */test_gap_counts.py"),
    "apply": Area("broker/services/apply protocol/ops/apply", "*/test_apply* fuzz/fuzz_apply_file.c"),
    "backup": Area("broker/services/backup", BUCKET + "fuzz/fuzz_backup_* fuzz/fuzz_bucket_* fuzz/fuzz_deletion_*"),
    "controller": Area("broker/services/controller conf/controller", "integration/*/test_controller_* fuzz/fuzz_raft_log.c fuzz/fuzz_node_query.c"),
    "http": Area("broker/services/http", "integration/http/test_http* */test_api.py */test_api_access.py */test_route_* fuzz/fuzz_http_*"),
    "lookup": Area("broker/services/lookup", "integration/*/test_lookup*"),
    "mirror": Area("broker/services/mirror protocol/ops/mirror client/cli/mirror",
                   "integration/mirror fuzz/fuzz_mirror_note.c fuzz/fuzz_mirror_setting.c"),
    "queue": Area("""broker/services/queue protocol/ops/*.[ch] protocol/ops/growth protocol/ops/queue protocol/ops/redrive protocol/ops/scheduled
                  client/cli/ops""",
                  """*/test_http_queue* */test_queue* */test_redrive* */test_scheduled.py */test_route_* */test_apply.py fuzz/fuzz_receipt.c
                  fuzz/fuzz_redrive.c */test_release_http.py */test_shared_operations* */test_job_cost.py */test_repeated_sends.py
                  */test_outbox_recipe.py"""),
    "relay": Area("broker/services/relay", "integration/relay sim/broker */test_relay_parts.c */test_copying.c */test_scheduling.c fuzz/fuzz_relay.c"),
    "schemas": Area("broker/services/schemas client/cli/schemas", "integration/registry */test_route_* */test_release_http.py fuzz/fuzz_schema_records.c"),
    "tier": Area("broker/services/tier", BUCKET + "*/test_tiered.py */test_crash_tiered.c */test_queue_disks.py fuzz/fuzz_tier_*"),
    "tools": Area("broker/tools", """integration/tier */test_offline.py */test_recover.py */test_lost_markers.py
                  */test_promote.py */test_ownership.py */test_backup.py
                  */test_promote_files.py fuzz/fuzz_join_file.c fuzz/fuzz_node_address.c
                  */test_metadata_damage.py */test_user_files.py */test_release_commands.py fuzz/fuzz_dump.c"""),
    "library": Area("client/admin client/assignor client/consumer client/core client/examples client/include client/producer client/share",
                    """unit/client integration/library integration/releases */test_cli.py */test_cli_security.py */test_cli_share.py
                    fuzz/fuzz_client.c fuzz/fuzz_group_plan.c"""),
    "cli": Area("client/cli conf/completion", """unit/client/cli integration/cli integration/releases */test_groups_command.py */test_streams_tools.py
                fuzz/fuzz_json_record.c fuzz/fuzz_record_format.c fuzz/fuzz_node_list.c fuzz/fuzz_exec_check.c"""),
    "packaging": Area("Makefile client/*.in conf/*.* conf/Dockerfile conf/make conf/man conf/packages",
                      "integration/packaging integration/tooling */test_library.py"),
    "monitoring": Area("conf/grafana conf/prometheus", "*/test_metrics.py */test_promtool.py"),
    "chart": Area("conf/helm", "*/test_release_chart.py"),
    "manual": Area("README.md */docs conf/mirrormaker", "*/test_docs.py */test_migration_guide.py"),
    "simulations": Area("tests/sim", "sim"),
    "faults": Area("tests/harness/faults", "*/test_io_errors.py */test_route_allocations.py */test_upload_faults.py */test_directory_store.py"),
    "runner": Area("tests/run tests/*.txt tests/lint .ci", "*/test_selection.py */test_runner.py */test_ci.py */test_layout_rules.py"),
}


def files_matching(patterns):
    """A folder stands for all files below it."""
    matches = [match for pattern in patterns for match in ROOT.glob(pattern)]
    return sorted({str(path.relative_to(ROOT)) for match in matches for path in (match, *match.rglob("*")) if path.is_file()})


@functools.cache
def all_tests():
    """Returns the source files of the tests that need no Java."""
    return [path for path in files_matching(["tests/unit", "tests/sim", "tests/integration", "tests/fuzz/*.c"]) if TEST.fullmatch(path)]


def find_tests(patterns):
    return [test for test in all_tests() if any(fnmatch(test, "tests/" + pattern + rest) for pattern in patterns for rest in ("", "/*"))]


@functools.cache
def files_of(area):
    return frozenset(files_matching(AREAS[area].sources.split()))


def areas_of(files):
    return [area for area in AREAS if not files_of(area).isdisjoint(files)]


def tests_of(files, areas=None):
    """Returns the tests that cover these files. `areas` replaces the areas to which they belong."""
    own = {"unit/%s/test_*" % path.rpartition("/")[0] for path in files}
    return find_tests([*own, *(pattern for area in areas or areas_of(files) for pattern in AREAS[area].tests.split())])
