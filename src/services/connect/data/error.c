#include "services/connect/data/error.h"

#include <stdarg.h>
#include <stdio.h>

int connect_fail(struct connect_error *error, int code, const char *format, ...) {
    /* Not in place: the arguments may include the message that is being replaced. */
    char text[sizeof error->message + 1];
    va_list args;

    va_start(args, format);
    int len = vsnprintf(text, sizeof text, format, args);
    va_end(args);

    if (len < 0) len = 0;
    if (len >= (int)sizeof error->message) {
        len = (int)sizeof error->message - 1;
        while (len && (text[len] & 0xc0) == 0x80) len--;
    }
    snprintf(error->message, sizeof error->message, "%.*s", len, text);
    return code;
}

int connect_fail_size(struct connect_error *error) {
    return connect_fail(error, OE_MALFORMED, "The record or its schema is too large to be converted.");
}
