sources += files('acl_answer.c', 'acls.c', 'audit.c', 'enforcement.c', 'hidden.c', 'users.c')
