#include "services/sql/values/error.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 3, 0))) static void print_text(char *text, size_t size, const char *format,
                                                             va_list arguments) {
    if (vsnprintf(text, size, format, arguments) < (int)size) return;

    /* Drivers decode the text as UTF-8, and fail on half a character. */
    size_t end = size - 2;
    while (end && ((uint8_t)text[end] & 0xC0) == 0x80) end--;
    text[end] = 0;
}

static void begin_error(struct sql_error *error, int32_t location, const char *state) {
    memcpy(error->state, state, sizeof error->state);
    error->kind = SQL_ERROR_OTHER;
    error->location = location;
    error->detail[0] = error->hint[0] = 0;
}

int sql_fail(struct sql_error *error, const char *state, const char *format, ...) {
    begin_error(error, -1, state);

    va_list arguments;
    va_start(arguments, format);
    print_text(error->message, sizeof error->message, format, arguments);
    va_end(arguments);
    return OE_INVALID;
}

int sql_fail_at(struct sql_error *error, int32_t location, const char *state, const char *format, ...) {
    begin_error(error, location, state);

    va_list arguments;
    va_start(arguments, format);
    print_text(error->message, sizeof error->message, format, arguments);
    va_end(arguments);
    return OE_INVALID;
}

int sql_fail_memory(struct sql_error *error) { return sql_fail(error, "53200", "out of memory"); }

int sql_add_detail(struct sql_error *error, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    print_text(error->detail, sizeof error->detail, format, arguments);
    va_end(arguments);
    return OE_INVALID;
}

int sql_add_hint(struct sql_error *error, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    print_text(error->hint, sizeof error->hint, format, arguments);
    va_end(arguments);
    return OE_INVALID;
}
