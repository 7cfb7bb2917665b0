sources += files('call.c', 'chain.c', 'claims.c', 'dead_letters.c', 'figures.c', 'leftovers.c', 'look_ahead.c', 'pin.c', 'reports.c', 'retention.c', 'roster.c',
                 'run.c', 'service.c', 'service_changes.c', 'service_offsets.c', 'settings.c', 'side_topic.c', 'sink_gauge.c', 'sink_reader.c', 'sink_task.c',
                 'slot.c', 'source_task.c', 'source_writer.c', 'supervisor.c', 'topics.c', 'view.c', 'worker.c')
sources += files('budget.c', 'channel.c', 'direct_task.c', 'pool.c', 'process.c', 'runner.c')
