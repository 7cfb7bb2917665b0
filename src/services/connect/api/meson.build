sources += files('call.c', 'catalog.c', 'catalog_search.c', 'catalog_tokens.c',
                 'changes.c', 'offsets.c', 'plugins.c', 'rights.c', 'show.c', 'states.c')
