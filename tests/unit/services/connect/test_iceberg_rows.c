/* The pure parts of the way from a record to a table's row: schemas, lines and bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "services/connect/connectors/iceberg/rows/bounds.h"
#include "services/connect/connectors/iceberg/rows/row.h"
#include "services/connect/connectors/postgres/placeholder.h"

static struct arena arena;
static struct connect_error error;

/* JSON is written with ' for ". */
static char *quoted(const char *text) {
    char *copy = arena_printf(&arena, "%s", text);
    for (char *c = copy; (c = strchr(c, '\''));) *c = '"';
    return copy;
}

static const struct jvalue *load(const char *text) {
    const struct jvalue *json =
        jvalue_load(quoted(text), strlen(text), (struct jvalue_rules){0}, &arena, NULL);
    assert_non_null(json);
    return json;
}

/* NULL: it is refused. */
static struct iceberg_schema *parse(const char *fields) {
    struct iceberg_schema *schema;
    iceberg_schema_parse(load(arena_printf(&arena, "{'fields':[%s]}", fields)), 9, &schema, &error);
    return schema;
}

static struct iceberg_schema *with_column(const char *type) {
    return parse(arena_printf(&arena, "{'id':1,'name':'a','type':'%s'}", type));
}

/* The first cell of the line for {"a":value}; NULL: a misfit. */
static const char *cell_of(struct iceberg_schema *schema, const char *value) {
    struct kstr text = kstr_of(quoted(arena_printf(&arena, "{'a':%s}", value)));
    const struct connect_record record = {.value.value = {CONNECT_JSON, .text = text}};
    struct iceberg_row row = {&record, KBYTES_NULL, .misfit = &error};
    struct strbuf line = {.limit = SIZE_MAX};
    assert_int_equal(iceberg_row_write(schema, &row, &line, &error), 0);

    const struct jvalue *cell = &jvalue_member_at(load(line.s), 0)->value;
    strbuf_free(&line);
    assert_int_equal(cell->kind == J_NULL, row.is_misfit);
    return row.is_misfit ? NULL : cell->text;
}

