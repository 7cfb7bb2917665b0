/* The header is the first line that has a cell `value`, with any of the separators. A line further down must
 * also look like a header, or a file without one would lose its rows up to a cell that happens to say so.
 *
 * A cell that is empty and has no quotes is null. A row of such cells is no record. */
#include "cli/records/produce_csv.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"

enum { TITLE_LINES_MAX = 20, CELLS_MAX = 1 << 16, SHOWN = 60 /* bytes of a cell in a message */ };

static const char separators[] = ",;\t|";

struct csv_cell {
    size_t at, len; /* in `bytes` */
    bool is_null;
};

void csv_reader_init(struct csv_reader *c, struct lines *lines) {
    *c = (struct csv_reader){.lines = lines};
    strbuf_init(&c->bytes, PRODUCE_LINE_MAX);
}

void csv_reader_free(struct csv_reader *c) {
    free(c->header);
    vec_free(&c->cells);
    strbuf_free(&c->bytes);
}

/* ---- rows ---- */

static const char *line_end(const struct csv_reader *c) { return c->lines->text + c->lines->len; }

static const char *skip_spaces(const char *at) { return at + strspn(at, " "); }

/* Appends the cell whose opening quote is at *at, and moves behind its closing one. */
static enum read_result read_quoted(struct csv_reader *c, const char **at, bool may_span_lines) {
    struct lines *l = c->lines;

    for (const char *p = *at + 1;;) {
        const char *quote = memchr(p, '"', (size_t)(line_end(c) - p));
        strbuf_add(&c->bytes, p, (size_t)((quote ? quote : line_end(c)) - p));
        if (quote && quote[1] != '"') {
            *at = quote + 1;
            return READ_OK;
        }
        if (quote) {
            strbuf_adds(&c->bytes, "\"");
            p = quote + 2;
            continue;
        }

        strbuf_adds(&c->bytes, l->ending);
        enum read_result result = may_span_lines ? lines_next(l) : READ_END;
        if (result == READ_END) return lines_fail(l, "line %lld: a quote is not closed", (long long)c->line);
        if (result) return result;
        p = l->text;
    }
}

static void add_cell(struct csv_reader *c, struct csv_cell cell) {
    vec_push(&c->cells, cell);
    strbuf_add(&c->bytes, "", 1);
}

/* Splits the row that begins with the last line. */
static enum read_result split_row(struct csv_reader *c, char separator, bool is_header) {
    struct lines *l = c->lines;
    c->line = l->number;
    c->cells.n = 0;
    strbuf_reset(&c->bytes);

    for (const char *at = l->text;; at++) {
        if (is_header || c->has_spaces) at = skip_spaces(at);
        size_t start = c->bytes.len;
        bool is_quoted = *at == '"';
        if (is_quoted) {
            enum read_result result = read_quoted(c, &at, !is_header);
            if (result) return result;
            at = skip_spaces(at);
            if (at < line_end(c) && *at != separator)
                return lines_fail(l,
                                  "line %lld: text follows a closing quote; double the quotes within a cell",
                                  (long long)l->number);
        } else {
            const char *end = memchr(at, separator, (size_t)(line_end(c) - at)) ?: line_end(c);
            strbuf_add(&c->bytes, at, (size_t)(end - at));
            at = end;
        }

        size_t len = c->bytes.len - start;
        add_cell(c, (struct csv_cell){start, len, !is_quoted && !len});
        if (!strbuf_ok(&c->bytes) || c->cells.n > CELLS_MAX)
            return lines_fail(l, "line %lld: the row is too large", (long long)c->line);
        if (at == line_end(c)) return READ_OK;
    }
}

/* The text of a cell without the blanks around it, which are cut off in place. */
static const char *trimmed(struct csv_reader *c, int index) {
    char *text = c->bytes.s + c->cells.at[index].at;
    size_t n = strlen(text);
    while (n && (text[n - 1] == ' ' || text[n - 1] == '\t')) text[--n] = 0;
    return text + strspn(text, " \t");
}

/* ---- the header ---- */

/* CSV_COLUMNS: none has this name. */
static enum csv_column column_named(const char *name) {
    static const char names[CSV_COLUMNS][12] = {"key",  "value",    "headers", "partition",
                                                "time", "encoding", "offset"};
    if (!strcasecmp(name, "timestamp")) return CSV_TIME;

    enum csv_column column = 0;
    while (column < CSV_COLUMNS && strcasecmp(name, names[column]) != 0) column++;
    return column;
}

/* *widest: the most cells with text that a line above has had. */
static bool is_header(struct csv_reader *c, char separator, int *widest) {
    int filled = 0, known = 0;
    bool has_value = false;
    if (split_row(c, separator, true)) return false;

    for (int i = 0; i < c->cells.n; i++) {
        enum csv_column column = column_named(trimmed(c, i));
        filled += *trimmed(c, i) != 0;
        known += column < CSV_COLUMNS;
        has_value |= column == CSV_VALUE;
    }

    bool is_widest = filled > *widest;
    if (is_widest) *widest = filled;
    return has_value && (known > 1 || known == filled || is_widest);
}

static enum read_result take_header(struct csv_reader *c, char separator) {
    struct lines *l = c->lines;
    for (int column = 0; column < CSV_COLUMNS; column++) c->columns[column] = -1;

