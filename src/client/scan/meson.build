sources += files('filter.c', 'locate.c', 'search.c', 'where.c')
