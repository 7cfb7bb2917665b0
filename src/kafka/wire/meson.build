sources += files(
  'acl.c', 'acl_host.c', 'api.c', 'audit.c', 'kerr.c', 'log_summary.c', 'message.c', 'message_json.c', 'origin.c', 'reader.c',
  'text.c', 'writer.c',
)
