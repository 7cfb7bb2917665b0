/* While the queue is full the thread reads nothing. TCP then makes the senders wait. UDP cannot: the kernel
 * drops what does not fit into the socket's buffer, and counts it.
 *
 * A connection holds memory only for an unfinished message. Connections beyond the limit are not refused,
 * which would lose what they have sent: they stay in the listener's backlog. A silent connection is closed
 * only to make room for one of those, since its sender may lose a message before it notices the close. */
#include "services/collect/syslog/receiver.h"

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/io/net/datagram.h"
#include "base/io/net/listen.h"
#include "base/io/process/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"

enum {
    CONNECTIONS_MAX = 1024,
    BACKLOG = 1024,
    ACCEPT_PAUSE_MS = 200,
    SILENT_MS = 30000, /* then a connection makes way for one that waits */
    READ_BYTES = 64 << 10,
    UDP_BUFFER_BYTES = 8 << 20,
    /* At the end, these are enough to empty a socket's buffer, and a sender that keeps sending cannot delay
     * the end. */
    LAST_TCP_READS = 256,
    LAST_UDP_READS = 2048,
};

struct connection {
    struct loop_fd socket;
    struct syslog_receiver *receiver;
    int index; /* in its connections */
    struct socket_peer peer;
    struct syslog_framer framer;
    char *unfinished; /* or NULL */
    int32_t unfinished_len;
    int64_t heard_ms; /* monotonic: its last bytes, or its start */
};

/* A socket that listens for connections or receives datagrams. */
struct listener {
    struct loop_fd socket;
    struct syslog_receiver *receiver;
    struct timer accept_timer; /* TCP */
};

struct syslog_receiver {
    struct syslog_queue *queue;
    struct thread thread;
    struct loop *loop;
    struct listener listeners[LISTEN_SOCKETS];
    int listeners_n;
    bool is_tcp;

    /* TCP */
    VEC(struct connection *) connections;
    int connections_max;
    char *stream; /* a connection's unfinished message, and one read */
    atomic_bool is_crowded;

    /* UDP */
    struct datagrams *datagrams;
    int64_t dropped; /* the agent's thread */
};

/* ---- UDP ---- */

/* Returns whether there may be more. */
static bool receive_datagrams(struct listener *listener) {
    struct syslog_receiver *receiver = listener->receiver;
    const struct datagrams *datagrams = receiver->datagrams;
    if (!syslog_queue_wait_for_room(receiver->queue)) return false;

    int n = datagram_receive(listener->socket.fd, receiver->datagrams);
    struct syslog_arrival arrival = {.at_ms = clock_wall_ms()};

    for (int i = 0; i < n; i++) {
        arrival.frame.text = syslog_frame_trim((struct kstr){datagrams->bytes[i], datagrams->len[i]});
        arrival.sender = datagrams->sender[i];
        if (arrival.frame.text.len) syslog_queue_add(receiver->queue, &arrival);
    }
    return n > 0;
}

static void on_datagrams(struct loop_fd *socket, uint32_t events) {
    receive_datagrams(container_of(socket, struct listener, socket));
}

/* ---- TCP ---- */

static void queue_messages(struct connection *connection, struct kstr *bytes, bool has_ended) {
    struct syslog_arrival arrival = {.sender = connection->peer, .at_ms = clock_wall_ms()};

    while (syslog_framer_next(&connection->framer, bytes, has_ended, &arrival.frame))
        syslog_queue_add(connection->receiver->queue, &arrival);
}

/* 0, OE_AGAIN or OE_CLOSED. */
static int connection_read(struct connection *connection) {
    struct syslog_receiver *receiver = connection->receiver;
    if (!syslog_queue_wait_for_room(receiver->queue)) return OE_CLOSED;

    int32_t held = connection->unfinished_len;
    ssize_t n = socket_recv(connection->socket.fd, receiver->stream + held, READ_BYTES);
    if (n <= 0) return n == OE_AGAIN ? OE_AGAIN : OE_CLOSED;

    connection->heard_ms = clock_mono_ms();
    struct kstr bytes = {receiver->stream, held + (int32_t)n};
    if (held) memcpy(receiver->stream, connection->unfinished, (size_t)held);
    queue_messages(connection, &bytes, false);

    free(connection->unfinished);
    connection->unfinished = bytes.len ? xstrndup(bytes.s, (size_t)bytes.len) : NULL;
    connection->unfinished_len = bytes.len;
    return 0;
}

