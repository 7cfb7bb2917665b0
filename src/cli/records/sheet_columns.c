/* A type belongs to a whole column, so that 12 stays text beside 007. The decimal mark belongs to the whole
 * sheet, so that 19,99 in one column shows what 1.234 means in another. */
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "cli/records/produce_sheet.h"

enum { LISTED_BYTES = 200 }; /* a message cuts its list of column names at about this length */

/* "id (number), customer, …". The caller frees it. */
static struct strbuf list_columns(struct sheet *sheet) {
    static const char suffixes[][12] = {
        [COLUMN_TEXT] = " (text)", [COLUMN_NUMBER] = " (number)", [COLUMN_BOOLEAN] = " (boolean)"};
    struct strbuf list;
    strbuf_init(&list, LINES_WHY);

    vec_each (column, &sheet->columns) {
        if (!column->is_named && !column->type) continue;
        if (list.len) strbuf_adds(&list, ", ");
        if (list.len > LISTED_BYTES) {
            strbuf_adds(&list, "…");
            break;
        }
        strbuf_addf(&list, "%.*s%s", CSV_SHOWN, column->name, suffixes[column->type]);
    }
    return list;
}

/* ---- names ---- */

/* The exact name counts before one in other letter case. -1: there is neither. */
static int find_column(const struct sheet *sheet, const char *name) {
    int found = -1;
    for (int i = 0; i < sheet->columns.n; i++) {
        if (!strcmp(sheet->columns.at[i].name, name)) return i;
        if (!strcasecmp(sheet->columns.at[i].name, name)) found = i;
    }
    return found;
}

static enum read_result find_for_option(struct sheet *sheet, const char *option, const char *name,
                                        int *index) {
    *index = find_column(sheet, name);
    if (*index >= 0) return READ_OK;

    struct strbuf list = list_columns(sheet);
    lines_fail(sheet->row.lines, "%s: there is no column '%.*s'; line %lld has %s", option, CSV_SHOWN, name,
               (long long)sheet->header_line, strbuf_str(&list));
    strbuf_free(&list);
    return READ_FAILED;
}

static const struct schema_field *find_field(const struct schema_outline *outline, const char *name) {
    const struct schema_field *found = NULL;
    for (int i = 0; i < outline->fields_n; i++) {
        struct kstr own = outline->fields[i].name;
        if (kstr_is(own, name)) return &outline->fields[i];
        if ((size_t)own.len == strlen(name) && !strncasecmp(own.s, name, strlen(name)))
            found = &outline->fields[i];
    }
    return found;
}

static enum column_type type_of_field(const struct schema_field *field) {
    switch (field->kind) {
    case OUTLINE_BOOLEAN: return COLUMN_BOOLEAN;
    case OUTLINE_INT16:
    case OUTLINE_INT32:
    case OUTLINE_INT64:
    case OUTLINE_UINT64:
    case OUTLINE_FLOAT:
    case OUTLINE_DOUBLE:
    case OUTLINE_DECIMAL: return COLUMN_NUMBER;
    case OUTLINE_NESTED:
    case OUTLINE_DATE_MESSAGE:
    case OUTLINE_DECIMAL_MESSAGE: return COLUMN_UNKNOWN;
    default: return COLUMN_TEXT; /* times too: a number in a sheet may count days, seconds or milliseconds */
    }
}

static enum read_result add_column(struct sheet *sheet, const char *name) {
    struct sheet_column column = {.is_named = *name, .field = find_field(&sheet->target->value, name)};
    if (column.field) {
        column.name = xstrndup(column.field->name.s, (size_t)column.field->name.len);
        column.type = type_of_field(column.field);
        column.is_declared = column.type != COLUMN_UNKNOWN;
    } else {
        column.name = *name ? xstrdup(name) : xasprintf("column%d", sheet->columns.n + 1);
    }
    vec_push(&sheet->columns, column);
    if (*name) sheet->named_width = sheet->columns.n;

    if (find_column(sheet, column.name) == sheet->columns.n - 1) return READ_OK;
    return lines_fail(sheet->row.lines, "line %lld has the column '%.*s' twice",
                      (long long)sheet->header_line, CSV_SHOWN, column.name);
}

enum read_result sheet_columns_name(struct sheet *sheet) {
    for (int i = 0; i < sheet->row.cells.n; i++)
        if (add_column(sheet, csv_row_trim(&sheet->row, i))) return READ_FAILED;

