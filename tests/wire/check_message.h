/* What must be true for any bytes that are given to a decoder. For the test with hostile input and the
 * fuzzer. */
#ifndef OTTLA_TESTS_CHECK_MESSAGE_H
#define OTTLA_TESTS_CHECK_MESSAGE_H

#include "kafka/wire/message.h"

/* Decodes n bytes with at most `memory` bytes of arena. If that succeeds, the message must encode, and the
 * result must decode and encode to itself. Aborts if not. Returns the result of decoding. */
int check_message(const struct message *m, int16_t version, const uint8_t *bytes, size_t n, size_t memory);

#endif
