/* A sheet is a CSV file with the user's own columns. Each row becomes a JSON object.
 * docs/reference/develop/records.md has the rules. One owner. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_SHEET_H
#define OTTLA_CLI_RECORDS_PRODUCE_SHEET_H

#include "cli/records/csv_row.h"
#include "cli/records/produce_object.h"
#include "cli/records/sheet_number.h"

struct sheet_options {
    int64_t header_line;      /* 0: it is detected */
    char decimal_mark;        /* likewise */
    const char *constant_key; /* the value of --key, or NULL */
    VEC(const char *) text_columns;
};

enum column_type { COLUMN_UNKNOWN, COLUMN_TEXT, COLUMN_NUMBER, COLUMN_BOOLEAN };

struct sheet_column {
    char *name;
    bool is_named;                    /* by the header; otherwise after its position */
    const struct schema_field *field; /* the column's field in the value's schema, or NULL */
    enum column_type type;
    bool is_declared; /* its type is no guess */
    /* for each form of cell: how many the survey has seen, and the line of the first */
    int64_t counts[CELL_FORMS], first_lines[CELL_FORMS];
    char unclear[24];     /* the first whose value depends on the decimal mark */
    int64_t unclear_line; /* 0: there is none */
    bool has_noticed_text;
};

struct sheet {
    const struct sheet_options *options;
    const struct object_target *target;
    struct csv_row row; /* the last one */

    /* From the survey: */
    struct csv_dialect dialect;
    int64_t header_line, header_end; /* its first and last line */
    char *header;                    /* its first line; NULL: the file is empty */
    bool quotes_all;                 /* so "" is an empty cell like any other */
    VEC(struct sheet_column) columns;
    int named_width;   /* columns up to the last that has a name */
    int key;           /* its column; -1: there is none */
    char decimal_mark; /* 0: no cell has shown it */
};

/* Borrows all three. */
void sheet_init(struct sheet *sheet, struct lines *lines, const struct sheet_options *options,
                const struct object_target *target);
void sheet_free(struct sheet *sheet);
/* Looks ahead through the file for its columns and their types, and rewinds. After READ_FAILED no row may be
 * read. */
enum read_result sheet_survey(struct sheet *sheet);
/* Fills in a record that has been reset. */
enum read_result sheet_next(struct sheet *sheet, struct produce_record *r);

/* ---- sheet_columns.c, for produce_sheet.c ---- */

/* The last row is the header. */
enum read_result sheet_columns_name(struct sheet *sheet);
/* Once the cells are counted: chooses the types and the decimal mark. */
enum read_result sheet_columns_choose_types(struct sheet *sheet);
/* Tells the user what was chosen. */
void sheet_columns_notice(struct sheet *sheet);

#endif
