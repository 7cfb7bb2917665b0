/* Reads golden.bin, the samples that tests/wire/GoldenBytes.java has written. The format is described
 * there. */
#ifndef OTTLA_TESTS_GOLDEN_H
#define OTTLA_TESTS_GOLDEN_H

#include "kafka/wire/message.h"

struct golden_sample {
    const struct message *message;
    int16_t version;
    int number;        /* number of the sample within its class, for error messages */
    uint32_t json_crc; /* CRC-32C; 0: none */
    const uint8_t *bytes;
    int32_t len;
};

/* Calls `check` for each sample, and returns how many there were. Exits with a message if the file is damaged
 * or contains an unknown message. */
int golden_each(const char *path, void (*check)(const struct golden_sample *sample, void *context),
                void *context);

#endif
