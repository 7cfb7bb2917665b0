sources += files('allowed_hosts.c', 'allowed_paths.c', 'guards.c', 'key.c', 'policy.c', 'problems.c', 'providers.c')
