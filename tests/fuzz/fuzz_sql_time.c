/* What users' texts reach in SQL's dates and times: the input of each type, names and rules of zones, and the
 * templates of to_char and its inverses. A value that was read must be read again from its own text.
 * Input: a text, a NUL, and a template. The whole is also tried as a zone's file. */
#include "base/assert.h"
#include "services/sql/functions/lists.h"
#include "services/sql/values/time/input.h"
#include "fuzz.h"

static void call_row(const struct sql_function *row, const struct sql_value *arguments,
                     const struct sql_context *context, struct arena *arena) {
    struct sql_error error;
    struct sql_value result = {0};
    struct sql_call call = {row, row->arguments, 2, sql_type_of(row->result), 0, context, arena, &error};

    row->code(&call, arguments, &result);
    if (call.kept) call.free_kept(call.kept);
}

static void apply_templates(uint32_t type, struct sql_value value, struct kstr template,
                            const struct sql_context *context, struct arena *arena) {
    const struct sql_function_list *const lists[] = {
        &sql_time_to_char_functions, &sql_time_from_char_functions, &sql_number_to_char_functions,
        &sql_number_from_char_functions};
    const struct sql_value arguments[2] = {value, {.text = template}};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        for (int k = 0; k < lists[i]->n; k++)
            if (lists[i]->rows[k].arguments[0] == type)
                call_row(&lists[i]->rows[k], arguments, context, arena);
}

static void check_round_trip(uint32_t type, const struct sql_value *value, const struct sql_context *context,
                             struct arena *arena) {
    struct sql_error error;
    struct sql_value again;
    struct strbuf text;

    /* As in PostgreSQL, the hours of this one interval are too many to be read. */
    if (type == SQL_INTERVAL && value->interval.us == INT64_MIN) return;

    strbuf_init(&text, 1024);
    sql_value_write(type, SQL_FORMAT_TEXT, value, context, &text);
    ASSERT(
        !sql_value_read(sql_type_of(type), SQL_FORMAT_TEXT, kstr_of(text.s), context, arena, &again, &error));
    ASSERT(again.integer == value->integer &&
           (type != SQL_INTERVAL || again.interval.us == value->interval.us));
    strbuf_free(&text);
}

static void look_up_periods(struct sql_zone_rules *rules) {
    for (int64_t time = -5000000000; time < 5000000000; time += 999999999)
        ASSERT(sql_zone_rules_period(rules, time).end > time);
    sql_zone_rules_free(rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const uint32_t times[] = {SQL_DATE, SQL_TIME, SQL_TIMESTAMP, SQL_TIMESTAMPTZ, SQL_INTERVAL};
    static const uint32_t others[] = {SQL_TEXT, SQL_INT4, SQL_INT8, SQL_FLOAT4, SQL_FLOAT8, SQL_NUMERIC};
    struct sql_context context = {0};
    struct sql_zone_rules rules;
    struct sql_error error;
    struct sql_value value;
    struct arena arena;
    if (!size) return 0;

    arena_init(&arena, SIZE_MAX);
    const char *text = arena_strndup(&arena, (const char *)data, size);
    struct kstr template = kstr_of(strlen(text) < size ? text + strlen(text) + 1 : "");

    if (!sql_zone_rules_read(data, size, &rules)) look_up_periods(&rules);
    if (sql_zone_rules_parse(text, &rules)) look_up_periods(&rules);

    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        if (sql_value_read(sql_type_of(times[i]), SQL_FORMAT_TEXT, kstr_of(text), &context, &arena, &value,
                           &error))
            continue;
        check_round_trip(times[i], &value, &context, &arena);
        apply_templates(times[i], value, template, &context, &arena);
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (!sql_value_read(sql_type_of(others[i]), SQL_FORMAT_TEXT, kstr_of(text), &context, &arena, &value,
                            &error))
            apply_templates(others[i], value, template, &context, &arena);

    arena_free(&arena);
    return 0;
}