/* The close ends its last message. */
static void connection_close(struct connection *connection) {
    struct syslog_receiver *receiver = connection->receiver;
    struct kstr bytes = {connection->unfinished, connection->unfinished_len};

    queue_messages(connection, &bytes, true);
    loop_remove(receiver->loop, &connection->socket);
    socket_close(connection->socket.fd);

    receiver->connections.at[receiver->connections.n - 1]->index = connection->index;
    vec_swap_remove(&receiver->connections, connection->index);
    free(connection->unfinished);
    free(connection);
}

static void on_connection_events(struct loop_fd *socket, uint32_t events) {
    struct connection *connection = container_of(socket, struct connection, socket);
    if (connection_read(connection) == OE_CLOSED) connection_close(connection);
}

/* 0, also if only this connection has failed; OE_AGAIN: none is waiting; otherwise there is no room for
 * it. */
static int accept_connection(struct listener *listener) {
    struct syslog_receiver *receiver = listener->receiver;
    struct socket_peer peer;
    if (receiver->connections.n >= receiver->connections_max) return OE_LIMIT;

    int fd = socket_accept(listener->socket.fd, &peer);
    if (fd < 0) return fd == OE_CLOSED ? 0 : fd;

    struct connection *connection = xmalloc(sizeof *connection);
    *connection = (struct connection){
        {on_connection_events, fd}, receiver, receiver->connections.n, peer, .heard_ms = clock_mono_ms()};
    int err = loop_add(receiver->loop, &connection->socket, LOOP_READ);
    if (err) {
        receiver->queue->lost++;
        socket_close(fd);
        free(connection);
        return err;
    }
    vec_push(&receiver->connections, connection);
    return 0;
}

/* The connection that has been silent for longest, if that is long enough to close it. Otherwise NULL. */
static struct connection *find_silent_connection(struct syslog_receiver *receiver) {
    struct connection *oldest = NULL;
    vec_each (each, &receiver->connections)
        if (!oldest || (*each)->heard_ms < oldest->heard_ms) oldest = *each;
    return oldest && clock_mono_ms() - oldest->heard_ms >= SILENT_MS ? oldest : NULL;
}

/* A connection may only seem silent, because the thread has waited for the queue. So it is read first. */
static void close_silent_connection(struct syslog_receiver *receiver) {
    struct connection *connection = find_silent_connection(receiver);
    if (!connection || !connection_read(connection)) return;

    LOG_LIMITED(LOG_WARN, "collect",
                "syslog has %d connections, and closes the silent one from %s for a new one",
                receiver->connections.n, connection->peer.host);
    connection_close(connection);
}

static void on_listener_events(struct loop_fd *socket, uint32_t events) {
    struct listener *listener = container_of(socket, struct listener, socket);
    struct syslog_receiver *receiver = listener->receiver;

    int err = accept_connection(listener);
    bool is_crowded = err && err != OE_AGAIN,
         was_crowded = atomic_exchange(&receiver->is_crowded, is_crowded);
    if (!is_crowded) return;

    if (!was_crowded)
        LOG_LIMITED(LOG_WARN, "collect", "syslog has %d connections, and new ones wait until others close",
                    receiver->connections.n);

    /* The timer closes a silent connection, since the loop may still have an event for that. */
    bool can_make_room = err == OE_LIMIT && find_silent_connection(receiver);
    loop_change(receiver->loop, socket, 0);
    loop_timer_set(receiver->loop, &listener->accept_timer,
                   loop_now(receiver->loop) + (can_make_room ? 1 : ACCEPT_PAUSE_MS));
}

static void on_accept_timer(struct timer *timer) {
    struct listener *listener = container_of(timer, struct listener, accept_timer);
    struct syslog_receiver *receiver = listener->receiver;

    if (receiver->connections.n >= receiver->connections_max) close_silent_connection(receiver);
    loop_change(receiver->loop, &listener->socket, LOOP_READ);
}

