/* Structs as the records of an Avro file. A table of fields gives the file's schema, writes the structs, and
 * reads them. Reading goes by Iceberg's field ids, since other engines differ in names, order and extras.
 * Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_AVRO_FIELDS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_AVRO_FIELDS_H

#include "base/arena.h"
#include "data/formats/avro/container.h"

#define ICEBERG_NULL INT64_MIN

enum avro_field_kind {
    /* The member is an int64_t, or ICEBERG_NULL. */
    KIND_BOOLEAN,
    KIND_INT,
    KIND_DATE,
    KIND_LONG,

    KIND_STRING, /* a const char *, or NULL */
    KIND_RECORD, /* no member: its fields are in the same struct */

    /* A struct kbytes. Lists and maps stay encoded, since the sink only passes them on. */
    KIND_BYTES,
    KIND_LIST, /* `fields` has the element */
    KIND_MAP,  /* `fields` has the key and the value */
};

/* The struct for the fields beneath a list or a map. */
struct avro_item {
    int64_t numbers[2];
    struct kbytes bytes[2];
};

/* A table ends with a NULL name. */
struct avro_field {
    int32_t id;
    const char *name;
    enum avro_field_kind kind;
    bool is_optional;
    size_t offset;
    const struct avro_field *fields;
};

/* Sets all members to null. */
void avro_fields_clear(const struct avro_field *fields, void *record);
/* Appends a record. A required number that is null becomes 0. The caller checks strbuf_ok. */
void avro_fields_write(const struct avro_field *fields, const void *record, struct strbuf *out);
/* Appends a whole file of `count` such records. name: of their type. properties: for its header. */
void avro_fields_write_file(const char *name, const struct avro_field *fields,
                            const char *const (*properties)[2], int properties_n,
                            const struct strbuf *records, int64_t count, struct strbuf *out);

struct avro_fields_reading {
    const struct avro_field *fields;
    bool skips_lists;        /* lists and maps are left null */
    struct arena *arena;     /* for texts and bytes */
    void *record;            /* is filled before each call. What the file lacks is null. */
    bool (*take)(void *arg); /* false: the record is not valid */
    void *arg;
};

/* 0, or an error with its reason in *why. */
int avro_fields_read_file(const struct avro_fields_reading *reading, const struct strbuf *file,
                          struct schema_problem *why);

#endif
