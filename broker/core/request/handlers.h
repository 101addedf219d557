/* The request handlers of the dispatch table. call.h describes their contract. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_HANDLERS_H
#define PENSTOCK_BROKER_CORE_REQUEST_HANDLERS_H

struct call;

void api_handle_add_offsets_to_txn(struct call *call);
void api_handle_add_partitions_to_txn(struct call *call);
void api_handle_alter_client_quotas(struct call *call);
void api_handle_alter_configs(struct call *call); /* and IncrementalAlterConfigs */
void api_handle_alter_partition_reassignments(struct call *call);
void api_handle_alter_share_group_offsets(struct call *call);
void api_handle_alter_user_scram_credentials(struct call *call);
void api_handle_api_versions(struct call *call);
void api_handle_consumer_group_describe(struct call *call);
void api_handle_streams_group_heartbeat(struct call *call);
void api_handle_streams_group_describe(struct call *call);
void api_handle_streams_group_topology_description_update(struct call *call);
void api_handle_consumer_group_heartbeat(struct call *call);
void api_handle_create_acls(struct call *call);
void api_handle_create_partitions(struct call *call);
void api_handle_create_topics(struct call *call);
void api_handle_delete_acls(struct call *call);
void api_handle_delete_groups(struct call *call);
void api_handle_delete_records(struct call *call);
void api_handle_delete_share_group_offsets(struct call *call);
void api_handle_delete_topics(struct call *call);
void api_handle_describe_acls(struct call *call);
void api_handle_describe_client_quotas(struct call *call);
void api_handle_describe_cluster(struct call *call);
void api_handle_describe_configs(struct call *call);
void api_handle_describe_groups(struct call *call);
void api_handle_alter_replica_log_dirs(struct call *call);
void api_handle_describe_log_dirs(struct call *call);
void api_handle_describe_producers(struct call *call);
void api_handle_describe_quorum(struct call *call);
void api_handle_describe_share_group_offsets(struct call *call);
void api_handle_describe_topic_partitions(struct call *call);
void api_handle_describe_transactions(struct call *call);
void api_handle_describe_user_scram_credentials(struct call *call);
void api_handle_elect_leaders(struct call *call);
void api_handle_end_txn(struct call *call);
void api_handle_fetch(struct call *call);
void api_handle_find_coordinator(struct call *call);
void api_handle_heartbeat(struct call *call);
void api_handle_init_producer_id(struct call *call);
void api_handle_join_group(struct call *call);
void api_handle_leave_group(struct call *call);
void api_handle_list_config_resources(struct call *call);
void api_handle_list_groups(struct call *call);
void api_handle_purge_jobs(struct call *call);    /* DeleteRecords with PurgesQueue, for one partition */
void api_handle_list_backlogs(struct call *call); /* ListOffsets with WantsBacklog */
void api_handle_list_offsets(struct call *call);
void api_handle_list_partition_reassignments(struct call *call);
void api_handle_list_transactions(struct call *call);
void api_handle_metadata(struct call *call);
void api_handle_offset_commit(struct call *call);
void api_handle_offset_delete(struct call *call);
void api_handle_offset_fetch(struct call *call);
void api_handle_offset_for_leader_epoch(struct call *call);
void api_handle_produce(struct call *call);
void api_handle_sasl_authenticate(struct call *call);
void api_handle_sasl_handshake(struct call *call);
void api_handle_share_acknowledge(struct call *call);
void api_handle_share_fetch(struct call *call);
void api_handle_share_group_describe(struct call *call);
void api_handle_share_group_heartbeat(struct call *call);
void api_handle_share_group_state(struct call *call); /* the five requests to a share coordinator */
void api_handle_sync_group(struct call *call);
void api_handle_txn_offset_commit(struct call *call);
void api_handle_unregister_broker(struct call *call);
void api_handle_unregister_controller(struct call *call);
void api_handle_update_features(struct call *call);
void api_handle_write_txn_markers(struct call *call);

struct api_versions_response;
/* Fills in the supported and finalized features from the metadata image. Allocates in the call's arena. */
void api_fill_features(struct call *call, struct api_versions_response *response);
/* Responds to an ApiVersions request of an unknown version: in version 0, with the supported range. */
void api_respond_unsupported_api_versions(struct call *call);

#endif
