/* The tokens of a .proto file, one at a time. After an error (pb_build) every token is the end, so loops stop
 * by themselves. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_TOKEN_H
#define OTTLA_DATA_FORMATS_PROTOBUF_TOKEN_H

#include "data/formats/protobuf/model.h"

struct pb_tokens {
    struct pb_build *b;
    const char *begin, *end;
    enum { PB_TOKEN_END, PB_TOKEN_NAME, PB_TOKEN_NUMBER, PB_TOKEN_STRING, PB_TOKEN_SIGN } kind;
    const char *at; /* the current token */
    size_t len;
    struct strbuf text; /* for joining tokens */
};

void pb_tokens_open(struct pb_tokens *t, struct pb_build *b, const char *text, size_t len);
void pb_tokens_close(struct pb_tokens *t);
void pb_advance(struct pb_tokens *t);
/* Whether the current token is `token`; the one after it; and the first, advancing if it is. */
bool pb_sees(const struct pb_tokens *t, const char *token);
bool pb_sees_next(const struct pb_tokens *t, const char *token);
bool pb_take(struct pb_tokens *t, const char *token);

/* These fail with the line and column if the text has something else. Results are in the file's arena. */
void pb_expect(struct pb_tokens *t, const char *token);
const char *pb_expect_name(struct pb_tokens *t, const char *what);
/* Names joined by dots, perhaps with one in front. */
const char *pb_expect_path(struct pb_tokens *t, const char *what);
int32_t pb_expect_integer(struct pb_tokens *t, const char *what, int32_t least, int32_t most);
/* A word, a number or adjacent strings: sets the kind and text of v. */
void pb_expect_literal(struct pb_tokens *t, struct pb_value *v);
/* A string without a NUL. */
const char *pb_expect_string(struct pb_tokens *t, const char *what);

/* Fail at the current token. pb_expected says "expected WHAT, found ...". */
void pb_fail_here(struct pb_tokens *t, int err, const char *message);
void pb_expected(struct pb_tokens *t, const char *what);

bool pb_is_name(const char *text, size_t len);

#endif
