/* pg_timezone_names. Some drivers and tools read it before they set a zone. */
#include "services/sql/catalog/internal.h"
#include "services/sql/values/zone.h"

static void add_zone(void *scan, const struct sql_zone_row *row) {
    struct sql_value offset = {.interval = {.us = row->offset * INT64_C(1000000)}};
    CATALOG_ADD_ROW(scan, text_value(row->name), text_value(row->abbreviation), offset,
                    bool_value(row->is_dst));
}

int catalog_fill_time_zones(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    sql_zone_list(catalog->context->transaction_us, add_zone, scan);
    return 0;
}
