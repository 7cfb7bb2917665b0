sources += files('admin.c', 'configs.c', 'damage.c', 'fetch.c', 'groups.c', 'groups_streams.c', 'health.c', 'moves.c', 'offsets.c',
  'quorum.c', 'redundancy.c', 'reset.c', 'stalled.c', 'users.c', 'words.c')
sources += files('acl_answer.c', 'acls.c', 'brokers.c', 'moves_begin.c', 'moves_plan.c', 'moves_progress.c', 'spread.c')
sources += files('retention.c', 'times.c', 'units.c')
sources += files('filter.c', 'locate.c', 'search.c', 'where.c')
sources += files('doctor.c', 'events.c', 'explain.c', 'explain_isr.c', 'explain_json.c', 'lag.c', 'lag_words.c', 'shares.c')
sources += files('cause.c')
sources += files('schema_reader.c', 'schema_store.c', 'schema_writer.c')
