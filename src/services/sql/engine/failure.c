/* An error has one of three origins:
 *
 *   a callback of ours      The message carries the whole struct sql_error. Keeping it beside the query would
 *                           not do: DuckDB drops the errors that it meets while it folds constants.
 *   error('SSSSS: text')    in the expression of a function's row
 *   DuckDB itself           Its codes are coarse, so words of the message choose the SQLSTATE. The message
 *                           speaks of the plan's text, which the user has not written, and is shown only if
 *                           $OTTLA_SQL_TRACE is set. */
#include "services/sql/engine/failure.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"

#define OURS "ottla error "

enum { ENCODED_MAX = 2 * sizeof(struct sql_error), STATE_LENGTH = 5 };

/* The first row that fits counts. */
static const struct translation {
    int code;                 /* 0: any */
    const char *words, *also; /* NULL: any message */
    const char *state, *message;
} translations[] = {
    {0, "max_temp_directory_size", NULL, "53400", "temporary file size exceeds the limit"},
    {0, "No space left", NULL, "53100", "could not write to file: No space left on device"},
    {DUCK_ERROR_RESOURCE_OUT_OF_MEMORY, NULL, NULL, "53200", "out of memory"},
    {0, "bad_alloc", NULL, "53200", "out of memory"},
    {0, "ivision by zero", NULL, "22012", "division by zero"},
    {0, "odulo by zero", NULL, "22012", "division by zero"},
    {0, "More than one row returned", NULL, "21000",
     "more than one row returned by a subquery used as an expression"},
    {0, "LIMIT", "negative", "2201W", "LIMIT must not be negative"},
    {0, "expression depth", NULL, "54001", "stack depth limit exceeded"},
    {0, "ntile must be greater", NULL, "22014", "argument of ntile must be greater than zero"},
    {0, "Invalid RANGE", NULL, "22013", "invalid preceding or following size in window function"},
    {0, "Invalid ROWS", NULL, "22013", "frame offset must not be negative"},
    {0, "Invalid GROUPS", NULL, "22013", "frame offset must not be negative"},
    {0, "Lists larger than", NULL, "54000", "array size exceeds the maximum allowed"},
    {DUCK_ERROR_INPUT_OBJECT_SIZE, NULL, NULL, "54000", "value is too large"},

    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "imestamp", NULL, "22008", "timestamp out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "nterval", NULL, "22008", "interval out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "Date", NULL, "22008", "date out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "INT16", NULL, "22003", "smallint out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "INT32", NULL, "22003", "integer out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, "INT64", NULL, "22003", "bigint out of range"},
    {DUCK_ERROR_INPUT_OUT_OF_RANGE, NULL, NULL, "22003", "value out of range: overflow"},

    {DUCK_ERROR_TYPE_CONVERSION, "destination type INT16", NULL, "22003", "smallint out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, "destination type INT32", NULL, "22003", "integer out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, "destination type INT64", NULL, "22003", "bigint out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, "destination type", NULL, "22003", "value out of range: overflow"},
    {DUCK_ERROR_TYPE_CONVERSION, "imestamp", NULL, "22008", "timestamp out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, "TIMESTAMP", NULL, "22008", "timestamp out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, "Date", NULL, "22008", "date out of range"},
    {DUCK_ERROR_TYPE_CONVERSION, NULL, NULL, "22000", "a value cannot be converted"},
    {DUCK_ERROR_INPUT_INVALID, NULL, NULL, "22023", "an argument has a value that is not allowed"},

    {0, "Non-constant", "correlated", "0A000",
     "this LIMIT or OFFSET is not supported in a correlated subquery"},
    {DUCK_ERROR_QUERY_BINDER, NULL, NULL, "0A000", "this form of query is not supported"},
    {DUCK_ERROR_QUERY_NOT_IMPLEMENTED, NULL, NULL, "0A000", "this form of query is not supported"},
    {DUCK_ERROR_CONFIGURATION_PERMISSION, NULL, NULL, "42501", "permission denied"},
    {DUCK_ERROR_IO_GENERAL, NULL, NULL, "58030", "could not read or write a file"},
    {0, NULL, NULL, "XX000", "the engine has failed to run this statement"},
};

int failure_cancelled(struct sql_error *error) {
    return sql_fail(error, "57014", "canceling statement due to user request");
}

void failure_raise(struct duck_error **failure, const struct sql_error *error) {
    /* What follows the ends of the texts is not initialized, and must not be sent. */
    struct sql_error clean;
    memset(&clean, 0, sizeof clean);
    memcpy(clean.state, error->state, sizeof clean.state);
    clean.location = error->location;
    snprintf(clean.message, sizeof clean.message, "%s", error->message);
    snprintf(clean.detail, sizeof clean.detail, "%s", error->detail);
    snprintf(clean.hint, sizeof clean.hint, "%s", error->hint);

    struct strbuf text;
    strbuf_init(&text, ENCODED_MAX);
    strbuf_adds(&text, OURS);
    base64_add(&text, &clean, sizeof clean);
    strbuf_adds(&text, ";");

    duck.error_info_set_code(*failure,
                             strbuf_ok(&text) ? DUCK_ERROR_INPUT_INVALID : DUCK_ERROR_RESOURCE_OUT_OF_MEMORY);
    duck.error_info_set_text(*failure, &(struct duck_str){text.s, text.len});
    strbuf_free(&text);
}

static bool read_our_error(const char *text, struct sql_error *error) {
    if (strncmp(text, OURS, strlen(OURS)) != 0) return false;
    text += strlen(OURS);

    struct strbuf bytes;
    strbuf_init(&bytes, ENCODED_MAX);
    bool is_intact = !base64_decode(text, strcspn(text, ";"), &bytes) && bytes.len == sizeof *error;
    if (is_intact) memcpy(error, bytes.s, sizeof *error);
    strbuf_free(&bytes);
    return is_intact;
}

static bool read_raised_error(const char *text, struct sql_error *error) {
    bool has_state = strspn(text, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == STATE_LENGTH &&
                     !strncmp(text + STATE_LENGTH, ": ", 2);
    if (!has_state) return false;

    char state[STATE_LENGTH + 1] = {0};
    memcpy(state, text, STATE_LENGTH);
    const char *message = text + STATE_LENGTH + 2, *quoted_plan = strstr(message, "\n\nLINE ");
    sql_fail(error, state, "%.*s", (int)(quoted_plan ? (size_t)(quoted_plan - message) : strlen(message)),
             message);
    return true;
}

static bool translation_fits(const struct translation *row, int code, const char *text) {
    if (row->code && row->code != code) return false;
    return (!row->words || strstr(text, row->words)) && (!row->also || strstr(text, row->also));
}

int failure_report(struct duck_error **failure, struct sql_error *error) {
    /* Without memory, DuckDB cannot even make the error. */
    if (!*failure) return sql_fail_memory(error);

    int code = 0;
    struct duck_str raw = {0};
    char text[ENCODED_MAX];
    duck.error_info_get_code(*failure, &code);
    duck.error_info_get_raw_text(*failure, &raw);
    snprintf(text, sizeof text, "%.*s", (int)(raw.len < sizeof text ? raw.len : sizeof text),
             raw.ptr ? raw.ptr : "");
    duck.error_info_destroy(failure);

    if (code == DUCK_ERROR_INPUT_INVALID && (read_our_error(text, error) || read_raised_error(text, error)))
        return OE_INVALID;

    /* Words of the plan's text must not choose the row. */
    char *quoted_plan = strstr(text, "\n\nLINE ");
    if (quoted_plan) *quoted_plan = 0;
    const struct translation *row = translations;
    while (!translation_fits(row, code, text)) row++;
    sql_fail(error, row->state, "%s", row->message);
    if (!strcmp(row->state, "53200"))
        sql_add_hint(error, "The limit is ottla.sql.memory.bytes (--memory for ottla sql).");
    if (!strcmp(row->state, "53400"))
        sql_add_hint(error, "The limit is ottla.sql.spill.bytes (--spill for ottla sql).");

    if (quoted_plan) *quoted_plan = '\n';
    if (getenv("OTTLA_SQL_TRACE")) sql_add_detail(error, "%d: %s", code, text);
    return OE_INVALID;
}