    for (int i = 0; i < sheet->options->text_columns.n; i++) {
        int index;
        if (find_for_option(sheet, "--text-column", sheet->options->text_columns.at[i], &index))
            return READ_FAILED;
        sheet->columns.at[index].type = COLUMN_TEXT;
        sheet->columns.at[index].is_declared = true;
    }

    const char *key = sheet->target->key_column, *constant = sheet->options->constant_key;
    if (key) return find_for_option(sheet, "--key-column", key, &sheet->key);
    if (!constant || find_column(sheet, constant) < 0) return READ_OK;

    /* Compaction would keep only the last row. */
    return lines_fail(
        sheet->row.lines,
        "--key would give every row the same key, '%.*s'; use --key-column to take the keys from that column",
        CSV_SHOWN, constant);
}

/* ---- types ---- */

static enum column_type guess_type(const int64_t counts[CELL_FORMS]) {
    int64_t numbers = counts[CELL_INTEGER] + counts[CELL_POINT] + counts[CELL_COMMA] + counts[CELL_AMBIGUOUS];
    if (counts[CELL_CODE]) return COLUMN_TEXT;
    if (numbers && numbers >= counts[CELL_TEXT] + counts[CELL_BOOLEAN]) return COLUMN_NUMBER;
    if (numbers || counts[CELL_TEXT] || counts[CELL_GROUPED]) return COLUMN_TEXT;
    return counts[CELL_BOOLEAN] ? COLUMN_BOOLEAN : COLUMN_UNKNOWN;
}

static const struct sheet_column *find_numbers(struct sheet *sheet, enum cell_form form) {
    vec_each (column, &sheet->columns)
        if (column->type == COLUMN_NUMBER && column->counts[form]) return column;
    return NULL;
}

/* A mark that is unusual for the separator may be none: "1,2" can be a list, and 31.12 a day. So it does not
 * decide what 1.250 means in another column. */
static enum read_result refuse_doubtful_mark(struct sheet *sheet) {
    bool is_comma = sheet->decimal_mark == ',';
    if (sheet->dialect.separator != (is_comma ? ',' : ';')) return READ_OK;

    vec_each (column, &sheet->columns) {
        if (column->type != COLUMN_NUMBER || column->counts[is_comma ? CELL_COMMA : CELL_POINT]) continue;
        if (column->counts[CELL_AMBIGUOUS])
            return lines_fail(sheet->row.lines,
                              "line %lld: the column '%.*s' may have a whole number or a fraction; specify "
                              "`--decimal point` or `--decimal comma`",
                              (long long)column->first_lines[CELL_AMBIGUOUS], CSV_SHOWN, column->name);
    }
    return READ_OK;
}

enum read_result sheet_columns_choose_types(struct sheet *sheet) {
    vec_each (column, &sheet->columns)
        if (!column->is_declared) column->type = guess_type(column->counts);
    if (sheet->decimal_mark) return READ_OK;

    const struct sheet_column *point = find_numbers(sheet, CELL_POINT),
                              *comma = find_numbers(sheet, CELL_COMMA);
    if (point && comma)
        return lines_fail(
            sheet->row.lines,
            "line %lld has a decimal point in the column '%.*s', and line %lld a decimal comma in '%.*s'; "
            "specify `--decimal point` or `--decimal comma`, or name a --text-column",
            (long long)point->first_lines[CELL_POINT], CSV_SHOWN, point->name,
            (long long)comma->first_lines[CELL_COMMA], CSV_SHOWN, comma->name);

    if (!point && !comma) return READ_OK;

    sheet->decimal_mark = point ? '.' : ',';
    return refuse_doubtful_mark(sheet);
}

void sheet_columns_notice(struct sheet *sheet) {
    struct strbuf list = list_columns(sheet);
    const struct lines *l = sheet->row.lines;

    if (sheet->target->value_id)
        lines_notice(l, "each row is encoded with schema %d", sheet->target->value_id);
    else
        lines_notice(l, "each row becomes a JSON object: %s", strbuf_str(&list));
    if (sheet->decimal_mark == ',' && !sheet->options->decimal_mark)
        lines_notice(l, "numbers are read with a decimal comma");
    if (sheet->header_line > 1 && !sheet->options->header_line)
        lines_notice(l, "the header is in line %lld; the lines above it are skipped",
                     (long long)sheet->header_line);
    strbuf_free(&list);
}
