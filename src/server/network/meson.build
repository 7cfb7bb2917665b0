sources += files('acceptor.c', 'access.c', 'appender.c', 'arrivals.c', 'connection.c', 'connection_limits.c', 'connection_rates.c',
  'dispatch.c', 'error_map.c', 'error_plan.c', 'fetch_wait.c', 'handshake.c', 'inbuf.c', 'measure.c', 'net.c', 'outbox.c',
  'principal.c', 'quirks.c', 'request.c', 'request_memory.c', 'rights.c', 'throttle.c')
sources += files('acceptors.c', 'audit.c', 'complaints.c', 'controller_rights.c', 'evict.c', 'hosts.c', 'login.c', 'refusal.c',
  'sasl_listener.c', 'tls_listener.c', 'token_keys.c')
