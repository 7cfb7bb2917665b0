sources += files(
  'streams.c', 'streams_answer.c', 'streams_heartbeat.c', 'streams_offsets.c', 'streams_reconcile.c', 'streams_record.c',
  'streams_request.c', 'streams_static.c', 'streams_target.c', 'task_assignor.c', 'tasks.c', 'topology.c', 'topology_configure.c',
)
