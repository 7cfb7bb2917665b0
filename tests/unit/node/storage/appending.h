/* Appends to a log as a leader does, one small batch at a time. */
#ifndef OTTLA_TESTS_APPENDING_H
#define OTTLA_TESTS_APPENDING_H

#include <stddef.h>
#include <stdint.h>

struct codec;
struct log;

/* Appends one record of `size` bytes and takes the log's lock for that. The high watermark does not move. 0
 * or an error. */
int append_record(struct log *l, struct codec *codec, int32_t epoch, int64_t now_ms, size_t size);

#endif
