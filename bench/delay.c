/* delay: passes TCP connections on, and holds their bytes back for a while, as a long line does. It serves
 * bench/capacity, because many kernels have no netem.
 *
 *   delay MICROSECONDS TARGET_PORT
 *
 * It listens on 127.0.0.1, and prints its port. Each direction has the delay, and a thread of its own. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/number.h"

enum { CHUNK_BYTES = 256 << 10, CHUNKS = 64, STACK = 64 << 10, NS_PER_SECOND = 1000000000 };

struct chunk {
    int64_t due_ns;
    ssize_t size;
    uint8_t *bytes;
};

/* One direction of a connection. It owns both descriptors. */
struct line {
    int from, to;
    int64_t delay_ns;
    struct chunk chunks[CHUNKS]; /* a ring, in the order of arrival */
    unsigned first, count;
    bool has_ended; /* nothing more comes from `from` */
};

static void receive_chunk(struct line *line) {
    struct chunk *chunk = &line->chunks[(line->first + line->count) % CHUNKS];
    if (!chunk->bytes) chunk->bytes = xmalloc(CHUNK_BYTES);

    chunk->size = recv(line->from, chunk->bytes, CHUNK_BYTES, 0);
    chunk->due_ns = clock_mono_ns() + line->delay_ns;
    line->has_ended = chunk->size <= 0;
    line->count += !line->has_ended;
}

/* False: the receiver has gone. */
static bool send_due_chunks(struct line *line) {
    for (; line->count && line->chunks[line->first].due_ns <= clock_mono_ns(); line->count--) {
        const struct chunk *chunk = &line->chunks[line->first];
        if (send(line->to, chunk->bytes, (size_t)chunk->size, MSG_NOSIGNAL) != chunk->size) return false;
        line->first = (line->first + 1) % CHUNKS;
    }

    if (!line->count) line->first = 0; /* so that few buffers are used, which stay in the processor's cache */
    return true;
}

/* Waits for bytes, or until the first chunk is due. True: there are bytes, and there is room for them. */
static bool await_bytes(const struct line *line) {
    int64_t wait_ns = line->count ? line->chunks[line->first].due_ns - clock_mono_ns() : 0;
    if (wait_ns < 0) wait_ns = 0;

    struct timespec wait = {wait_ns / NS_PER_SECOND, wait_ns % NS_PER_SECOND};
    struct pollfd input = {.fd = line->has_ended || line->count == CHUNKS ? -1 : line->from,
                           .events = POLLIN};
    return ppoll(&input, 1, line->count ? &wait : NULL, NULL) > 0;
}

static void *carry(void *arg) {
    struct line *line = arg;
    while (send_due_chunks(line) && (line->count || !line->has_ended))
        if (await_bytes(line)) receive_chunk(line);

    shutdown(line->to, SHUT_WR);
    close(line->from);
    close(line->to);
    for (int i = 0; i < CHUNKS; i++) free(line->chunks[i].bytes);
    free(line);
    return NULL;
}

static void start_line(int from, int to, int64_t delay_ns) {
    struct line *line = xmalloc(sizeof *line);
    *line = (struct line){.from = dup(from), .to = dup(to), .delay_ns = delay_ns};
    setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (line->from < 0 || line->to < 0 || thread_start_detached("line", STACK, carry, line)) {
        fputs("delay: too many connections\n", stderr);
        exit(1);
    }
}

static struct sockaddr_in loopback(int64_t port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void pass_on(int client, int64_t target_port, int64_t delay_ns) {
    struct sockaddr_in target = loopback(target_port);
    int server = socket(AF_INET, SOCK_STREAM, 0);
    if (server >= 0 && !connect(server, (struct sockaddr *)&target, sizeof target)) {
        start_line(client, server, delay_ns);
        start_line(server, client, delay_ns);
    }

    if (server >= 0) close(server);
    close(client);
}

int main(int argc, char **argv) {
    int64_t delay_us, target_port;
    if (argc != 3 || number_parse(kstr_of(argv[1]), 0, INT32_MAX, &delay_us) ||
        number_parse(kstr_of(argv[2]), 1, UINT16_MAX, &target_port)) {
        fputs("usage: delay MICROSECONDS TARGET_PORT\n", stderr);
        return 1;
    }
    prctl(PR_SET_TIMERSLACK, 1); /* the default adds up to 50 µs to each wait */

    struct sockaddr_in own = loopback(0);
    socklen_t size = sizeof own;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&own, size) || listen(listener, SOMAXCONN) ||
        getsockname(listener, (struct sockaddr *)&own, &size)) {
        perror("delay: listening");
        return 1;
    }
    printf("%d\n", ntohs(own.sin_port));
    fflush(stdout);

    for (int client; (client = accept(listener, NULL, NULL)) >= 0;)
        pass_on(client, target_port, delay_us * 1000);
    perror("delay: accepting");
    return 1;
}
