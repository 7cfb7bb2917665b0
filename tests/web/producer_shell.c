/* Lets producer_cases.py drive client/producer: `producer_shell BOOTSTRAP [TRANSACTIONAL_ID]`.
 *
 * Each line of input is "begin", "commit", "abort" or "write TOPIC PARTITIONS FIRST COUNT BYTES". Record n
 * has the key n, a value of that many bytes, and the partition n mod PARTITIONS. The answer is a line with
 * the name of the error, and for a write each record's offset.
 *
 * "remember N" makes up N topics, and then lets the metadata of all topics expire. It answers how many the
 * producer has. */
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/producer/state.h"
#include "kafka/wire/kerr.h"

enum { TIMEOUT_MS = 60000, MEMORY = 64 << 20 };

static void write_numbered(struct producer *producer, char *arguments) {
    const char *topic = strsep(&arguments, " ");
    int partitions = (int)strtol(arguments, &arguments, 10), first = (int)strtol(arguments, &arguments, 10);
    int count = (int)strtol(arguments, &arguments, 10), bytes = (int)strtol(arguments, &arguments, 10);
    struct producer_record *records = xcalloc((size_t)count, sizeof *records);
    uint8_t *value = xcalloc((size_t)bytes, 1);
    struct arena arena;

    arena_init(&arena, MEMORY);
    for (int i = 0; i < count; i++) {
        struct kstr key = kstr_of(arena_printf(&arena, "%d", first + i));
        records[i] = (struct producer_record){.key = {(const uint8_t *)key.s, key.len},
                                              .value = {value, bytes},
                                              .partition = (first + i) % partitions,
                                              .timestamp = clock_wall_ms()};
    }

    struct producer_write write = {kstr_of(topic), records, count, &arena, TIMEOUT_MS, TIMEOUT_MS};
    printf("%s", kerr_name(producer_write(producer, &write)));
    for (int i = 0; i < count; i++) printf(" %lld", (long long)records[i].offset);
    printf("\n");

    arena_free(&arena);
    free(value);
    free(records);
}

static void remember_topics(struct producer *producer, long n) {
    for (long i = 0; i < n; i++) {
        char name[32];
        snprintf(name, sizeof name, "former-%ld", i);
        producer_find_topic(producer, kstr_of(name));
    }
    vec_each (topic, &producer->topics) topic->expires_ms = 0;
    printf("%d\n", producer->topics.n);
}

int main(int argc, char **argv) {
    struct client *client;
    if (argc < 2 || client_create(&(struct client_options){argv[1], "shell", TIMEOUT_MS, MEMORY}, &client))
        return 2;
    struct producer *producer = producer_create(client, &(struct producer_options){argv[2], 10 * TIMEOUT_MS});

    for (char line[256]; fgets(line, sizeof line, stdin); fflush(stdout)) {
        if (!strcmp(line, "begin\n")) puts(kerr_name(producer_begin(producer)));
        if (!strcmp(line, "commit\n")) puts(kerr_name(producer_commit(producer)));
        if (!strcmp(line, "abort\n")) puts(kerr_name(producer_abort(producer)));
        if (!strncmp(line, "write ", 6)) write_numbered(producer, line + 6);
        if (!strncmp(line, "remember ", 9)) remember_topics(producer, strtol(line + 9, NULL, 10));
    }

    producer_destroy(producer);
    client_destroy(client);
    return 0;
}
