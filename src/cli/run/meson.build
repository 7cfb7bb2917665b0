sources += files('server.c', 'sim.c', 'test_server.c', 'web.c', 'web_supervisor.c')
