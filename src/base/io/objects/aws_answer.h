/* The errors of S3 and STS, as AWS's SDKs read them. */
#ifndef OTTLA_BASE_IO_OBJECTS_AWS_ANSWER_H
#define OTTLA_BASE_IO_OBJECTS_AWS_ANSWER_H

#include "base/io/objects/answer.h"

/* Sets answer->code from the body. */
void aws_answer_read_code(struct store_answer *answer);
/* Does the error's message contain these words, in any case? The message itself is never shown, because it
 * may name accounts and users. */
bool aws_answer_mentions(const struct store_answer *answer, const char *words);
/* May the same request succeed later? The answer must be an error whose code has been read. */
bool aws_answer_is_transient(const struct store_answer *answer);

#endif
