/* An answer of a store's server, or of a service that issues its credentials: its headers, its error code,
 * the pause that it asks for, and how far this machine's clock is off. */
#ifndef OTTLA_BASE_IO_OBJECTS_ANSWER_H
#define OTTLA_BASE_IO_OBJECTS_ANSWER_H

#include "base/io/net/http_client.h"
#include "base/kstr.h"

enum { STORE_CODE_TEXT = 64, STORE_HEADER_TEXT = 256, STORE_ERROR_ANSWER_MAX = 64 << 10 }; /* bytes */

struct store_answer {
    struct http_response http;
    struct strbuf header_lines;
    char code[STORE_CODE_TEXT]; /* the error code, such as "NoSuchKey"; or "". It is safe to print. */
};

void store_answer_init(struct store_answer *answer);
/* It does not wipe the body, which may be a large object. An answer that is all zeros is allowed. */
void store_answer_free(struct store_answer *answer);

/* Returns `value`, which is "" if there is no such header, or it is too long. */
const char *store_header(const struct store_answer *answer, const char *name, char value[STORE_HEADER_TEXT]);
/* The same for a value of any length, which is borrowed from the answer. */
struct kstr store_long_header(const struct store_answer *answer, const char *name);

/* Does nothing if the code is NULL, or not safe to print. */
void store_answer_set_code(struct store_answer *answer, const char *code);
bool store_answer_has_code(const struct store_answer *answer, const char *code);
/* Does the status say that the same request may succeed later? */
bool store_answer_has_transient_status(const struct store_answer *answer);
/* Does the code say that a retention policy, an immutability policy or a hold protects the object? */
bool store_answer_is_locked(const struct store_answer *answer);
/* The pause that the server asks for, up to HTTP_RETRY_AFTER_MAX_MS; or 0. */
int store_answer_pause_ms(const struct store_answer *answer);

/* Reads "Sat, 31 Jan 2026 12:00:00 GMT" as ms since 1970. false: it is no such time. */
bool store_parse_http_date(const char *text, int64_t *ms);
/* The server's time when it answered, in ms since 1970. false: the answer does not say. */
bool store_answer_time(const struct store_answer *answer, int64_t *ms);
/* This machine's time of day, for signatures: a test that moves the clock does not move this. */
int64_t store_now_ms(void);
/* *skew_ms: how far the server's clock was thought to be ahead of store_now_ms. If the answer shows that this
 * is wrong by minutes, it corrects that, logs a warning, and returns true. */
bool store_answer_corrects_skew(const struct store_answer *answer, int64_t *skew_ms);

#endif