    for (int i = 0; i < c->cells.n; i++) {
        const char *name = trimmed(c, i);
        enum csv_column column = column_named(name);
        if (*name) c->width = i + 1;
        if (column == CSV_COLUMNS) {
            if (*name) lines_notice(l, "the column '%.*s' is ignored", SHOWN, name);
        } else if (c->columns[column] >= 0) {
            return lines_fail(l, "line %lld has the column '%s' twice", (long long)c->line, name);
        } else {
            c->columns[column] = i;
        }
    }

    c->separator = separator;
    c->has_spaces = strstr(l->text, (char[]){separator, ' ', 0}) != NULL;
    c->header = xstrdup(l->text);
    return READ_OK;
}

static enum read_result read_header(struct csv_reader *c) {
    struct lines *l = c->lines;
    int widest[sizeof separators] = {0};
    char first = 0; /* of the first line that has text */

    while (l->number <= TITLE_LINES_MAX) {
        enum read_result result = lines_next(l);
        if (result == READ_END && first) break;
        if (result) return result;

        for (size_t i = 0; separators[i]; i++) {
            if (!is_header(c, separators[i], &widest[i])) continue;
            if (first)
                lines_notice(l, "the header is in line %lld; the lines above it are skipped",
                             (long long)l->number);
            return take_header(c, separators[i]);
        }
        if (!first) first = l->text[strspn(l->text, " ,;\t|")];
        if (first == '{' || (first == '[' && strchr("{\n", *skip_spaces(l->text + 1) ?: '\n')))
            return lines_fail(l, "the input is JSON, not CSV: use -f json");
    }
    return lines_fail(l, "the CSV has no header with a column 'value'; add a first row like key,value, or "
                         "omit -f csv to send each line unchanged");
}

/* ---- records ---- */

/* NULL: the cell is null, or there is no such column. */
static const char *text_of(const struct csv_reader *c, enum csv_column column, size_t *len) {
    int index = c->columns[column];
    *len = 0;
    if (index < 0 || c->cells.at[index].is_null) return NULL;

    /* The export puts an apostrophe before what a spreadsheet would take for a formula. */
    const char *text = c->bytes.s + c->cells.at[index].at;
    size_t apostrophes = strspn(text, "'");
    bool is_guarded = apostrophes && text[apostrophes] && strchr("=+-@\t\r", text[apostrophes]);
    *len = c->cells.at[index].len - is_guarded;
    return text + is_guarded;
}

/* The cell of a column that holds no data of the record, trimmed; "" if it has none. */
static const char *word_of(struct csv_reader *c, enum csv_column column) {
    return c->columns[column] < 0 ? "" : trimmed(c, c->columns[column]);
}

static enum read_result take_place(struct csv_reader *c, struct produce_record *r) {
    const char *partition = word_of(c, CSV_PARTITION), *time = word_of(c, CSV_TIME);
    int64_t number = -1;

    if (*partition && produce_parse_number(kstr_of(partition), -1, INT32_MAX, &number))
        return lines_reject(c->lines, "the partition '%.*s' is not a whole number", SHOWN, partition);
    r->partition = (int32_t)number;

    const char *wrong = *time ? produce_parse_time(time, &r->timestamp) : NULL;
    if (wrong) return lines_reject(c->lines, "the time '%.*s' is unclear: %s", SHOWN, time, wrong);
    return READ_OK;
}

static enum read_result take_record(struct csv_reader *c, struct produce_record *r) {
    int filled = c->cells.n;
    while (filled > c->width && c->cells.at[filled - 1].is_null) filled--;
    if (filled != c->width)
        return lines_reject(c->lines, "the row has %d cell%s, but the header has %d", filled,
                            filled == 1 ? "" : "s", c->width);
    if (take_place(c, r)) return READ_BAD_RECORD;

    const char *encoding = word_of(c, CSV_ENCODING);
    if (strstr(encoding, "=cut")) return lines_reject(c->lines, PRODUCE_CUT);
    r->key = text_of(c, CSV_KEY, &r->key_len);
    r->value = text_of(c, CSV_VALUE, &r->value_len);
    r->key_schema.is_bytes = r->key && strstr(encoding, "key=base64");
    r->value_schema.is_bytes = r->value && strstr(encoding, "value=base64");

    char why[PRODUCE_WHY];
    if (produce_decode_cells(r, word_of(c, CSV_HEADERS), why)) return lines_reject(c->lines, "%s", why);

    if (!r->value && !c->has_tombstones)
        lines_notice(
            c->lines,
            "line %lld has no value; such rows are sent as tombstones (write \"\" for an empty string)",
            (long long)c->line);
    c->has_tombstones |= !r->value;
    return READ_OK;
}

/* Has the last line nothing but separators and spaces? */
static bool is_empty_row(const struct csv_reader *c) {
    return strspn(c->lines->text, (char[]){c->separator, ' ', 0}) == c->lines->len;
}

enum read_result csv_reader_next(struct csv_reader *c, struct produce_record *r) {
    struct lines *l = c->lines;
    enum read_result result = c->separator ? READ_OK : read_header(c);

    while (!result && !(result = lines_next(l))) {
        if (c->width > 1 && !strcmp(l->text, c->header)) /* of files that were joined */
            lines_notice(l, "line %lld repeats the header, and is not sent", (long long)l->number);
        else if (!is_empty_row(c))
            return split_row(c, c->separator, false) ?: take_record(c, r);
    }
    return result;
}
