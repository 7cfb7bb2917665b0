/* Which keys are the same, for upserts. As in the PostgreSQL sink and in SQL's `latest` tables, a key with a
 * schema is its value, whichever version of the schema has written it. Any other key is its bytes.
 *
 * A table stores only the bytes. So the *identity* is computed from them alone, again at each start, and
 * tables of earlier versions need no change. An identity is its own identity. Threads and errors are as in
 * table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_KEY_IDENTITY_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_KEY_IDENTITY_H

#include "services/connect/connectors/iceberg/table/workspace.h"

/* Knows the schemas of one topic's keys. */
struct key_identifier;

struct key_identity {
    struct kbytes bytes; /* the key's own, or valid until the identifier's next call */
    bool has_schema;
    /* With a schema: a checksum of the fields' names and units. Keys of two forms are not comparable. */
    uint32_t form;
};

struct key_identifier *key_identifier_create(struct connect_task *task, const char *topic);
/* NULL is allowed. */
void key_identifier_free(struct key_identifier *identifier);

/* The next keys may have schemas that were registered since the last ones. */
void key_identifier_expect_new_schemas(struct key_identifier *identifier);

/* 0, or OE_AGAIN: the registry cannot be reached, or there is no memory. */
int key_identify(struct key_identifier *identifier, struct kbytes key, struct key_identity *identity,
                 struct connect_error *error);
/* *query has the columns of the key index (key_index.c). Afterwards it has identities in place of the keys.
 * It then reads a temporary file of the job, *lines_path, unless that is NULL. */
int key_identify_in_query(struct key_identifier *identifier, struct iceberg_workspace *workspace,
                          const char **query, const char **lines_path, struct connect_error *error);

#endif
