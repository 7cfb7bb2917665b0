/* The names of types, and their modifiers in the encoding of pg_attribute.atttypmod. */
#include "services/sql/compiler/tree.h"

enum {
    LENGTH_MAX = 10485760,
    NUMERIC_DIGITS_MAX = 1000,
    SECOND_DIGITS_MAX = 6,
    INTERVAL_ALL_FIELDS = 0x7fff,
    INTERVAL_ALL_DIGITS = 0xffff,
};

/* PostgreSQL has them, and we do not. */
static const char other_types[] =
    " bit box cid cidr circle datemultirange daterange inet int4multirange int4range int8multirange "
    "int8range "
    "jsonpath line lseg macaddr macaddr8 money nummultirange numrange path pg_lsn pg_snapshot point polygon "
    "refcursor regcollation regconfig regdictionary regoper regoperator regprocedure tid timetz tsmultirange "
    "tsquery tsrange tstzmultirange tstzrange tsvector txid_snapshot varbit xid8 xml ";

struct modifiers {
    int32_t at[2];
    int n;
    int32_t location;
};

static int encode_numeric(struct modifiers given, int32_t *modifier, struct sql_error *error) {
    int32_t precision = given.at[0], scale = given.at[1];
    if (precision < 1 || precision > NUMERIC_DIGITS_MAX)
        return sql_fail_at(error, given.location, "22023", "NUMERIC precision %d must be between 1 and %d",
                           precision, NUMERIC_DIGITS_MAX);
    if (scale < -NUMERIC_DIGITS_MAX || scale > NUMERIC_DIGITS_MAX)
        return sql_fail_at(error, given.location, "22023", "NUMERIC scale %d must be between %d and %d",
                           scale, -NUMERIC_DIGITS_MAX, NUMERIC_DIGITS_MAX);

    *modifier = (precision << 16 | (int32_t)((uint32_t)scale & 0x7ff)) + SQL_MODIFIER_BASE;
    return 0;
}

static int encode_modifier(const struct sql_type_info *info, struct modifiers given, int32_t *modifier,
                           struct sql_error *error) {
    bool is_text = info->oid == SQL_VARCHAR || info->oid == SQL_BPCHAR;
    bool takes_two = info->oid == SQL_NUMERIC || info->oid == SQL_INTERVAL;
    if (!is_text && !takes_two && info->storage != SQL_STORE_TIME && info->storage != SQL_STORE_TIMESTAMP)
        return sql_fail_at(error, given.location, "42601", "type modifier is not allowed for type \"%s\"",
                           info->name);
    if (given.n > 1 + takes_two) return sql_fail_at(error, given.location, "22023", "invalid type modifier");
    if (info->oid == SQL_NUMERIC) return encode_numeric(given, modifier, error);

    if (is_text) {
        if (given.at[0] < 1 || given.at[0] > LENGTH_MAX)
            return sql_fail_at(error, given.location, "22023", "length for type %s must be from 1 to %d",
                               info->name, LENGTH_MAX);
        *modifier = given.at[0] + SQL_MODIFIER_BASE;
        return 0;
    }

    int32_t digits = given.at[given.n - 1], fields = given.at[0];
    if (digits < 0 || fields < 0 || (info->oid == SQL_INTERVAL && fields > INTERVAL_ALL_FIELDS))
        return sql_fail_at(error, given.location, "22023", "invalid type modifier");
    *modifier = digits < SECOND_DIGITS_MAX ? digits : SECOND_DIGITS_MAX;
    if (info->oid == SQL_INTERVAL)
        *modifier = fields << 16 | (given.n == 2 ? *modifier : INTERVAL_ALL_DIGITS);
    return 0;
}

static int read_modifier(const struct sql_type_info *info, const struct jvalue *type_name, int32_t *modifier,
                         struct sql_error *error) {
    const struct jvalue *list = jvalue_get(type_name, "typmods");
    struct modifiers given = {.n = node_count(list), .location = node_location(type_name)};
    if (!given.n) return 0;

    for (int i = 0; i < given.n && i < 2; i++) {
        const struct jvalue *integer = jvalue_get(jvalue_get(node_at(list, i), "A_Const"), "ival");
        if (!integer) return sql_fail_at(error, given.location, "42601", "type modifiers must be integers");
        given.at[i] = node_integer(integer, "ival");
    }
    return encode_modifier(info, given, modifier, error);
}

/* The domains of information_schema are taken as their base types. */
static const struct sql_type_info *find_domain(const char *name) {
    if (same_name(name, "cardinal_number")) return sql_type_by_oid(SQL_INT4);
    if (same_name(name, "sql_identifier")) return sql_type_by_oid(SQL_NAME);
    return same_name(name, "character_data") ? sql_type_by_oid(SQL_VARCHAR) : NULL;
}

int sql_resolve_type(const struct jvalue *type_name, struct sql_type *type, struct sql_error *error) {
    const struct jvalue *names = jvalue_get(type_name, "names");
    const char *name = node_last_name(names), *schema = node_name_at(names, node_count(names) - 2);
    int32_t location = node_location(type_name);

    bool is_built_in = !*schema || same_name(schema, "pg_catalog");
    const struct sql_type_info *info = is_built_in ? sql_type_by_name(kstr_of(name)) : NULL;
    if (same_name(schema, "information_schema")) info = find_domain(name);
    if (!info && !(is_built_in && name_is_among(name, other_types)))
        return sql_fail_at(error, location, "42704", "type \"%s\" does not exist", name);

    bool is_array = jvalue_get(type_name, "arrayBounds") != NULL;
    bool is_pseudo = info && info->category == 'P' && info->oid != SQL_VOID;
    if (!info || is_pseudo || (is_array && !info->array))
        return sql_fail_at(error, location, "0A000", "type %s%s is not supported", name,
                           is_array ? "[]" : "");

    *type = sql_type_of(is_array ? info->array : info->oid);
    return read_modifier(info, type_name, &type->modifier, error);
}

struct sql_type analyze_type_name(struct compiler *c, const struct jvalue *type_name) {
    struct sql_type type = {0};
    if (sql_resolve_type(type_name, &type, c->error)) compile_abort(c);
    return type;
}
