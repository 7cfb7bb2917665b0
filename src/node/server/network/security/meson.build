sources += files(
  'access.c', 'audit.c', 'audited.c', 'controller_rights.c', 'deleted_users.c', 'handshake.c', 'login.c', 'principal.c',
  'rights.c', 'sasl_listener.c', 'tls_listener.c', 'token_keys.c',
)
