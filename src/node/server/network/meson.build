subdir('accept')
subdir('security')

sources += files(
  'appender.c', 'balance.c', 'connection.c', 'dispatch.c', 'error_map.c', 'error_plan.c', 'fetch_wait.c', 'held_up.c', 'hosts.c',
  'inbuf.c', 'measure.c', 'net.c', 'outbox.c', 'peers.c', 'quirks.c', 'refusal.c', 'request.c', 'request_memory.c', 'throttle.c',
)
