/* The records of the catalog's topic: the schemas, views and declared columns that users have created.
 *
 *   schema/NAME        {"owner": …, "origin": …, "changed_ms": …}
 *   view/SCHEMA.NAME   the same, and {"text": "SELECT …", "columns": […], "reads": […], "topics": […]}
 *   table/TOPIC/ID     the same, and {"columns": […]}
 *
 * A column is {"name": …, "type": OID, "modifier": …}. A view's also has "from", its name in the query.
 * "reads" lists the relations that the text names, as {"schema": …, "name": …, "unqualified": true,
 * "columns": [NAME, …]}.
 * ID is the topic's, so that a new topic of the same name does not inherit the columns. Copies use "origin",
 * "changed_ms" and "topics" (client/service_copy/catalog.h). A record that cannot be read counts as a
 * tombstone.
 *
 * No I/O. Once a list is sorted it never changes, and any thread may read it. */
#ifndef OTTLA_SERVICES_SQL_STORED_OBJECTS_H
#define OTTLA_SERVICES_SQL_STORED_OBJECTS_H

#include "base/json/value.h"
#include "base/uuid.h"
#include "base/vec.h"
#include "services/sql/values/relation.h"

enum {
    SQL_OBJECTS_MAX = 10000,
    SQL_OBJECT_BYTES = 512 << 10, /* the largest size of a record's value */
    SQL_OBJECT_KEY_SIZE = 600,
    SQL_OBJECT_COLUMNS_MAX = 1600,
    SQL_DECLARED_COLUMNS_MAX = 1000,
};

enum sql_object_kind { SQL_OBJECT_SCHEMA, SQL_OBJECT_TABLE, SQL_OBJECT_VIEW };

struct sql_reference {
    const char *schema, *name;
    bool is_unqualified;        /* the creator's search path has chosen the schema */
    const char *const *columns; /* the relation's, when the view was created */
    int columns_n;
};

struct sql_object {
    enum sql_object_kind kind;
    const char *schema, *name; /* a schema has its name in both */
    struct uuid topic_id;      /* only for a table */
    const char *owner, *origin;
    int64_t changed_ms;
    const struct sql_column *columns;
    int columns_n;

    /* Only for a view. */
    const char *text;
    const char *const *query_names; /* by column */
    const struct sql_reference *reads;
    int reads_n;
    const char *const *topics; /* all that it reads, also through other views */
    int topics_n;

    const char *key, *value; /* its record's key and value; only for an object in a list */
};

/* Sorted by key. Owns its objects. */
struct sql_objects {
    VEC_OF(struct sql_object);
    bool is_denied;     /* the list is empty because the user may not read the topic */
    bool is_incomplete; /* it is denied, and the topic is known to exist */
    struct arena arena;
    atomic_int holders;
};

/* Like vec_each, for a list that may be const. */
#define sql_objects_each(object, list)                                                                       \
    for (const struct sql_object *object = (list)->at; (object) && (object) < (list)->at + (list)->n;        \
         (object)++)

/* An empty list with one holder. */
struct sql_objects *sql_objects_create(void);
void sql_objects_release(struct sql_objects *objects); /* NULL is allowed */
/* Copies a record, unless it is malformed. Call sql_objects_sort after the last one. */
void sql_objects_add(struct sql_objects *objects, struct kstr key, struct kstr value);
void sql_objects_sort(struct sql_objects *objects);

/* Each returns NULL if there is none. */
const struct sql_object *sql_objects_get(const struct sql_objects *objects, const char *key);
const struct sql_object *sql_objects_schema(const struct sql_objects *objects, const char *name);
const struct sql_object *sql_objects_view(const struct sql_objects *objects, const char *schema,
                                          const char *name);
const struct sql_object *sql_objects_table(const struct sql_objects *objects, const char *topic,
                                           struct uuid topic_id);

/* Is `view` a view that lies in this schema, or that reads this view? */
bool sql_object_depends_on(const struct sql_object *view, const struct sql_object *needed);
const char *sql_object_kind_name(enum sql_object_kind kind); /* "schema", "table" or "view" */
/* Can a user's schema have this name? The built-in names are taken, and a dot would make keys ambiguous. */
bool sql_is_user_schema_name(const char *name);

/* Can a field have this type? Pseudo-types and the catalog's own types are excluded. */
bool sql_type_can_be_declared(uint32_t type);

void sql_object_key(const struct sql_object *object, char key[SQL_OBJECT_KEY_SIZE]);
void sql_object_write(const struct sql_object *object, struct json *value);

#endif
