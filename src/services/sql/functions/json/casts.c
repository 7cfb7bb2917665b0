/* The casts between json and jsonb, and from jsonb's scalars to booleans and numbers. */
#include "services/sql/functions/json/json.h"
#include "services/sql/values/numeric.h"

static int to_other_json(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (call->function->result == SQL_JSON) {
        result->text = arguments[0].text;
        return 0;
    }

    struct strbuf out = sql_string_begin(call);
    return sql_string_end(call, &out, sql_jsonb_add_text(&out, arguments[0].text, call->error), result);
}

static int fail_kind(struct sql_call *call, struct kstr value) {
    return sql_fail(call->error, "22023", "cannot cast jsonb %s to type %s",
                    sql_json_kind(value) == J_NUMBER ? "numeric" : sql_json_kind_name(value),
                    sql_type_label(call->function->result));
}

static int to_bool(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum jkind kind = sql_json_kind(arguments[0].text);
    result->boolean = kind == J_TRUE;
    return kind == J_TRUE || kind == J_FALSE ? 0 : fail_kind(call, arguments[0].text);
}

/* A number of jsonb is a numeric as it is. */
static int to_number(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr number = arguments[0].text;
    if (sql_json_kind(number) != J_NUMBER) return fail_kind(call, number);

    uint32_t type = call->function->result;
    if (type == SQL_INT2 || type == SQL_INT4 || type == SQL_INT8) {
        int err = sql_numeric_round(number, 0, SQL_ROUND_HALF_AWAY, call->arena, &number, call->error);
        if (err) return err;
    }
    return sql_value_read(call->result, SQL_FORMAT_TEXT, number, call->context, call->arena, result,
                          call->error);
}

static const struct sql_function rows[] = {
    {"jsonb", {SQL_JSON}, SQL_JSONB, to_other_json},  {"json", {SQL_JSONB}, SQL_JSON, to_other_json},
    {"bool", {SQL_JSONB}, SQL_BOOL, to_bool},         {"int2", {SQL_JSONB}, SQL_INT2, to_number},
    {"int4", {SQL_JSONB}, SQL_INT4, to_number},       {"int8", {SQL_JSONB}, SQL_INT8, to_number},
    {"float4", {SQL_JSONB}, SQL_FLOAT4, to_number},   {"float8", {SQL_JSONB}, SQL_FLOAT8, to_number},
    {"numeric", {SQL_JSONB}, SQL_NUMERIC, to_number},
};

const struct sql_function_list sql_json_casts = SQL_FUNCTION_LIST(rows);
