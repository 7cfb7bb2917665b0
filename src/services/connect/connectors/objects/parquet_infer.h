/* Columns for JSON without a schema. All rows of a file are looked at, and each member of their objects gets
 * the narrowest type that changes none of its values: boolean, int64, double, string, or else JSON as text.
 *
 * A value whose members cannot all be columns is kept whole in the column _json, so no record is a bad one.
 * The same rows always give the same columns. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_INFER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_INFER_H

#include <stdatomic.h>

#include "base/io/fs/file.h"
#include "services/connect/connectors/objects/range.h"

/* In the place of parquet_write_row, for an object whose columns will be inferred. It spares plain JSON the
 * quoting. false: nothing is appended, because the record needs the usual line. Pure. */
bool parquet_infer_write_plain(const struct output_format *format, const struct connect_record *record,
                               struct strbuf *out);

/* The object's rows have their values as JSON text. They are written to the empty file as if the values were
 * structs of *schema, which is in the arena and serves only for parquet_write_query. If no value has a
 * member, *schema stays NULL and the values stay text. Any thread. 0, OE_NOMEM, OE_CLOSED, or an error of the
 * file. */
int parquet_infer_columns(struct range_object *object, const struct output_format *format,
                          const atomic_bool *is_stopping, struct arena *arena,
                          const struct connect_schema **schema, struct file *file);

#endif
