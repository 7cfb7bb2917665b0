sources += files('acl_answer.c', 'acls.c', 'audit.c', 'enforcement.c', 'hidden.c', 'shared_grants.c', 'users.c')
