tools_src += files('admin.c', 'configs.c', 'damage.c', 'fetch.c', 'groups.c', 'groups_streams.c', 'health.c', 'moves.c', 'offsets.c',
  'quorum.c', 'redundancy.c', 'reset.c', 'stalled.c', 'users.c', 'words.c')
tools_src += files('acl_answer.c', 'acls.c', 'brokers.c', 'moves_begin.c', 'moves_plan.c', 'moves_progress.c', 'spread.c')
tools_src += files('retention.c', 'times.c', 'units.c')
tools_src += files('filter.c', 'locate.c', 'search.c', 'where.c')
tools_src += files('doctor.c', 'events.c', 'explain.c', 'explain_isr.c', 'explain_json.c', 'lag.c', 'lag_words.c', 'shares.c')
ottla_src += files('cause.c')
tools_src += files('schema_reader.c', 'schema_store.c', 'schema_writer.c')
