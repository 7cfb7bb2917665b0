subdir('oidc')

sources += files('budget.c', 'certificate.c', 'host.c', 'lockout.c', 'proxy_settings.c', 'settings.c', 'stored_keys.c', 'url.c', 'users.c')
sources += files('metrics_server.c', 'tenants.c')
