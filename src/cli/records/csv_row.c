#include "cli/records/csv_row.h"

#include <string.h>

#include "cli/records/produce.h"

enum { CELLS_MAX = 1 << 16 };

void csv_row_init(struct csv_row *row, struct lines *lines) {
    *row = (struct csv_row){.lines = lines};
    strbuf_init(&row->bytes, PRODUCE_LINE_MAX);
}

void csv_row_free(struct csv_row *row) {
    vec_free(&row->cells);
    strbuf_free(&row->bytes);
}

static const char *line_end(const struct csv_row *row) { return row->lines->text + row->lines->len; }

static const char *skip_spaces(const char *at) { return at + strspn(at, " "); }

/* Appends the cell whose opening quote is at *at, and moves behind its closing one. */
static enum read_result read_quoted(struct csv_row *row, const char **at, bool may_span_lines) {
    struct lines *l = row->lines;

    for (const char *p = *at + 1;;) {
        const char *quote = memchr(p, '"', (size_t)(line_end(row) - p));
        strbuf_add(&row->bytes, p, (size_t)((quote ? quote : line_end(row)) - p));
        if (quote && quote[1] != '"') {
            *at = quote + 1;
            return READ_OK;
        }
        if (quote) {
            strbuf_adds(&row->bytes, "\"");
            p = quote + 2;
            continue;
        }

        strbuf_adds(&row->bytes, l->ending);
        enum read_result result = may_span_lines ? lines_next(l) : READ_END;
        if (result == READ_END)
            return lines_fail(l, "line %lld: a quote is not closed", (long long)row->line);
        if (result) return result;
        p = l->text;
    }
}

static void add_cell(struct csv_row *row, struct csv_cell cell) {
    vec_push(&row->cells, cell);
    strbuf_add(&row->bytes, "", 1);
}

enum read_result csv_row_split(struct csv_row *row, struct csv_dialect dialect) {
    struct lines *l = row->lines;
    row->line = l->number;
    row->cells.n = 0;
    strbuf_reset(&row->bytes);

    for (const char *at = l->text;; at++) {
        if (dialect.has_spaces) at = skip_spaces(at);
        size_t start = row->bytes.len;
        bool is_quoted = *at == '"';
        if (is_quoted) {
            enum read_result result = read_quoted(row, &at, !dialect.has_one_line);
            if (result) return result;
            at = skip_spaces(at);
            if (at < line_end(row) && *at != dialect.separator)
                return lines_fail(l,
                                  "line %lld: text follows a closing quote; double the quotes within a cell",
                                  (long long)l->number);
        } else {
            const char *end = memchr(at, dialect.separator, (size_t)(line_end(row) - at)) ?: line_end(row);
            strbuf_add(&row->bytes, at, (size_t)(end - at));
            at = end;
        }

        size_t len = row->bytes.len - start;
        add_cell(row, (struct csv_cell){start, len, !is_quoted && !len});
        if (!strbuf_ok(&row->bytes) || row->cells.n > CELLS_MAX)
            return lines_fail(
                l,
                "line %lld: the row is too large for this command, whose limits are 1 GiB and 65,536 cells",
                (long long)row->line);
        if (at == line_end(row)) return READ_OK;
    }
}

const char *csv_row_trim(struct csv_row *row, int index) {
    char *text = row->bytes.s + row->cells.at[index].at;
    size_t n = strlen(text);
    while (n && (text[n - 1] == ' ' || text[n - 1] == '\t')) text[--n] = 0;
    return text + strspn(text, " \t");
}

enum read_result csv_row_next(struct csv_row *row, struct csv_dialect dialect, const char *header) {
    struct lines *l = row->lines;
    enum read_result result;

    while (!(result = lines_next(l))) {
        bool is_empty = strspn(l->text, (char[]){dialect.separator, ' ', 0}) == l->len;
        if (header && !strcmp(l->text, header))
            lines_notice(l, "line %lld repeats the header, and is not sent", (long long)l->number);
        else if (!is_empty)
            return csv_row_split(row, dialect);
    }
    return result;
}

enum read_result csv_row_check_width(struct csv_row *row, int least, int most) {
    int filled = row->cells.n;
    while (filled > most && row->cells.at[filled - 1].is_null) filled--;
    if (filled >= least && filled <= most) return READ_OK;

    return lines_reject(row->lines, "the row has %d cell%s, but the header has %d", filled,
                        filled == 1 ? "" : "s", most);
}
