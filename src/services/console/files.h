/* The files of the console. They are in the program, compressed (gen/console.py). */
#ifndef OTTLA_SERVICES_CONSOLE_FILES_H
#define OTTLA_SERVICES_CONSOLE_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "services/http/request.h"

struct file_in_program {
    const char *path, *type, *etag; /* "/ui/app.js"; etag with its quotes */
    const uint8_t *gzip;
    size_t n;
};

/* Answers with the file at the request's path, if there is one. encodings, seen: the headers Accept-Encoding
 * and If-None-Match, or NULL. */
bool file_answer(struct web_request *q, const char *encodings, const char *seen);

#endif
