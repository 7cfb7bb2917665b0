/* The folder of a record beneath its topic, as the partitioners of Confluent's storage connectors choose it:
 * partition=3, country=NO/city=Oslo, or a time such as year=2026/month=01. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_PARTITIONER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_PARTITIONER_H

#include "services/connect/interfaces/plugin.h"
#include "services/connect/transforms/date_format.h"
#include "services/sql/values/time/local.h"

struct partitioner {
    enum partitioner_kind { PARTITION_BY_NUMBER, PARTITION_BY_FIELDS, PARTITION_BY_TIME } kind;
    const char **fields;
    int fields_n;

    enum time_source { TIME_OF_CLOCK, TIME_OF_RECORD, TIME_OF_FIELD } time_source;
    const char *time_field;
    int64_t period_ms;
    struct date_format path_format;
    struct sql_zone_spec zone;
};

/* *partitioner borrows from the configuration and from the problems' arena. It reads the zone's file. */
void partitioner_read(struct partitioner *partitioner, const struct connect_config *config,
                      struct connect_problems *problems);

/* Times are in ms since 1970. Errors are OE_MALFORMED. */

/* The time by which the record is placed. */
int partitioner_find_time(const struct partitioner *partitioner, const struct connect_record *record,
                          int64_t now_ms, int64_t *time_ms, struct connect_error *error);
/* What the zone's clocks show at that time. */
int64_t partitioner_local_time(const struct partitioner *partitioner, int64_t time_ms);
/* Appends the folder. The caller checks that a store can have such a name. */
int partitioner_write_folder(const struct partitioner *partitioner, const struct connect_record *record,
                             int64_t time_ms, struct strbuf *out, struct connect_error *error);

#endif
