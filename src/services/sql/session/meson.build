sources += files(
  'alarm.c', 'continuous.c', 'copy.c', 'copy_from.c', 'copy_to.c', 'cursor.c', 'ddl.c', 'declare.c', 'drop.c',
  'explain.c', 'insert.c', 'portal.c', 'prepared.c', 'script.c', 'select.c', 'session.c', 'set.c', 'setting_list.c',
  'settings.c', 'statements.c', 'subscribe.c', 'target.c', 'transaction.c', 'tree.c', 'views.c',
)
