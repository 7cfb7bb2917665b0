/* Writes JSON in one line: what commands print for programs, and what HTTP answers. */
#ifndef OTTLA_BASE_JSON_JSON_H
#define OTTLA_BASE_JSON_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/strbuf.h"

/* Adds commas where they belong. */
struct json {
    struct strbuf out;
    bool comma; /* the next value needs a comma before it */
};

void json_init(struct json *j);
void json_open(struct json *j, char bracket);  /* '{' or '[' */
void json_close(struct json *j, char bracket); /* '}' or ']' */
void json_key(struct json *j, const char *key);
void json_int(struct json *j, const char *key, int64_t v); /* key NULL: in an array */
void json_double(struct json *j, const char *key, double v);
void json_bool(struct json *j, const char *key, bool v);
void json_str(struct json *j, const char *key, struct kstr v);  /* len -1: null */
void json_text(struct json *j, const char *key, const char *v); /* NULL: null */
void json_nil(struct json *j, const char *key);
void json_ints(struct json *j, const char *key, const int32_t *v, int32_t n);

#endif
