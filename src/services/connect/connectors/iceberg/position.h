/* How far a table has read its topic. It is a property of the table, and is set in the same commit as the
 * rows. Pure.
 *
 *     {"topic":"orders","topic-id":"…","upserts":false,"offsets":[7,9],"positions":["at:7:…","at:9:…"]}
 *
 * The arrays are by partition, and the texts are those of kafka/record/reader_position.h. Members are left
 * out while they are zero or not known. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_POSITION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_POSITION_H

#include "base/uuid.h"
#include "kafka/record/reader_position.h"
#include "services/connect/connectors/iceberg/format/metadata.h"

#define ICEBERG_POSITION_PROPERTY "ottla.position"

/* Tombstones that older values may still follow (writer/tombstones.c). */
struct iceberg_tombstone_file {
    char *url; /* NULL: there are none */
    int64_t bytes;
};

/* Zeroed, it is empty. */
struct iceberg_position {
    char *topic;
    struct uuid topic_id, former_topic_id;
    bool upserts;
    VEC(struct reader_position) partitions;
    int64_t misfits;   /* records that have needed the column _json */
    int64_t misfit_ms; /* when the last of them was committed, since 1970 */
    int64_t key_form;  /* with upserts: a checksum of the last key's schema (writer/change_event.c) */
    struct iceberg_tombstone_file tombstones;
};

/* Overwrites an empty position, which must be freed in any case. 0, OE_NOTFOUND (no sink has written to the
 * table) or OE_MALFORMED. */
int iceberg_position_read(const struct iceberg_metadata *metadata, struct iceberg_position *position);
/* The property's value, which the caller frees. */
char *iceberg_position_print(const struct iceberg_position *position);
/* Leaves it empty. */
void iceberg_position_free(struct iceberg_position *position);

#endif