static void a_number_fits_only_exactly(void **state) {
    static const char *const rows[][3] = {
        {"int", "2147483647", "2147483647"},
        {"int", "2147483648"},
        {"long", "5e2", "500"},
        {"long", "-0.0"},
        {"long", "9223372036854775808"},
        {"long", "1.2345678901234568e18"},
        {"long", "'5'"},
        {"float", "0.5", "0.5"},
        {"float", "0.1"},
        {"float", "16777217"},
        {"float", "1e39"},
        {"double", "-9223372036854775808"},
        {"double", "1e-999"},
        {"decimal(4, 2)", "-5e-2", "-0.05"},
        {"decimal(4, 2)", "1e1", "10.00"},
        {"decimal(4, 2)", "99.9900", "99.99"},
        {"decimal(4, 2)", "100"},
        {"decimal(4, 2)", "0.001"},
        {"decimal(2,2)", "0", "0.00"},
        {"decimal(20, 0)", "18446744073709551616", "18446744073709551616"},
        {"timestamptz", "5"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct iceberg_schema *schema = with_column(rows[i][0]);
        assert_string_equal(cell_of(schema, rows[i][1]) ?: "misfit", rows[i][2] ?: "misfit");
        iceberg_schema_free(schema);
    }
}

static void a_new_long_becomes_a_double_unless_a_value_would_change(void **state) {
    for (int is_wide = 0; is_wide < 2; is_wide++) {
        struct iceberg_schema *schema = iceberg_schema_create();
        assert_non_null(cell_of(schema, "1"));
        assert_non_null(cell_of(schema, is_wide ? "9007199254740993" : "9007199254740992"));
        assert_int_equal(cell_of(schema, "0.5") == NULL, is_wide);
        iceberg_schema_free(schema);
    }
}

static void a_timestamp_may_be_missing_but_not_beyond_9999(void **state) {
    struct iceberg_schema *schema = iceberg_schema_create();
    struct connect_record record = {.timestamp = -1, .origin = {"t", 3, 4}};
    struct iceberg_row row = {&record, KBYTES_NULL};
    struct strbuf line = {.limit = SIZE_MAX};

    assert_int_equal(iceberg_row_write(schema, &row, &line, &error), 0);
    assert_string_equal(line.s, quoted("{'1':3,'2':4}\n"));
    record.timestamp = INT64_C(253402300800000);
    assert_int_equal(iceberg_row_write(schema, &row, &line, &error), OE_MALFORMED);
    strbuf_free(&line);
    iceberg_schema_free(schema);
}

static void some_tables_are_refused(void **state) {
    static const char *const rows[][2] = {
        {"{'id':1,'name':'a','type':'int','required':true}", "'a' is required"},
        {"{'id':1,'name':'a','type':{'type':'list','element-id':2,'element':'int','element-required':true}}",
         "'a' is required"},
        {"{'id':1,'name':'a','type':'fixed[4]'}", "unsupported type"},
        {"{'id':1,'name':'a','type':'decimal(39,0)'}", "unsupported type"},
        {"{'id':1,'name':'a','type':{'type':'map','key-id':2,'key':'int'}}", "unsupported type"},
        {"{'id':1,'name':'a','type':'struct'}", "empty struct"},
        {"{'id':10,'name':'a','type':'int'}", "valid name or id"},
        {"{'id':1,'name':'a','type':'int'},{'id':2,'name':'a','type':'int'}", "name of another"},
        {"{'id':1,'name':'_kafka_key','type':'string'}", "needs the column _kafka_key"},
        {"{'id':1,'name':'_JSON','type':'string'}", "needs the column _json"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_null(parse(rows[i][0]));
        if (!strstr(error.message, rows[i][1])) fail_msg("%s: %s", rows[i][0], error.message);
    }
}

static const char *hex_of(struct kbytes bytes) {
    const char *text = bytes.len < 0 ? "none" : "";
    for (int32_t i = bytes.len > 8 ? bytes.len - 8 : 0; i < bytes.len; i++)
        text = arena_printf(&arena, "%s%02x", text, bytes.p[i]);
    return text;
}

static void bounds_enclose_their_value(void **state) {
    /* The type, the only value, and the last eight bytes of each bound. */
    static const char *const rows[][4] = {
        {"int", "-2", "feffffff", "feffffff"},
        {"float", "0.0", "00000080", "00000000"},
        {"double", "nan", "none", "none"},
        {"decimal(9,2)", "1.28", "0080", "0080"},
        {"date", "1969-12-31", "ffffffff", "ffffffff"},
        {"date", "0001-01-01 (BC)", "none", "none"},
        {"timestamptz", "1970-01-01 00:00:00.0001+00", "6400000000000000", "6400000000000000"},
        {"timestamp", "infinity", "none", "none"},
        {"string", "€€€€€€€€€€€€€€", "82ace282ace282ac", "82ace282ace282ad"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct iceberg_schema *schema = with_column(rows[i][0]);
        struct iceberg_data_file file = {schema, .arena = &arena};
        const char *value = rows[i][1];
        iceberg_bounds_read(
            &file,
            load(arena_printf(&arena, "{'\\'a\\'':{'min':'%s','max':'%s','nan_count':'0'}}", value, value)));
        assert_string_equal(hex_of(file.metrics[0].lower), rows[i][2]);
        assert_string_equal(hex_of(file.metrics[0].upper), rows[i][3]);
        iceberg_schema_free(schema);
    }
}

static void the_usual_placeholder_has_debeziums_forms(void **state) {
    const struct postgres_placeholder *usual =
        postgres_placeholder_make(KSTR(POSTGRES_USUAL_PLACEHOLDER), &arena);
    assert_true(kstr_is(usual->uuid, "b68a35a7-17ad-35b3-af2a-ae46edb4545a"));
    assert_true(kstr_is(usual->base64, "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="));
    assert_true(kstr_is(usual->hex, "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"));
    assert_true(
        kstr_is(usual->hstore, quoted("{'__debezium_unavailable_value':'__debezium_unavailable_value'}")));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_number_fits_only_exactly),
        cmocka_unit_test(a_new_long_becomes_a_double_unless_a_value_would_change),
        cmocka_unit_test(a_timestamp_may_be_missing_but_not_beyond_9999),
        cmocka_unit_test(some_tables_are_refused),
        cmocka_unit_test(bounds_enclose_their_value),
        cmocka_unit_test(the_usual_placeholder_has_debeziums_forms),
    };
    arena_init(&arena, SIZE_MAX);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
