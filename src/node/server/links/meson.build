sources += files('acl_adoption.c', 'acl_report.c', 'acls.c', 'agreement.c', 'brokers.c', 'changes.c', 'commits.c', 'coordinator.c', 'describe.c', 'driver.c', 'ending.c', 'groups.c', 'links.c', 'names.c', 'offsets.c', 'progress.c', 'report.c', 'resume.c', 'reverse.c', 'services.c', 'settings.c', 'source.c', 'stranded_positions.c', 'task.c', 'topics.c', 'transactions.c', 'verbs.c', 'work.c')
sources += files('holds.c', 'missing.c', 'refill.c', 'tails.c', 'visibility.c')
sources += files('carrier.c', 'config_scans.c', 'connect_topics.c', 'link_cluster.c', 'service_verbs.c')
subdir('copy')
