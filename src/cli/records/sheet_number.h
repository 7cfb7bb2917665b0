/* Numbers as spreadsheets show them: 1234.5, 1,234.50, 1.234,50, 1 234,50, 1'234.50, 1,5E+03. Pure. */
#ifndef OTTLA_CLI_RECORDS_SHEET_NUMBER_H
#define OTTLA_CLI_RECORDS_SHEET_NUMBER_H

#include "base/kstr.h"

enum { SHEET_NUMBER_MAX = 400 }; /* bytes of a cell; a longer one is text */

struct sheet_number {
    char json[SHEET_NUMBER_MAX + 2]; /* with all the digits of the cell's fraction */
    int len;
    bool has_fraction, has_groups;
    bool may_be_code; /* a number would lose something of it: 007, +4930123, 12E3 */
};

/* mark: the decimal separator, '.' or ','. false: with that, the text is no number. */
bool sheet_number_parse(struct kstr text, char mark, struct sheet_number *number);

enum cell_form {
    CELL_EMPTY,
    CELL_TEXT,
    CELL_BOOLEAN,
    CELL_CODE,
    CELL_INTEGER,
    CELL_GROUPED,   /* 1.234.567, which may also be an address or a phone number */
    CELL_POINT,     /* 19.99 */
    CELL_COMMA,     /* 19,99 */
    CELL_AMBIGUOUS, /* 1.234 or 1,234: its value depends on the mark */
    CELL_FORMS
};

/* The cell without the blanks around it, as both other functions expect it. */
struct kstr sheet_cell_trim(struct kstr text);
enum cell_form sheet_cell_form(struct kstr text);

#endif
