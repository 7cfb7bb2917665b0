sources += files('acl.c', 'acl_host.c', 'api.c', 'audit.c', 'cause.c', 'kerr.c', 'log_summary.c', 'message.c', 'message_json.c',
  'origin.c', 'progress.c', 'reader.c', 'symptom.c', 'text.c', 'writer.c')
