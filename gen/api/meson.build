# One header and one source file for each API: #include "api/produce.h". A new file of spec/api is added here.
names = [
  'add_offsets_to_txn', 'add_partitions_to_txn', 'add_raft_voter', 'allocate_producer_ids',
  'alter_client_quotas', 'alter_configs', 'alter_partition', 'alter_partition_reassignments',
  'alter_replica_log_dirs', 'alter_share_group_offsets', 'alter_user_scram_credentials',
  'api_versions', 'assign_replicas_to_dirs', 'begin_quorum_epoch', 'broker_heartbeat',
  'broker_registration', 'consumer_group_describe', 'consumer_group_heartbeat',
  'controlled_shutdown', 'controller_registration', 'create_acls', 'create_delegation_token',
  'create_partitions', 'create_topics', 'delete_acls', 'delete_groups', 'delete_records',
  'delete_share_group_offsets', 'delete_share_group_state', 'delete_topics', 'describe_acls',
  'describe_client_quotas', 'describe_cluster', 'describe_configs', 'describe_delegation_token',
  'describe_groups', 'describe_log_dirs', 'describe_producers', 'describe_quorum',
  'describe_share_group_offsets', 'describe_topic_partitions', 'describe_transactions',
  'describe_user_scram_credentials', 'elect_leaders', 'end_quorum_epoch', 'end_txn', 'envelope',
  'expire_delegation_token', 'fetch', 'fetch_snapshot', 'find_coordinator',
  'get_telemetry_subscriptions', 'header', 'heartbeat', 'incremental_alter_configs',
  'init_producer_id', 'initialize_share_group_state', 'join_group', 'leader_and_isr', 'leave_group',
  'list_config_resources', 'list_groups', 'list_offsets', 'list_partition_reassignments',
  'list_transactions', 'metadata', 'offset_commit', 'offset_delete', 'offset_fetch',
  'offset_for_leader_epoch', 'produce', 'push_telemetry', 'read_share_group_state',
  'read_share_group_state_summary', 'remove_raft_voter', 'renew_delegation_token',
  'sasl_authenticate', 'sasl_handshake', 'share_acknowledge', 'share_fetch', 'share_group_describe',
  'share_group_heartbeat', 'stop_replica', 'streams_group_describe', 'streams_group_heartbeat',
  'streams_group_topology_description_update', 'sync_group', 'txn_offset_commit', 'unregister_broker',
  'unregister_controller', 'update_features', 'update_metadata',
  'update_raft_voter', 'vote', 'write_share_group_state', 'write_txn_markers']
# ottla's own (src/kafka/wire/api.h)
names += 'locate_key'
names += 'describe_tiers'
names += ['describe_history', 'measure_lags']
names += ['describe_causes', 'scrub_logs']
names += ['alter_link', 'describe_links', 'mirror_commits']
names += 'alter_mirrors'
names += 'feed_mirror'
names += 'wake_fetch'
names += ['describe_audit', 'describe_clients']
names += 'digest_logs'
names += 'flush_transaction'
names += ['inspect_replica', 'report_delays', 'report_replicas']
shapes = ['group_describe', 'share_group_state'] # like= in spec/api: structs that several APIs share
inputs = []
headers = ['keys.h']
codecs = ['table.c']
foreach name : names
  inputs += files('../../spec' / 'api' / name)
  headers += name + '.h'
  codecs += name + '.c'
endforeach
foreach name : shapes
  headers += name + '.h'
  codecs += name + '.c'
endforeach
api_gen = custom_target('api',
  input: inputs,
  output: headers + codecs,
  depend_files: message_gen,
  command: [python, message_gen[0], 'api', meson.project_source_root() / 'spec' / 'api', '@OUTDIR@'])
generated += api_gen[0] # any header: all come from one run
foreach i : range(headers.length(), headers.length() + codecs.length())
  sources += api_gen[i]
endforeach
api_inputs = inputs
