/* Makes rows of a topic's records, and decodes only the columns that are asked for.
 *
 * A value that is no JSON object, or that breaks its schema, is a row whose fields are NULL. Without a
 * schema, a field that does not fit its column is converted or NULL. All these go to the session's warnings.
 *
 * With a schema, a value whose own schema is not known is an error. The fields of an older version are
 * resolved against the table's schema (data/formats/resolver.h), while _value stays as it was written.
 * Keys and values with a schema are shown as JSON, all others as bytes.h says.
 *
 * One thread at a time; it does not block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_DECODER_H
#define OTTLA_SERVICES_SQL_TABLES_DECODER_H

#include "services/sql/tables/table.h"

struct sql_decoder;

/* columns: indexes of the table's; borrowed. NULL: there is no memory. */
struct sql_decoder *sql_decoder_create(const struct sql_table *table, const int *columns, int n);
void sql_decoder_destroy(struct sql_decoder *decoder); /* NULL is allowed */
/* What it reads of a record, for struct sql_reader. */
unsigned sql_decoder_needs(const struct sql_decoder *decoder);

/* Appends a row, which borrows from the record. The value must be padded. A number that does not fit a
 * guessed column widens it in the session's sample, and fails with SQL_STATE_WIDENED. So does the first value
 * of an untyped column. partition -1: the record is only tried, so nothing is widened or reported. */
int sql_decoder_add_row(struct sql_decoder *decoder, const struct record *record, int32_t partition,
                        struct sql_rows *rows, struct sql_error *error);
/* A key that is not null, as _key has it. *out borrows from the record and the arena. false: that is full. */
bool sql_decoder_show_key(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                          struct kstr *out);

#endif
