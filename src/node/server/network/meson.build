sources += files(
  'acceptor.c', 'acceptors.c', 'access.c', 'appender.c', 'arrivals.c', 'audit.c', 'audited.c', 'balance.c', 'complaints.c',
  'connection.c', 'connection_limits.c', 'connection_rates.c', 'controller_rights.c', 'deleted_users.c', 'dispatch.c',
  'error_map.c', 'error_plan.c', 'evict.c', 'experience.c', 'fetch_wait.c', 'handshake.c', 'held_up.c', 'hosts.c', 'inbuf.c', 'login.c',
  'lost_route.c', 'measure.c', 'net.c', 'outbox.c',
  'principal.c', 'quirks.c', 'refusal.c', 'request.c', 'request_memory.c', 'rights.c', 'sasl_listener.c', 'throttle.c',
  'tls_listener.c', 'token_keys.c',
)
sources += files('disconnects.c', 'peers.c')
