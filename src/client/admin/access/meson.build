sources += files('acl_answer.c', 'acls.c', 'audit.c', 'users.c')
