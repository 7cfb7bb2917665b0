sources += files('attributes.c', 'catalog.c', 'changes.c', 'checks.c', 'currency.c', 'defaults.c', 'events.c',
                 'exact.c', 'heartbeat.c', 'hidden_columns.c', 'hidden_keys.c', 'hidden_offsets.c', 'identity.c', 'keys.c',
                 'masks.c', 'migrations.c', 'new_columns.c', 'pgoutput.c', 'position.c',
                 'publication.c', 'row_ages.c', 'server.c', 'settings.c', 'signals.c', 'snapshot.c', 'source.c',
                 'source_type.c', 'stream.c', 'table.c', 'times.c', 'types.c', 'values.c')
