/* A value continues on the next line only within an array, or after a line that is just `{`. Otherwise one
 * line with a missing bracket would swallow the good ones after it. */
#include "cli/records/produce_json.h"

#include "cli/records/produce.h"

void json_reader_init(struct json_reader *j, struct lines *lines) {
    *j = (struct json_reader){.lines = lines};
    strbuf_init(&j->joined, PRODUCE_LINE_MAX);
}

void json_reader_free(struct json_reader *j) { strbuf_free(&j->joined); }

static bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\r'; }

static void skip_blanks(struct json_reader *j) {
    while (j->at < j->end && is_blank(*j->at)) j->at++;
}

static enum read_result next_line(struct json_reader *j) {
    enum read_result result = lines_next(j->lines);
    if (result) return result;

    j->at = j->lines->text;
    j->end = j->at + j->lines->len;
    skip_blanks(j);
    return READ_OK;
}

/* Is the rest of the line this character alone? */
static bool is_alone(const struct json_reader *j, char c) {
    const char *end = j->end;
    while (end > j->at && is_blank(end[-1])) end--;
    return end - j->at == 1 && *j->at == c;
}

/* Moves to the end of the value or of the line. *depth: its open brackets. false: a string is not closed. */
static bool scan_line(struct json_reader *j, int64_t *depth) {
    for (; j->at < j->end; j->at++) {
        char c = *j->at;
        if (!*depth && (c == ',' || c == ']')) break;

        if (c == '"') {
            for (j->at++; j->at < j->end && *j->at != '"'; j->at++) j->at += *j->at == '\\';
            if (j->at >= j->end) return false;
        } else if (c == '{' || c == '[') {
            ++*depth;
        } else if ((c == '}' || c == ']') && *depth && !--*depth) {
            j->at++;
            break;
        }
    }
    return true;
}

/* Reads the value that begins here, over as many lines as it has. */
static enum read_result read_value(struct json_reader *j) {
    struct lines *l = j->lines;
    strbuf_reset(&j->joined);

    for (int64_t depth = 0;;) {
        const char *from = j->at;
        if (!scan_line(j, &depth))
            return lines_fail(l, "line %lld: a string is not closed", (long long)l->number);
        strbuf_add(&j->joined, from, (size_t)(j->at - from));
        if (!strbuf_ok(&j->joined))
            return lines_fail(l, "line %lld: the record is too large for this command, whose limit is 1 GiB",
                              (long long)j->line);
        if (!depth) break;

        strbuf_adds(&j->joined, "\n");
        enum read_result result = next_line(j);
        if (result == READ_END)
            return lines_fail(l, "the input ends within the JSON that begins in line %lld",
                              (long long)j->line);
        if (result) return result;
    }

    j->text = j->joined.s;
    j->len = j->joined.len;
    return READ_OK;
}

static enum read_result take_line(struct json_reader *j) {
    j->text = j->at;
    j->len = (size_t)(j->end - j->at);
    j->at = j->end;
    return READ_OK;
}

static bool begins_records(const struct json_reader *j) {
    if (*j->at != '[' || j->has_values_by_line) return false;
    return !j->takes_array || !j->takes_array(j->ctx, j->at, (size_t)(j->end - j->at));
}

enum read_result json_reader_next(struct json_reader *j) {
    struct lines *l = j->lines;

    for (;; j->at++) {
        j->item = 0;
        for (skip_blanks(j); j->at == j->end;) {
            enum read_result result = next_line(j);
            if (result == READ_END && j->array_line)
                return lines_fail(l, "the input ends within the array that begins in line %lld",
                                  (long long)j->array_line);
            if (result) return result;

            j->line = l->number;
            if (j->at == j->end && j->gives_blank_lines && !j->array_line) return take_line(j);
        }
        j->line = l->number;

        if (j->array_line) {
            if (*j->at == ']') j->array_line = 0;
            if (*j->at == ']' || *j->at == ',') continue;
            j->items++;
            if (j->line == j->array_line) j->item = j->items;
            return read_value(j);
        }
        if (!begins_records(j)) break;
        j->array_line = l->number;
    }

    if (is_alone(j, '{')) return read_value(j);
    if (is_alone(j, '[') && j->takes_array)
        return lines_fail(l,
                          "the input has a multi-line array, which could be one value or many; put each "
                          "value on one line, as `jq -c` does, or send the file as one record with -f whole");
    j->has_values_by_line |= *j->at == '{' || j->takes_array; /* not for a title or a comment */
    return take_line(j);
}
