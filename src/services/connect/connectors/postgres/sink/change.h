/* What a record asks for, before any table is looked at. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_CHANGE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_CHANGE_H

#include "base/vec.h"
#include "services/connect/connectors/postgres/sink/settings.h"
#include "services/connect/connectors/postgres/sink/types.h"
#include "services/connect/data/record.h"

/* PostgreSQL's limits. */
enum { PGSINK_NAME_MAX = 63, PGSINK_COLUMNS_MAX = 1600 };

enum pgsink_action { PGSINK_NOTHING, PGSINK_WRITE, PGSINK_DELETE, PGSINK_TRUNCATE };

struct pgsink_name {
    char text[PGSINK_NAME_MAX + 1]; /* ends with a NUL */
    int32_t len;
};

struct pgsink_field {
    struct pgsink_name column;
    struct connect_data data;
    bool is_key;
    struct kstr exact; /* the value of its header (hints.h); empty: it has none */
    struct pgsink_unit unit;
};

/* It borrows from its record, and is used again for the next one. */
struct pgsink_change {
    const struct connect_record *record;
    enum pgsink_action action;
    bool is_envelope; /* the record is Debezium's change event */
    bool is_skipped_truncate;
    bool names_schema;
    uint64_t spelling;   /* a hash of the table's name before capitals and dots were replaced */
    struct strbuf table; /* quoted for SQL, perhaps with a schema */
    /* Those of the key come first, and may come again as fields of the value. A delete has only the key. */
    VEC(struct pgsink_field) fields;
};

void pgsink_change_init(struct pgsink_change *change);
void pgsink_change_free(struct pgsink_change *change);
/* 0, OE_MALFORMED, or OE_INVALID if the record's topic cannot name a table. */
int pgsink_change_read(struct pgsink_change *change, const struct pgsink_settings *settings,
                       const struct connect_record *record, struct connect_error *error);

/* Is nothing left of the write `earlier` once `later` has taken effect? */
bool pgsink_change_replaces(const struct pgsink_change *later, const struct pgsink_change *earlier,
                            const struct pgsink_settings *settings);

/* The field whose exact value the header has (hints.h), or null. It borrows from the header. */
struct kstr pgsink_field_of_header(const struct connect_header *header);

/* For a record that writes a row. false: at its source the row is new, or has a new key. */
bool pgsink_record_may_be_update(const struct connect_record *record);

static inline struct kstr pgsink_name_text(const struct pgsink_name *name) {
    return (struct kstr){name->text, name->len};
}

#endif
