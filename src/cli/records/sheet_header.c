/* The separator is the one that gives the most rows the same number of cells. The header is the first row
 * that is no title. If that row has data, the sheet is refused: continuing would lose the rows up to some
 * later one. */
#include "cli/records/sheet_header.h"

#include <string.h>

#include "cli/records/produce.h"
#include "cli/records/sheet_number.h"

enum { ROWS_MAX = 50 };

struct row_shape {
    int64_t line;
    int cells, filled;
    int reach;        /* cells up to the last filled one */
    bool has_data;    /* a number or a date, which is no column's name */
    bool has_holes;   /* an empty cell after the first. pandas leaves the first name empty */
    bool is_prose;    /* a space follows a separator */
    bool follows_gap; /* an empty row comes before it */
};

/* The first rows that are not empty, as one separator splits them. */
struct sample {
    struct row_shape rows[ROWS_MAX];
    int n;
    int cells, votes; /* the most usual number of cells above one, and how many rows have it */
};

/* ---- sampling ---- */

static bool is_data(const char *text) {
    bool is_date = strspn(text, "0123456789-/.:") >= strlen("1/1/26") && *text >= '0' && *text <= '9';
    return is_date || sheet_cell_form(kstr_of(text)) > CELL_BOOLEAN;
}

static struct row_shape measure_row(struct csv_row *row) {
    struct row_shape shape = {row->line, row->cells.n};
    for (int i = 0; i < row->cells.n; i++) {
        const char *text = csv_row_trim(row, i);
        if (!*text) continue;

        shape.has_holes |= i > 1 && shape.reach < i;
        shape.filled++;
        shape.reach = i + 1;
        shape.has_data |= is_data(text);
    }
    return shape;
}

static void count_votes(struct sample *sample) {
    for (int i = 0; i < sample->n; i++) {
        int cells = sample->rows[i].cells, votes = 0;
        for (int k = 0; k < sample->n; k++) votes += sample->rows[k].cells == cells;
        if (cells == 1 || votes < sample->votes) continue;

        sample->cells = cells;
        sample->votes = votes;
    }

    /* A sheet of one column may have the character in a few of its cells. */
    int first = 0, split = 0;
    while (first < sample->n && sample->rows[first].cells != sample->cells) first++;
    for (int i = first; i < sample->n; i++) split += sample->rows[i].cells > 1;
    if (first && (split < 2 || 2 * split <= sample->n - first)) sample->cells = sample->votes = 0;
}

/* max_wait_ms: how long to wait for a pipe once two rows are there. READ_FAILED: a line cannot be read. */
static enum read_result take_sample(struct csv_row *row, char separator, int64_t first_line, int max_wait_ms,
                                    struct sample *sample) {
    struct lines *l = row->lines;
    enum read_result result = READ_OK;
    bool follows_gap = false;
    *sample = (struct sample){0};
    lines_look_ahead(l);

    while (sample->n < ROWS_MAX && !(result = lines_next(l))) {
        if (l->number < first_line) continue;
        bool is_prose = strstr(l->text, (char[]){separator, ' ', 0});

        /* With the wrong separator, quotes are out of place. */
        struct row_shape shape = {l->number, .cells = 1, .filled = 1, .reach = 1};
        if (!csv_row_split(row, (struct csv_dialect){separator, .has_spaces = true}))
            shape = measure_row(row);
        shape.is_prose = is_prose;
        shape.follows_gap = follows_gap;
        follows_gap = !shape.filled;
        if (!shape.filled) continue;

        sample->rows[sample->n++] = shape;
        if (sample->n == 2) l->max_wait_ms = max_wait_ms;
    }

    lines_rewind(l);
    count_votes(sample);
    return result == READ_FAILED ? result : READ_OK;
}

/* ---- titles ---- */

static int table_width(const struct sample *sample) {
    int width = 1;
    for (int i = 0; i < sample->n; i++)
        if (sample->rows[i].cells == sample->cells && sample->rows[i].reach > width)
            width = sample->rows[i].reach;
    return width;
}

static bool is_title(const struct sample *sample, int index) {
    const struct row_shape *row = &sample->rows[index];
    int width = table_width(sample);
    if (index + 1 == sample->n) return false;
    if (row->reach < width && (2 * row->filled <= width || row->has_data)) return true;

    /* A title with commas can look like a header. Then a better header must follow it. */
    const struct row_shape *next = row + 1;
    while (next + 1 < sample->rows + sample->n && 2 * next->filled <= width) next++;
    if (next + 1 == sample->rows + sample->n || next->has_data || next->reach < width) return false;

    bool is_set_apart = next->follows_gap && !next[1].follows_gap;
    int signs = is_set_apart + next[1].has_data +
                (row->reach != width || (row->has_holes && row->filled < next->filled));
    return signs >= 2;
}

/* Could the title be the header, and the header a row without numbers? */
static bool rivals_header(const struct row_shape *title, const struct row_shape *header) {
    return title->reach == header->reach && !title->has_holes && !title->has_data &&
           title->is_prose == header->is_prose;
}

enum read_result sheet_find_header(struct csv_row *row, char *separator, int64_t *line) {
    struct sample best = {0}, sample;

    /* At a tie the comma loses, because it is the likeliest within a cell. */
    for (const char *candidate = CSV_SEPARATORS; *candidate; candidate++) {
        bool is_first = *candidate == *CSV_SEPARATORS;
        if (take_sample(row, *candidate, *line, is_first ? PRODUCE_PIPE_MAX_WAIT_MS : 0, &sample))
            return READ_FAILED;

        bool wins_tie = sample.votes && sample.votes == best.votes && sample.cells >= best.cells;
        if (!is_first && sample.votes <= best.votes && !wins_tie) continue;
        best = sample;
        *separator = *candidate;
    }

    if (*line && (!best.n || best.rows->line != *line))
        return lines_fail(row->lines, "line %lld, which --header-line names, is empty or missing",
                          (long long)*line);
    if (*line) return READ_OK;
    if (!best.n) return READ_END;

    int header = 0;
    while (is_title(&best, header)) header++;
    *line = best.rows[header].line;
    for (const struct row_shape *title = best.rows; title < best.rows + header; title++)
        if (rivals_header(title, &best.rows[header]))
            return lines_fail(row->lines,
                              "the header may be in line %lld or in line %lld; specify --header-line",
                              (long long)title->line, (long long)*line);
    if (!best.rows[header].has_data) return READ_OK;

    return lines_fail(
        row->lines,
        "the CSV has no header with a column's name in each cell: line %lld has numbers or dates. "
        "Add a row of names, specify the header with --header-line, or omit -f csv to send each line "
        "unchanged",
        (long long)*line);
}
