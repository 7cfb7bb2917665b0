/* No digit is lost: a number keeps its text, and a cell that does not fit its column's type is sent as a
 * string. A number that could have two values is never guessed. */
#include "cli/records/produce_sheet.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "cli/records/sheet_header.h"

#define UNCLEAR                                                                                              \
    "%s in the column '%.*s' may be a whole number or a fraction; specify `--decimal point` or `--decimal "  \
    "comma`"

void sheet_init(struct sheet *sheet, struct lines *lines, const struct sheet_options *options,
                const struct object_target *target) {
    *sheet = (struct sheet){options, target, .header_line = options->header_line, .key = -1,
                            .decimal_mark = options->decimal_mark};
    csv_row_init(&sheet->row, lines);
}

void sheet_free(struct sheet *sheet) {
    vec_each (column, &sheet->columns) free(column->name);
    vec_free(&sheet->columns);
    free(sheet->header);
    csv_row_free(&sheet->row);
}

/* ---- rows ---- */

static enum read_result skip_to_line(struct lines *l, int64_t line) {
    enum read_result result = READ_OK;
    while (!result && l->number < line) result = lines_next(l);
    return result;
}

static bool is_blank_row(const struct csv_row *row) {
    for (int i = 0; i < row->cells.n; i++)
        if (sheet_cell_trim(csv_row_text(row, i)).len) return false;
    return true;
}

static enum read_result read_row(struct sheet *sheet) {
    enum read_result result = skip_to_line(sheet->row.lines, sheet->header_end);
    while (!result) {
        result = csv_row_next(&sheet->row, sheet->dialect, sheet->named_width > 1 ? sheet->header : NULL);
        if (!result && !is_blank_row(&sheet->row)) break;
    }
    return result ?: csv_row_check_width(&sheet->row, sheet->named_width, sheet->columns.n);
}

static int count_cells(const struct sheet *sheet) {
    return sheet->row.cells.n < sheet->columns.n ? sheet->row.cells.n : sheet->columns.n;
}

/* ---- cells ---- */

/* The mark for a cell of this form. 0: it cannot be known. */
static char choose_mark(const struct sheet *sheet, struct kstr text, enum cell_form form) {
    if (sheet->decimal_mark) return sheet->decimal_mark;

    bool has_point = memchr(text.s, '.', (size_t)text.len);
    if (form == CELL_COMMA || (form == CELL_GROUPED && has_point)) return ',';
    if (form != CELL_AMBIGUOUS) return '.';

    /* 1.234 is what any program writes, but semicolons come from countries where it is a whole number. */
    return has_point && sheet->dialect.separator != ';' ? '.' : 0;
}

static bool is_null(const struct sheet *sheet, int index, enum cell_form form) {
    const struct csv_cell *cell = &sheet->row.cells.at[index];
    if (cell->is_null || (!cell->len && sheet->quotes_all)) return true;
    return form == CELL_EMPTY && sheet->columns.at[index].type > COLUMN_TEXT;
}

/* *value borrows from the row and from the arena. */
static enum read_result read_cell(struct sheet *sheet, int index, struct arena *arena, struct jvalue *value) {
    struct sheet_column *column = &sheet->columns.at[index];
    struct kstr whole = csv_row_text(&sheet->row, index), text = sheet_cell_trim(whole);
    enum cell_form form = column->type == COLUMN_TEXT ? CELL_TEXT : sheet_cell_form(text);
    *value = (struct jvalue){J_NULL};
    if (is_null(sheet, index, form)) return READ_OK;

    bool may_nest = column->field && !column->is_declared && (*text.s == '[' || *text.s == '{');
    if (may_nest && !jvalue_parse(text.s, (size_t)text.len, arena, value, NULL)) return READ_OK;

    bool is_bit = column->is_declared && (kstr_is(text, "0") || kstr_is(text, "1"));
    if (column->type == COLUMN_BOOLEAN && (form == CELL_BOOLEAN || is_bit)) {
        value->kind = strchr("tT1", *text.s) ? J_TRUE : J_FALSE;
        return READ_OK;
    }

    /* A column of a pipe has no type if it was empty as far as the survey saw. */
    bool takes_numbers = column->type == COLUMN_NUMBER || (!column->type && form != CELL_GROUPED);
    if (takes_numbers && (form > CELL_CODE || (form == CELL_CODE && column->is_declared))) {
        struct sheet_number number;
        char mark = choose_mark(sheet, text, form);
        if (!mark) return lines_reject(sheet->row.lines, UNCLEAR, whole.s, CSV_SHOWN, column->name);

        if (sheet_number_parse(text, mark, &number)) {
            *value = (struct jvalue){J_NUMBER, (uint32_t)number.len,
                                     .text = arena_strndup(arena, number.json, (size_t)number.len)};
            return value->text ? READ_OK : lines_reject(sheet->row.lines, "there is not enough memory");
        }
    }