static void drain_open_connections(struct syslog_receiver *receiver) {
    for (int i = receiver->connections.n - 1; i >= 0; i--) {
        struct connection *connection = receiver->connections.at[i];
        for (int reads = 0; reads < LAST_TCP_READS && !connection_read(connection);) reads++;
        connection_close(connection);
    }
}

/* A sender counts as delivered what the kernel has acknowledged, also on a connection in the backlog. */
static void drain_connections(struct listener *listener) {
    struct syslog_receiver *receiver = listener->receiver;
    drain_open_connections(receiver);
    for (int i = 0; i <= BACKLOG && !accept_connection(listener); i++) drain_open_connections(receiver);
}

/* ---- the thread ---- */

static void *run_receiver(void *context) {
    struct syslog_receiver *receiver = context;

    loop_run(receiver->loop);
    for (int i = 0; i < receiver->listeners_n; i++) {
        struct listener *listener = &receiver->listeners[i];
        if (receiver->is_tcp)
            drain_connections(listener);
        else
            for (int reads = 0; reads < LAST_UDP_READS && receive_datagrams(listener);) reads++;
    }

    syslog_queue_end(receiver->queue);
    return NULL;
}

static void free_receiver(struct syslog_receiver *receiver) {
    loop_destroy(receiver->loop);
    for (int i = 0; i < receiver->listeners_n; i++) socket_close(receiver->listeners[i].socket.fd);
    vec_free(&receiver->connections);
    free(receiver->stream);
    free(receiver->datagrams);
    free(receiver);
}

struct syslog_receiver *syslog_receiver_start(bool is_tcp, const char *host, int *port,
                                              struct syslog_queue *queue, const char **why) {
    struct listen_sockets sockets;
    int err = is_tcp ? listen_open(socket_listen, host, port, BACKLOG, &sockets, why)
                     : listen_open(datagram_listen, host, port, UDP_BUFFER_BYTES, &sockets, why);
    if (err) return NULL;

    struct syslog_receiver *receiver = xcalloc(1, sizeof *receiver);
    receiver->queue = queue;
    receiver->loop = loop_create();
    receiver->is_tcp = is_tcp;

    receiver->listeners_n = sockets.n;
    for (int i = 0; i < sockets.n; i++) {
        struct listener *listener = &receiver->listeners[i];
        listener->socket = (struct loop_fd){is_tcp ? on_listener_events : on_datagrams, sockets.fd[i]};
        listener->receiver = receiver;
        listener->accept_timer.on_due = on_accept_timer;
        if (!err) err = loop_add(receiver->loop, &listener->socket, LOOP_READ);
    }

    if (is_tcp) {
        /* Files may take half of the descriptors. */
        int share = descriptors_limit() / 4;
        receiver->connections_max = share < CONNECTIONS_MAX ? share : CONNECTIONS_MAX;
        receiver->stream = xmalloc(SYSLOG_FRAME_MAX + READ_BYTES);
    } else {
        receiver->datagrams = xmalloc(sizeof *receiver->datagrams);
    }

    if (err || thread_start(&receiver->thread, "syslog", 0, run_receiver, receiver)) {
        *why = "The system has no room for another thread";
        free_receiver(receiver);
        return NULL;
    }
    return receiver;
}

void syslog_receiver_finish(struct syslog_receiver *receiver) { loop_stop(receiver->loop); }

void syslog_receiver_destroy(struct syslog_receiver *receiver) {
    syslog_queue_abandon(receiver->queue);
    loop_stop(receiver->loop);
    thread_join(&receiver->thread);
    free_receiver(receiver);
}

int64_t syslog_receiver_count_dropped(struct syslog_receiver *receiver) {
    if (receiver->is_tcp) return 0;

    uint32_t counted = 0; /* it wraps around */
    for (int i = 0; i < receiver->listeners_n; i++)
        counted += datagram_count_dropped(receiver->listeners[i].socket.fd);
    receiver->dropped += (uint32_t)(counted - (uint32_t)receiver->dropped);
    return receiver->dropped;
}

bool syslog_receiver_is_crowded(const struct syslog_receiver *receiver) { return receiver->is_crowded; }
