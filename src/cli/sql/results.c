/* Values have PostgreSQL's text forms. CSV follows the console's rules (console/pages/csv.js): null is an
 * empty cell without quotes, and a text that a spreadsheet would take for a formula gets an apostrophe in
 * front. JSON is an object for each row, on a line of its own. */
#include "cli/sql/results.h"

#include <ctype.h>
#include <stdio.h>

#include "base/mem.h"
#include "cli/text.h"

/* the limits of one page of a table; the next page repeats the headings */
enum { PAGE_ROWS = 10000, PAGE_BYTES = 64 << 20 };

void results_init(struct results *results, enum results_format format) {
    *results = (struct results){.format = format};
    strbuf_init(&results->line, PRINTABLE_MAX);
    strbuf_init(&results->cell, PRINTABLE_MAX);
}

void results_free(struct results *results) {
    results_end(results, false);
    strbuf_free(&results->line);
    strbuf_free(&results->cell);
}

static char category_of(uint32_t type) { return sql_type_by_oid(type)->category; }

/* It lives until the next call. Null: the value is. */
static struct kstr text_of(struct results *results, uint32_t type, const struct sql_value *value,
                           const struct sql_context *context) {
    if (value->is_null) return KSTR_NULL;

    strbuf_reset(&results->cell);
    sql_value_write(type, SQL_FORMAT_TEXT, value, context, &results->cell);
    results->line.failed |= !strbuf_ok(&results->cell);
    return (struct kstr){strbuf_str(&results->cell), (int32_t)results->cell.len};
}

/* ---- tables ---- */

static void add_heading(struct results *results, const struct sql_result_column *column) {
    struct strbuf heading;
    strbuf_init(&heading, PRINTABLE_MAX);

    /* A table takes a first "-" as the mark of a column of numbers. */
    if (category_of(column->type.oid) == 'N' || column->name[0] == '-') strbuf_adds(&heading, "-");
    add_printable(&heading, column->name, strlen(column->name), "");
    vec_push(&results->headings, xstrdup(strbuf_str(&heading)));
    strbuf_free(&heading);
}

static void add_table_row(struct results *results, const struct sql_description *rows,
                          const struct sql_value *values, const struct sql_context *context) {
    if (!rows->columns_n) return;

    if (results->page.cells.n / rows->columns_n == PAGE_ROWS || results->page_bytes > PAGE_BYTES) {
        table_print(&results->page);
        putchar('\n');
        results->page_bytes = 0;
        results->has_printed = true;
    }

    for (int i = 0; i < rows->columns_n; i++) {
        struct kstr text = text_of(results, rows->columns[i].type.oid, &values[i], context);
        table_adds(&results->page, text.len < 0 ? KSTR("NULL") : text);
        if (text.len > 0) results->page_bytes += (size_t)text.len;
    }
}

static int count_characters(const char *text) {
    int n = 0;
    for (; *text; text++) n += ((uint8_t)*text & 0xC0) != 0x80;
    return n;
}

/* Row -1 has the headings. */
static const char *cell_at(const struct table *page, int row, int column) {
    if (row >= 0) return page->cells.at[row * page->columns + column];
    return page->headings[column] + (page->headings[column][0] == '-');
}

/* Continues below the earlier rows, without new headings. A column only gets wider. */
static void continue_table(struct results *results) {
    struct table *page = &results->page;
    int first = results->widths.n ? 0 : -1, rows = page->cells.n / page->columns;
    while (results->widths.n < page->columns) vec_push(&results->widths, 0);

    for (int row = first; row < rows; row++) {
        for (int i = 0; i < page->columns; i++) {
            int width = count_characters(cell_at(page, row, i));
            if (width > results->widths.at[i]) results->widths.at[i] = width;
        }
    }

    for (int row = first; row < rows; row++) {
        for (int i = 0; i < page->columns; i++) {
            const char *cell = cell_at(page, row, i);
            bool is_number = page->headings[i][0] == '-', is_last = i == page->columns - 1;
            int pad = results->widths.at[i] - count_characters(cell);
            printf("%*s%s%*s%s", is_number ? pad : 0, "", cell, is_number || is_last ? 0 : pad, "",
                   is_last ? "\n" : "  ");
        }
    }
    table_free(page);
    results->page_bytes = 0;
    results->has_printed = true;
}

/* ---- CSV ---- */

