/* The files of `ottla produce`: any bytes are read as CSV and as JSON, or refused with a reason, and a second
 * pass finds what the first has found. */
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "cli/records/produce_csv.h"
#include "cli/records/produce_json.h"
#include "cli/records/produce_sheet.h"
#include "fuzz.h"

enum { RECORDS_MAX = 1000 }; /* gzip makes many of little */

/* Returns the bytes of the values. */
static size_t read_all(struct lines *l, bool is_csv) {
    struct produce_record r;
    struct csv_reader csv;
    struct json_reader json;
    char why[PRODUCE_WHY];
    size_t bytes = 0;
    produce_record_init(&r);
    csv_reader_init(&csv, l);
    json_reader_init(&json, l);
    lines_look_ahead(l); /* which prints no notes */

    enum read_result result = READ_OK;
    for (int i = 0; i < RECORDS_MAX && result <= READ_BAD_RECORD; i++) {
        produce_record_reset(&r);
        result = is_csv ? csv_reader_next(&csv, &r) : json_reader_next(&json);
        if (!result && (is_csv || !produce_parse_json(&r, json.text, json.len, why))) bytes += r.value_len;
        ASSERT(result == READ_OK || result == READ_END || *l->why);
    }

    lines_rewind(l);
    json_reader_free(&json);
    csv_reader_free(&csv);
    produce_record_free(&r);
    return bytes;
}

/* Whatever the cells are, each row of a sheet is valid JSON. */
static void read_sheet(struct lines *l) {
    static const struct sheet_options options;
    static const struct object_target target;
    struct produce_record r;
    struct sheet sheet;
    produce_record_init(&r);
    sheet_init(&sheet, l, &options, &target);

    enum read_result result = sheet_survey(&sheet);
    ASSERT(result != READ_FAILED || *l->why);
    lines_look_ahead(l);
    for (int i = 0; i < RECORDS_MAX && result <= READ_BAD_RECORD; i++) {
        struct jvalue object;
        produce_record_reset(&r);
        result = sheet_next(&sheet, &r);
        int err = result ? 0 : jvalue_parse(r.value, r.value_len, &r.tree, &object, NULL);
        ASSERT(!err);
    }

    sheet_free(&sheet);
    produce_record_free(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char path[40];
    struct lines l;
    int fd = memfd_create("input", MFD_CLOEXEC);
    ssize_t written = write(fd, data, size);
    ASSERT(written == (ssize_t)size);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);

    lines_open(&l, path, &(struct lines_options){.needs_text = true});
    for (int is_csv = 0; is_csv < 2; is_csv++) {
        size_t first = read_all(&l, is_csv), second = read_all(&l, is_csv);
        ASSERT(first == second);
    }
    read_sheet(&l);
    lines_close(&l);
    close(fd);
    return 0;
}
