sources += files(
  'cell.c', 'check.c', 'client_match.c', 'config.c', 'def.c', 'describe.c', 'dynamic.c', 'group_config.c',
  'jmx_exporter.c', 'jvm_options.c', 'layer.c', 'listeners.c', 'missing.c', 'node.c', 'properties.c', 'providers.c', 'quorum.c', 'text.c',
  'own.c', 'topic_config.c', 'topic_name.c',
)
sources += files('leadership.c', 'remote.c', 'repair.c', 'slow_mark.c', 'unsupported.c')
