/* Why a connector, a converter or a transformation cannot continue. Pure.
 *
 * Every function that takes a `struct connect_error` returns 0, or one of these after it has filled that in:
 *
 *   OE_MALFORMED  This record is bad. errors.tolerance decides what becomes of it.
 *   OE_AGAIN      Something that it depends on is unreachable. The same call may succeed later.
 *   OE_INVALID    The task fails, and stays failed until somebody restarts it.
 *   OE_CLOSED     The task has been told to stop. The message is not used.
 *
 * Users read the message in a task's status, so it says what to do, and never holds a secret. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_ERROR_H
#define OTTLA_SERVICES_CONNECT_DATA_ERROR_H

#include "base/err.h"

struct connect_error {
    char message[1024];
};

/* Cuts a long message between characters, and returns `code`. */
int connect_fail(struct connect_error *error, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* For a record that has filled its arena or a buffer: OE_MALFORMED. */
int connect_fail_size(struct connect_error *error);

#endif
