sources += files(
  'share_group.c', 'share_heartbeat.c', 'share_offsets.c', 'share_record.c', 'share_states.c', 'share_target.c',
)
