/* An answer of S3 or STS, and what AWS's SDKs read from any such answer: whether the failure is transient,
 * how long to pause, and how far this machine's clock is off. */
#ifndef OTTLA_BASE_IO_OBJECTS_AWS_ANSWER_H
#define OTTLA_BASE_IO_OBJECTS_AWS_ANSWER_H

#include "base/io/net/http_client.h"

enum { AWS_CODE_TEXT = 64, AWS_HEADER_TEXT = 256, AWS_ERROR_ANSWER_MAX = 64 << 10 }; /* bytes */

struct aws_answer {
    struct http_response http;
    struct strbuf header_lines;
    char code[AWS_CODE_TEXT]; /* the error code, such as "NoSuchKey"; or "". It is safe to print. */
};

void aws_answer_init(struct aws_answer *answer);
/* It does not wipe the body, which may be a large object. An answer that is all zeros is allowed. */
void aws_answer_free(struct aws_answer *answer);

/* Returns `value`, which is "" if there is no such header, or it is too long. */
const char *aws_header(const struct aws_answer *answer, const char *name, char value[AWS_HEADER_TEXT]);
/* Sets answer->code from the body. */
void aws_answer_read_code(struct aws_answer *answer);
bool aws_answer_has_code(const struct aws_answer *answer, const char *code);
/* Does the error's message contain these words, in any case? The message itself is never shown, because it
 * may name accounts and users. */
bool aws_answer_mentions(const struct aws_answer *answer, const char *words);

/* May the same request succeed later? The answer must be an error whose code has been read. */
bool aws_answer_is_transient(const struct aws_answer *answer);
/* The pause that the server asks for, up to HTTP_RETRY_AFTER_MAX_MS; or 0. */
int aws_answer_pause_ms(const struct aws_answer *answer);

/* This machine's time of day, for signatures: a test that moves the clock does not move this. */
int64_t aws_now_ms(void);
/* *skew_ms: how far the server's clock was thought to be ahead of aws_now_ms. If the answer shows that this
 * is wrong by minutes, it corrects that, logs a warning, and returns true. */
bool aws_answer_corrects_skew(const struct aws_answer *answer, int64_t *skew_ms);

#endif
