/* PostgreSQL's types, under its own OIDs. Pure. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TYPE_H
#define OTTLA_SERVICES_SQL_VALUES_TYPE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/strbuf.h"

enum sql_oid {
    SQL_BOOL = 16,
    SQL_BYTEA = 17,
    SQL_CHAR = 18, /* "char" */
    SQL_NAME = 19,
    SQL_INT8 = 20,
    SQL_INT2 = 21,
    SQL_INT2VECTOR = 22,
    SQL_INT4 = 23,
    SQL_REGPROC = 24,
    SQL_TEXT = 25,
    SQL_OID = 26,
    SQL_XID = 28,
    SQL_OIDVECTOR = 30,
    SQL_JSON = 114,
    SQL_NODE_TREE = 194,
    SQL_FLOAT4 = 700,
    SQL_FLOAT8 = 701,
    SQL_UNKNOWN = 705,
    SQL_INT2_ARRAY = 1005,
    SQL_INT4_ARRAY = 1007,
    SQL_TEXT_ARRAY = 1009,
    SQL_NAME_ARRAY = 1003,
    SQL_INT8_ARRAY = 1016,
    SQL_OID_ARRAY = 1028,
    SQL_ACLITEM = 1033,
    SQL_BPCHAR = 1042,
    SQL_VARCHAR = 1043,
    SQL_DATE = 1082,
    SQL_TIME = 1083,
    SQL_TIMESTAMP = 1114,
    SQL_TIMESTAMPTZ = 1184,
    SQL_INTERVAL = 1186,
    SQL_NUMERIC = 1700,
    SQL_REGCLASS = 2205,
    SQL_REGTYPE = 2206,
    SQL_RECORD = 2249,
    SQL_VOID = 2278,
    SQL_UUID = 2950,
    SQL_JSONB = 3802,
    SQL_JSONB_ARRAY = 3807,
    SQL_REGNAMESPACE = 4089,
    SQL_REGROLE = 4096,
    /* only in the signatures of functions */
    SQL_ANY = 2276,
    SQL_ANYARRAY = 2277,
    SQL_ANYELEMENT = 2283,
    SQL_ANYNONARRAY = 2776,
};

struct sql_type {
    uint32_t oid;
    int32_t modifier; /* as pg_attribute.atttypmod has it; -1: none */
};

/* Which member of a struct sql_value holds the value (value.h), and what the engine keeps it as. */
enum sql_storage {
    SQL_STORE_BOOL,      /* boolean; BOOLEAN */
    SQL_STORE_INT2,      /* integer; SMALLINT */
    SQL_STORE_INT4,      /* integer; INTEGER */
    SQL_STORE_INT8,      /* integer; BIGINT. Also oid and the reg types */
    SQL_STORE_FLOAT4,    /* real; FLOAT */
    SQL_STORE_FLOAT8,    /* real; DOUBLE */
    SQL_STORE_TEXT,      /* text; VARCHAR. Also numeric, json and jsonb, as PostgreSQL prints them */
    SQL_STORE_BYTES,     /* text; BLOB */
    SQL_STORE_DATE,      /* integer, days since 1970; DATE */
    SQL_STORE_TIME,      /* integer, µs since midnight; TIME */
    SQL_STORE_TIMESTAMP, /* integer, µs since 1970; TIMESTAMP, also with a time zone: the engine knows none */
    SQL_STORE_INTERVAL,  /* interval; INTERVAL */
    SQL_STORE_UUID,      /* uuid; UUID */
    SQL_STORE_ARRAY,     /* array; a LIST. It has one dimension, and begins at 1 */
};

/* A row of pg_type. */
struct sql_type_info {
    uint32_t oid;
    const char *name; /* "int4", "_int4" */
    enum sql_storage storage;
    int16_t length;          /* typlen */
    char category;           /* typcategory */
    bool is_preferred;       /* typispreferred */
    uint32_t element, array; /* 0: it is no array; it has none */
    const char *label;       /* "integer", "integer[]" */
};

/* All types, in the order of their OIDs. */
const struct sql_type_info *sql_types(int *count);
/* NULL: there is no such type. name: as pg_type has it. */
const struct sql_type_info *sql_type_by_oid(uint32_t oid);
const struct sql_type_info *sql_type_by_name(struct kstr name);
/* Appends the name that format_type gives: "character varying(3)", "integer[]". */
void sql_type_print(struct sql_type type, struct strbuf *out);
/* The same without a modifier, for messages. Constant. */
const char *sql_type_label(uint32_t oid);

static inline struct sql_type sql_type_of(uint32_t oid) { return (struct sql_type){oid, -1}; }

/* The modifier of varchar(n) and char(n) is n plus this. That of numeric(p, s) is p << 16 | s plus this,
 * where s has 11 bits with a sign. */
enum { SQL_MODIFIER_BASE = 4 };

static inline int sql_modifier_precision(int32_t modifier) { return (modifier - SQL_MODIFIER_BASE) >> 16; }
static inline int sql_modifier_scale(int32_t modifier) {
    return (((modifier - SQL_MODIFIER_BASE) & 0x7ff) ^ 0x400) - 0x400;
}

/* Is it regclass or one of its siblings: an OID that is written as a name? */
static inline bool sql_type_names_object(uint32_t oid) {
    return oid == SQL_REGPROC || oid == SQL_REGCLASS || oid == SQL_REGTYPE || oid == SQL_REGNAMESPACE ||
           oid == SQL_REGROLE;
}

#endif
