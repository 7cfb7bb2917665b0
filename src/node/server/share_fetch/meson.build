sources += files(
  'letter_batch.c', 'letter_guard.c', 'share_ack.c', 'share_history.c', 'share_letters.c',
  'share_persist.c', 'share_read.c', 'share_reply.c', 'share_sessions.c', 'share_settings.c',
  'share_state_call.c', 'share_take.c', 'shares.c',
)