/* text: ends with a NUL. is_free_text: it is no number or time, whose minus must stay as it is. */
static void add_csv_cell(struct strbuf *line, int column, struct kstr text, bool is_free_text) {
    if (column) strbuf_adds(line, ",");
    if (text.len < 0) return;

    char first = text.s[strspn(text.s, "'")];
    bool is_guarded = is_free_text && first && strchr("=+-@\t\r", first);
    if (text.len && !is_guarded && !strpbrk(text.s, ",;\t\"\r\n")) {
        strbuf_adds(line, text.s);
        return;
    }

    strbuf_adds(line, is_guarded ? "\"'" : "\"");
    const char *rest = text.s;
    for (const char *quote; (quote = strchr(rest, '"')); rest = quote + 1) {
        strbuf_add(line, rest, (size_t)(quote - rest));
        strbuf_adds(line, "\"\"");
    }
    strbuf_adds(line, rest);
    strbuf_adds(line, "\"");
}

/* ---- JSON ---- */

static void add_json_value(struct results *results, uint32_t type, const struct sql_value *value,
                           const struct sql_context *context) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    struct strbuf *line = &results->line;

    if (value->is_null) {
        strbuf_adds(line, "null");
    } else if (type == SQL_BOOL) {
        strbuf_adds(line, value->boolean ? "true" : "false");
    } else if (info->storage == SQL_STORE_ARRAY) {
        strbuf_adds(line, "[");
        for (int32_t i = 0; i < value->array.n; i++) {
            if (i) strbuf_adds(line, ",");
            add_json_value(results, info->element, &value->array.items[i], context);
        }
        strbuf_adds(line, "]");
    } else if (type == SQL_JSON || type == SQL_JSONB) {
        text_of(results, type, value, context);
        for (char *c = results->cell.s; c && (c = strpbrk(c, "\r\n"));)
            *c = ' '; /* they lie between tokens */
        strbuf_adds(line, strbuf_str(&results->cell));
    } else {
        /* NaN and Infinity are no numbers of JSON's. */
        struct kstr text = text_of(results, type, value, context);
        if (info->category == 'N' && !sql_type_names_object(type) &&
            isdigit((uint8_t)text.s[text.s[0] == '-']))
            strbuf_adds(line, text.s);
        else
            json_quote(line, text.s, (size_t)text.len, ESCAPES_DEFAULT);
    }
}

static void add_json_row(struct results *results, const struct sql_description *rows,
                         const struct sql_value *values, const struct sql_context *context) {
    strbuf_adds(&results->line, "{");
    for (int i = 0; i < rows->columns_n; i++) {
        if (i) strbuf_adds(&results->line, ",");
        json_quote(&results->line, rows->columns[i].name, strlen(rows->columns[i].name), ESCAPES_DEFAULT);
        strbuf_adds(&results->line, ":");
        add_json_value(results, rows->columns[i].type.oid, &values[i], context);
    }
    strbuf_adds(&results->line, "}");
}

/* ---- all of them ---- */

static bool print_line(struct strbuf *line) {
    strbuf_adds(line, "\n");
    bool fits = strbuf_ok(line);
    if (fits) fwrite(line->s, 1, line->len, stdout);
    strbuf_reset(line);
    return fits;
}

void results_begin(struct results *results, const struct sql_description *rows) {
    results->has_printed = results->format != RESULTS_TABLE;
    if (results->format == RESULTS_TABLE) {
        for (int i = 0; i < rows->columns_n; i++) add_heading(results, &rows->columns[i]);
        table_init(&results->page, (const char *const *)results->headings.at, rows->columns_n);
    } else if (results->format == RESULTS_CSV) {
        for (int i = 0; i < rows->columns_n; i++)
            add_csv_cell(&results->line, i, kstr_of(rows->columns[i].name), true);
        print_line(&results->line);
    }
}

bool results_add(struct results *results, const struct sql_description *rows, const struct sql_value *values,
                 const struct sql_context *context) {
    strbuf_reset(&results->line);
    if (results->format == RESULTS_TABLE) {
        add_table_row(results, rows, values, context);
        return strbuf_ok(&results->line);
    }

    if (results->format == RESULTS_JSON) add_json_row(results, rows, values, context);
    for (int i = 0; results->format == RESULTS_CSV && i < rows->columns_n; i++) {
        uint32_t type = rows->columns[i].type.oid;
        add_csv_cell(&results->line, i, text_of(results, type, &values[i], context),
                     category_of(type) == 'S');
    }
    return print_line(&results->line);
}

void results_flush(struct results *results) {
    if (results->page.cells.n) continue_table(results);
    fflush(stdout);
}

void results_end(struct results *results, bool is_complete) {
    if (is_complete && results->widths.n)
        continue_table(results);
    else if (is_complete && results->headings.n)
        table_print(&results->page);
    table_free(&results->page);
    results->page_bytes = 0;
    vec_free(&results->widths);

    vec_each (heading, &results->headings) free(*heading);
    vec_free(&results->headings);
}
