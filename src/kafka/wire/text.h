/* Strings as text. Kafka decodes every string with Java's UTF-8 decoder, which puts U+FFFD in place of
 * malformed bytes (Readable.readString). The generated decoders do the same with these functions, so every
 * decoded string is valid UTF-8 of at most INT16_MAX bytes, whether it comes from a client, from another node
 * or from a record that an older version has stored.
 *
 * A valid string borrows from the reader's buffer, a repaired one from the arena. U+FFFD takes three bytes,
 * so a repaired string can be too long to be written again. Kafka fails when it tries to. Here the decoder
 * either refuses or shortens such a string. Any thread. */
#ifndef OTTLA_KAFKA_WIRE_TEXT_H
#define OTTLA_KAFKA_WIRE_TEXT_H

#include "kafka/wire/reader.h"
#include "kafka/wire/writer.h"

/* As read_string, with malformed bytes replaced. Further errors: OE_LIMIT the arena is full; OE_INVALID the
 * repaired string is too long. */
struct kstr read_text(struct reader *r, struct arena *a, bool flexible, bool nullable);
/* The same, but a repaired string that is too long is cut between two characters. */
struct kstr read_text_shortened(struct reader *r, struct arena *a, bool flexible, bool nullable);

/* As write_string, for a message that quotes other strings: it may have become too long, or have been cut in
 * the middle of a character. What is written is valid UTF-8 that fits. */
void write_text_shortened(struct writer *w, struct kstr s, bool flexible, bool nullable);

/* Writes the repaired text to `to`, as far as whole characters fit into `room` bytes. With `to` NULL it only
 * measures. Returns the length in bytes. */
size_t text_repair(struct kstr s, char *to, size_t room);
/* Does it contain U+FFFD? Then several names that an older version has stored may have become this one, and
 * their records may contradict each other. */
bool text_may_be_repaired(struct kstr s);

#endif
