/* The columns of a topic, as one snapshot has them: its fields, then the parts that every record has.
 *
 * A field's column has the field's name, cut to PostgreSQL's 63 bytes. The name of one of our columns gets a
 * "_" after it. A field whose name is empty, or taken by an earlier column, has none. Pure. */
#ifndef OTTLA_SERVICES_SQL_TABLES_LAYOUT_H
#define OTTLA_SERVICES_SQL_TABLES_LAYOUT_H

#include "data/formats/outline.h"
#include "data/subjects/registry.h"
#include "services/sql/tables/sample.h"
#include "services/sql/values/relation.h"

enum { SQL_NAME_BYTES = 63, SQL_KEY_IDS_MAX = 16 };

/* The index of such a column is this plus the layout's fields_n. */
enum sql_own_column {
    SQL_OWN_PARTITION,
    SQL_OWN_OFFSET,
    SQL_OWN_TIMESTAMP,
    SQL_OWN_KEY,
    SQL_OWN_VALUE,
    SQL_OWN_HEADERS,
    SQL_OWN_COLUMNS
};

/* The newest schema of a topic's keys or values. */
struct sql_subject {
    struct schema *schema; /* held; NULL: there is none */
    int32_t id;
    struct message_indexes message;
    bool is_string; /* each key or value is one */
};

/* The columns that a user has declared for a topic of plain JSON. Only their names and types count. */
struct sql_declared_columns {
    const struct sql_column *columns;
    int n;
};

struct sql_layout {
    struct sql_column *columns;  /* fields_n + SQL_OWN_COLUMNS */
    struct schema_field *fields; /* without a schema they have only names */
    int fields_n;
    bool is_declared;
    bool has_envelopes, has_only_envelopes; /* Connect's, among the sampled values */
    struct sql_subject key, value;
    struct registry *registry; /* held; NULL if neither has a schema */

    /* The ids that keys are written with, if each stands for Avro's "string". Otherwise there are none. */
    int32_t key_ids[SQL_KEY_IDS_MAX];
    int key_ids_n;

    /* Why the registry may have schemas for the topic that are not known here; NULL: it has none. The flags
     * then say what the sampled records look like. */
    const struct sql_error *registry_error;
    bool hides_key_schema, hides_value_schema, has_plain_values;
};

/* By the subjects TOPIC-key and TOPIC-value. If the latter is missing and the sample has no fields, the first
 * record with a schema's id names the subject. Without a schema, the declared columns count, and if they are
 * NULL the sample gives the columns. The registry may be NULL. registry_error: why it is missing or
 * incomplete, or NULL. It is copied, as are the columns. Call sql_layout_free also after an error. */
int sql_layout_build(struct sql_layout *layout, const struct sql_sample *sample,
                     const struct sql_declared_columns *declared, struct registry *registry,
                     const struct sql_error *registry_error, struct arena *arena, struct sql_error *error);
void sql_layout_free(struct sql_layout *layout);
/* For a layout with key ids, if records that were not sampled may have others. Adds the registry's other ids
 * of Avro's "string". Returns false if a further schema could show a key as one of the bound's values. */
bool sql_layout_add_unseen_key_ids(struct sql_layout *layout, const struct sql_bound *bound,
                                   struct arena *arena);

#endif