    if (column->type > COLUMN_TEXT && !column->is_declared && !column->has_noticed_text) {
        column->has_noticed_text = true;
        lines_notice(sheet->row.lines,
                     "line %lld: '%.*s' in the column '%.*s' is not a %s; such cells are sent as text",
                     (long long)sheet->row.line, CSV_SHOWN, whole.s, CSV_SHOWN, column->name,
                     column->type == COLUMN_NUMBER ? "number" : "boolean");
    }
    *value = (struct jvalue){J_STRING, (uint32_t)whole.len, .text = whole.s};
    return READ_OK;
}

static void add_member(const struct sheet *sheet, int index, const struct jvalue *value,
                       struct json *object) {
    const struct sheet_column *column = &sheet->columns.at[index];
    const struct schema_field *field = column->field;
    bool is_only_key = index == sheet->key && !field && sheet->target->value.fields_n;
    if (is_only_key) return;

    /* Where the schema takes no null, an empty cell gets the field's default. */
    if (value->kind != J_NULL || (field ? field->takes_null : column->is_named))
        json_value(object, column->name, value);
    else if (field && field->kind == OUTLINE_STRING && !field->absent)
        json_text(object, column->name, "");
}

enum read_result sheet_next(struct sheet *sheet, struct produce_record *r) {
    if (!sheet->header) return READ_END;
    if (!sheet->row.lines->number) sheet_columns_notice(sheet);

    struct json object = {r->bytes};
    struct jvalue key = {J_NULL}, value;
    enum read_result result = read_row(sheet);

    json_open(&object, '{');
    for (int i = 0; !result && i < count_cells(sheet); i++) {
        result = read_cell(sheet, i, &r->tree, &value);
        if (!result) add_member(sheet, i, &value, &object);
        if (i == sheet->key) key = value;
    }
    json_close(&object, '}');

    r->bytes = object.out;
    return result ?: object_finish(sheet->target, &key, sheet->row.lines, r);
}

/* ---- the survey ---- */

static enum read_result read_header(struct sheet *sheet) {
    struct lines *l = sheet->row.lines;
    char separator = sheet->dialect.separator;
    enum read_result result = skip_to_line(l, sheet->header_line);
    if (result) return result;

    sheet->header = xstrdup(l->text);
    sheet->quotes_all = *l->text == '"' && l->text[l->len - 1] == '"';
    result = csv_row_split(&sheet->row, (struct csv_dialect){separator, .has_spaces = true});
    if (result) return result;

    /* A quoted name may have a separator and a space in it, as in "Price, net". */
    bool is_quoted = false;
    for (const char *at = sheet->header; *at; at++) {
        is_quoted ^= *at == '"';
        sheet->dialect.has_spaces |= !is_quoted && at[0] == separator && at[1] == ' ';
    }
    sheet->header_end = l->number;
    return sheet_columns_name(sheet);
}

static void count_forms(struct sheet *sheet) {
    for (int i = 0; i < count_cells(sheet); i++) {
        struct sheet_column *column = &sheet->columns.at[i];
        struct kstr text = sheet_cell_trim(csv_row_text(&sheet->row, i));
        enum cell_form form = sheet_cell_form(text);
        if (!column->counts[form]++) column->first_lines[form] = sheet->row.line;

        if (!column->unclear_line && !choose_mark(sheet, text, form)) {
            column->unclear_line = sheet->row.line;
            snprintf(column->unclear, sizeof column->unclear, "%.*s", text.len, text.s);
        }
    }
}

/* Half a sheet in the topic would be worse than none. */
static enum read_result refuse_unclear_numbers(struct sheet *sheet) {
    vec_each (column, &sheet->columns) {
        if (!sheet->decimal_mark && column->type == COLUMN_NUMBER && column->unclear_line)
            return lines_fail(sheet->row.lines, "line %lld: " UNCLEAR, (long long)column->unclear_line,
                              column->unclear, CSV_SHOWN, column->name);
    }
    return READ_OK;
}

enum read_result sheet_survey(struct sheet *sheet) {
    struct lines *l = sheet->row.lines;
    enum read_result result = sheet_find_header(&sheet->row, &sheet->dialect.separator, &sheet->header_line);
    if (result) return result;

    lines_look_ahead(l);
    l->max_wait_ms = PRODUCE_PIPE_MAX_WAIT_MS;
    result = read_header(sheet);
    while (result <= READ_BAD_RECORD)
        if (!(result = read_row(sheet))) count_forms(sheet);
    lines_rewind(l);

    if (result == READ_FAILED) return result;
    return sheet_columns_choose_types(sheet) ?: refuse_unclear_numbers(sheet);
}
