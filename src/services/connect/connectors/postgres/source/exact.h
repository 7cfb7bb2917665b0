/* Debezium's format changes some values. Their fields stay as Debezium's consumers expect them, and a header
 * has the exact value (hints.h). Where that header cannot be sent, the task warns. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_EXACT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_EXACT_H

#include "services/connect/connectors/postgres/source/events.h"

/* Can any value of this column need the header, or in a key the warning? Pure. */
bool cdc_column_may_be_inexact(const struct cdc_column *column, const struct cdc_settings *settings);

/* Appends the header to the record, if the column's value needs it. The text is as in a pgoutput_row. The
 * headers are copied into the arena. 0 or OE_LIMIT. */
int cdc_add_exact_header(const struct cdc_events *events, const struct cdc_table *table,
                         struct cdc_column *column, struct kstr text, struct arena *arena,
                         struct connect_record *record);

/* Sets the column's unit, if a sink may need it. It needs the column's field. false: the arena is full. */
bool cdc_column_choose_unit(struct cdc_column *column, const struct cdc_settings *settings,
                            struct arena *arena);
/* `values` has one for each column. 0, or OE_LIMIT if the arena is full. */
int cdc_add_unit_headers(const struct cdc_table *table, const struct connect_value *values,
                         struct arena *arena, struct connect_record *record);

#endif
