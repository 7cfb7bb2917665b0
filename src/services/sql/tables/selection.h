/* From a scan's bounds to the offsets that it must read, and to a test of each record that spares decoding
 * the others. The partition, offset, time and key count; the last two by the brokers' indexes.
 *
 * A record may be older than those before it, so a latest time cannot end the reading. */
#ifndef OTTLA_SERVICES_SQL_TABLES_SELECTION_H
#define OTTLA_SERVICES_SQL_TABLES_SELECTION_H

#include "services/sql/tables/table.h"

/* The values that an integer column may have. */
struct sql_wanted_integers {
    int64_t least, most;
    int64_t *listed; /* sorted; NULL: all between the two */
    int listed_n;
};

struct sql_selection {
    struct sql_wanted_integers partitions, offsets, times; /* times in µs */
    struct kstr *keys;                                     /* as bytes, sorted, each once; NULL: any */
    int keys_n;
    bool is_exact; /* within a partition, the test passes just the records that count for the top */
    bool tests_records;

    struct sql_ranges *ranges; /* by partition */
    int partitions_n;
    bool uses_time_index, uses_key_index;
    struct arena arena;
};

/* For a table of `latest`, only the bounds on the key apply, because a record that fails the others may still
 * replace one that passes them. Blocks. Call sql_selection_free also after an error. */
int sql_selection_init(struct sql_selection *selection, const struct sql_table *table,
                       const struct sql_scan_request *request, struct sql_error *error);
void sql_selection_free(struct sql_selection *selection);
/* Any thread. */
bool sql_selection_has(const struct sql_selection *selection, const struct record *record);

/* Cuts the ranges of n partitions, from `first` on, at their first record of at least this time. Blocks. */
int sql_ranges_cut_at_time(struct sql_ranges *ranges, int32_t first, int n, int64_t us,
                           struct sql_retry *retry, struct sql_error *error);

#endif
