sources += files(
  'admin.c', 'cli.c', 'client_config.c', 'command.c', 'completion.c', 'confirm.c', 'examples.c', 'hide.c', 'input.c',
  'login.c', 'manual.c', 'output.c', 'pattern_option.c', 'outside.c', 'tables.c', 'terminal.c', 'text.c', 'time_options.c',
  'names.c', 'setting_names.c', 'values.c', 'version.c',
)
subdir('backup')
subdir('collect')
subdir('connector')
subdir('disk')
subdir('kafka_tools')
subdir('link')
subdir('manage')
subdir('migration')
subdir('records')
subdir('run')
subdir('sql')
subdir('upgrade')
