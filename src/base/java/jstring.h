/* Java's view of a UTF-8 string: its length in UTF-16 units and its hash code. Both are
 * part of Kafka's behaviour (partition of a group, limit on offset metadata). Invalid bytes count as U+FFFD,
 * as in Java's decoder. */
#ifndef OTTLA_BASE_JAVA_JSTRING_H
#define OTTLA_BASE_JAVA_JSTRING_H

#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"

/* The first code point of the n > 0 bytes, or -1 if they begin with invalid UTF-8. *used: its bytes. */
int32_t jstring_decode(const char *s, size_t n, size_t *used);
/* String.length(). */
int64_t jstring_length(const char *s, size_t n);
/* The string as Java writes it again: invalid bytes as U+FFFD. */
void jstring_add(struct strbuf *b, const void *s, size_t n);
/* String.hashCode(). */
int32_t jstring_hash(const char *s, size_t n);
/* org.apache.kafka.common.utils.Utils.abs(hashCode()) % count: the partition of an internal topic that owns
 * the key. */
int32_t jstring_partition(const char *s, size_t n, int32_t count);

#endif
