/* What tests/sql/answers cannot show of values and casts: reading binary forms, sums that threads combine,
 * assignments, and the limits of a calculation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "services/sql/functions/function.h"
#include "services/sql/values/numeric.h"

static struct arena arena;
static struct sql_error error;
static const struct sql_context context = {.extra_float_digits = 1};

static int set_up(void **state) {
    arena_init(&arena, 64 << 20);
    return 0;
}

static int tear_down(void **state) {
    arena_free(&arena);
    return 0;
}

static const char *string_of(struct kstr text) { return arena_strndup(&arena, text.s, (size_t)text.len); }

static struct kstr form_of(uint32_t type, enum sql_format format, const struct sql_value *value) {
    struct strbuf out;
    strbuf_init(&out, 1 << 20);
    sql_value_write(type, format, value, &context, &out);
    struct kstr form = {arena_strndup(&arena, strbuf_str(&out), out.len), (int32_t)out.len};
    strbuf_free(&out);
    return form;
}

static struct sql_value value_of(uint32_t type, const char *text) {
    struct sql_value value;
    assert_int_equal(
        sql_value_read(sql_type_of(type), SQL_FORMAT_TEXT, kstr_of(text), &context, &arena, &value, &error),
        0);
    return value;
}

/* The value's text, or the SQLSTATE. */
static const char *read_binary(uint32_t type, struct kstr bytes) {
    struct sql_value value;
    if (sql_value_read(sql_type_of(type), SQL_FORMAT_BINARY, bytes, &context, &arena, &value, &error))
        return error.state;
    return form_of(type, SQL_FORMAT_TEXT, &value).s;
}

static void test_types_are_found(void **state) {
    int n;
    const struct sql_type_info *types = sql_types(&n);
    for (int i = 0; i < n; i++) {
        assert_ptr_equal(sql_type_by_oid(types[i].oid), &types[i]);
        assert_ptr_equal(sql_type_by_name(kstr_of(types[i].name)), &types[i]);
        if (types[i].array) assert_int_equal(sql_type_by_oid(types[i].array)->element, types[i].oid);
    }
    assert_null(sql_type_by_oid(0));
}

static void test_binary_forms_come_back(void **state) {
    static const struct {
        const char *type, *text;
    } samples[] = {
        {"_bool", "{t,f,NULL}"},
        {"_int2", "{-32768,32767}"},
        {"_int4", "{}"},
        {"_int8", "{-9223372036854775808}"},
        {"_oid", "{4294967295}"},
        {"_float4", "{0.1,-Infinity}"},
        {"_float8", "{5e-324,NaN,-0}"},
        {"_numeric", "{0.00,-0.00001,10000,123456789.1230,NaN,-Infinity}"},
        {"_text", "{é,\"\",\"NULL\"}"},
        {"char", "\\303"},
        {"bytea", "\\x00ff"},
        {"uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
        {"int2vector", "1 2"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        uint32_t type = sql_type_by_name(kstr_of(samples[i].type))->oid;
        struct sql_value value = value_of(type, samples[i].text);
        assert_string_equal(read_binary(type, form_of(type, SQL_FORMAT_BINARY, &value)), samples[i].text);
    }
}

static void test_bad_binary_forms_are_errors(void **state) {
    assert_string_equal(read_binary(SQL_INT4, KSTR("\0\0\1")), "08P01");
    assert_string_equal(read_binary(SQL_INT2, KSTR("\0\0\1")), "22P03");
    assert_string_equal(read_binary(SQL_TEXT, KSTR("a\0")), "22021");
    assert_string_equal(read_binary(SQL_TEXT, KSTR("\303")), "22021");
    assert_string_equal(read_binary(SQL_NUMERIC, KSTR("\0\1\0\0\0\0\0\0\x27\x10")), "22P03");

    /* Arrays of int8, with more items than bytes, and with two dimensions. */
    assert_string_equal(read_binary(SQL_INT4_ARRAY, KSTR("\0\0\0\0\0\0\0\0\0\0\0\x14")), "42804");
    assert_string_equal(read_binary(SQL_INT4_ARRAY, KSTR("\0\0\0\1\0\0\0\0\0\0\0\x17\x7f\0\0\0\0\0\0\1")),
                        "22P03");
    assert_string_equal(read_binary(SQL_INT4_ARRAY, KSTR("\0\0\0\2\0\0\0\0\0\0\0\x17")), "0A000");
}

static void test_sums_combine(void **state) {
    static const char *const terms[] = {"170141183460469231731687303715884105727",      "1", "0.250", "-3",
                                        "0.000000000000000000000000000000000000000001", "7"};
    enum { TERMS = sizeof terms / sizeof *terms };

    for (int split = 0; split <= TERMS; split++) {
        struct sql_numeric_sum sums[2] = {{0}};
        for (int i = 0; i < TERMS; i++)
            assert_int_equal(sql_numeric_sum_add(&sums[i >= split], kstr_of(terms[i]), &error), 0);

        struct kstr total;
        assert_int_equal(sql_numeric_sum_combine(&sums[0], &sums[1], &error), 0);
        assert_int_equal(sql_numeric_sum_result(&sums[0], &arena, &total, &error), 0);
        assert_true(sums[0].has_values);
        assert_string_equal(
            string_of(total),
            "170141183460469231731687303715884105732.250000000000000000000000000000000000000001");
        sql_numeric_sum_free(&sums[0]);
        sql_numeric_sum_free(&sums[1]);
    }
}

static void test_an_assignment_cuts_only_spaces(void **state) {
    uint32_t from = SQL_TEXT_ARRAY;
    struct sql_type to = {sql_type_by_oid(SQL_VARCHAR)->array, SQL_MODIFIER_BASE + 2};
    const struct sql_function *cast = sql_cast_function(sql_type_of(from), to, false);
    struct sql_call call = {cast, &from, 1, to, 0, &context, &arena, &error};

    struct sql_value spaces = value_of(from, "{\"éé  \"}"), letters = value_of(from, "{ééé}"), result = {0};
    assert_int_equal(cast->code(&call, &spaces, &result), 0);
    assert_string_equal(form_of(to.oid, SQL_FORMAT_TEXT, &result).s, "{éé}");
    assert_int_equal(cast->code(&call, &letters, &result), OE_INVALID);
    assert_string_equal(error.state, "22001");
}

/* Euclid's algorithm would take many thousands of steps, each with numbers of this length. */
static void test_a_calculation_is_bounded(void **state) {
    struct kstr a, b, result;
    assert_int_equal(sql_numeric_power(KSTR("3"), KSTR("40000"), &arena, &a, &error), 0);
    assert_int_equal(sql_numeric_power(KSTR("7"), KSTR("22000"), &arena, &b, &error), 0);

    assert_int_equal(sql_numeric_gcd(a, b, &arena, &result, &error), OE_INVALID);
    assert_string_equal(error.state, "54000");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_types_are_found),
        cmocka_unit_test(test_binary_forms_come_back),
        cmocka_unit_test(test_bad_binary_forms_are_errors),
        cmocka_unit_test(test_sums_combine),
        cmocka_unit_test(test_an_assignment_cuts_only_spaces),
        cmocka_unit_test(test_a_calculation_is_bounded),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
