/*   socket -> receiver.c, framer.c -> queue.c -> message.c -> the agent's batch
 *
 * A record has the time of its arrival, not that in the message. A device whose clock says 1993 would have
 * its records deleted by retention at once, and a broker refuses those from the future. */
#include "services/collect/syslog/syslog.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/host_port.h"
#include "base/io/clock.h"
#include "base/io/local_zone.h"
#include "base/io/net/connect.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/syslog/message.h"
#include "services/collect/syslog/receiver.h"

enum { SCHEME_LEN = sizeof "udp://" - 1, PORT_MAX = 65535, WARN_EVERY_MS = 60000 };

struct syslog_input {
    struct collect_input input;
    char *address; /* with the port that it got */
    struct syslog_queue queue;
    struct syslog_receiver *receiver;
    struct json json;
    int64_t records;
    int64_t lost_logged;
    int64_t warning_due_ms; /* monotonic */
};

static struct syslog_input *syslog_of(struct collect_input *input) {
    return container_of(input, struct syslog_input, input);
}

static int syslog_read(struct collect_input *input, struct collect_batch *batch, struct strbuf *error) {
    struct syslog_input *syslog = syslog_of(input);
    struct syslog_arrival arrival;

    while (!batch->is_full && syslog_queue_take(&syslog->queue, &arrival)) {
        struct syslog_clock clock = {arrival.at_ms, local_zone_offset};
        struct kstr sender = kstr_of(arrival.sender.host);

        syslog_message_write(&arrival.frame, sender, &clock, &syslog->json);
        if (!strbuf_ok(&syslog->json.out)) {
            syslog->queue.lost++;
            continue;
        }

        struct kstr value = {syslog->json.out.s, (int32_t)syslog->json.out.len};
        batch->add(batch, &(struct collect_record){value, sender, KSTR_NULL, arrival.at_ms});
        syslog->records++;
    }

    input->due_ms = batch->is_full ? 0 : INT64_MAX;
    return 0;
}

static bool syslog_finish(struct collect_input *input) {
    struct syslog_input *syslog = syslog_of(input);

    syslog_receiver_finish(syslog->receiver);
    return syslog_queue_is_done(&syslog->queue);
}

static int64_t count_lost(struct syslog_input *syslog) {
    return syslog_receiver_count_dropped(syslog->receiver) + syslog->queue.lost;
}

static void log_lost(struct syslog_input *syslog) {
    int64_t lost = count_lost(syslog);
    if (lost == syslog->lost_logged) return;

    LOG_WARN("collect", "%s has dropped %lld messages for lack of room, %lld since the start",
             syslog->address, (long long)(lost - syslog->lost_logged), (long long)lost);
    syslog->lost_logged = lost;
    syslog->warning_due_ms = clock_mono_ms() + WARN_EVERY_MS;
}

static void syslog_report(struct collect_input *input,
                          void (*each)(void *context, const struct collect_progress *), void *context) {
    struct syslog_input *syslog = syslog_of(input);
    struct collect_progress progress = {
        .name = syslog->address,
        .records = syslog->records,
        .behind_bytes = syslog_queue_count_bytes(&syslog->queue),
        .lost = count_lost(syslog),
    };

    if (syslog_receiver_is_crowded(syslog->receiver))
        progress.problem = "too many connections: new ones wait until others close";
    if (clock_mono_ms() >= syslog->warning_due_ms) log_lost(syslog);
    each(context, &progress);
}

static void syslog_close(struct collect_input *input) {
    struct syslog_input *syslog = syslog_of(input);

    if (syslog->receiver) {
        log_lost(syslog);
        syslog_receiver_destroy(syslog->receiver);
    }
    syslog_queue_free(&syslog->queue);
    strbuf_free(&syslog->json.out);
    free(syslog->address);
    free(syslog);
}

static bool parse_address(const char *address, struct host_port *parsed) {
    bool has_scheme = !strncmp(address, "udp://", SCHEME_LEN) || !strncmp(address, "tcp://", SCHEME_LEN);
    return has_scheme && host_port_parse(address, strlen(address), parsed) && parsed->port <= PORT_MAX;
}

bool syslog_is_address(const char *address) { return parse_address(address, &(struct host_port){0}); }

static int start_listening(struct syslog_input *syslog, const char *address, struct strbuf *error) {
    struct host_port parsed = {0};
    bool is_address = parse_address(address, &parsed);
    ASSERT(is_address);

    char *host = xstrndup(parsed.host, parsed.host_len);
    int port = parsed.port;
    const char *why;
    syslog->receiver = syslog_receiver_start(address[0] == 't', host, &port, &syslog->queue, &why);
    bool is_local = connect_is_loopback(host);
    free(host);
    if (!syslog->receiver) {
        strbuf_addf(error, "cannot listen at %s: %s", address, why);
        return OE_IO;
    }

    syslog->address = xasprintf("%.*s:%d", (int)(strrchr(address, ':') - address), address, port);
    LOG_INFO("collect", "receiving syslog at %s", syslog->address);
    if (!is_local)
        LOG_WARN("collect",
                 "syslog has no TLS and no login, so whoever can reach %s can forge messages, and they can "
                 "be read on their way. Keep the port inside your network",
                 syslog->address);
    return 0;
}

int syslog_open(const char *address, struct collect_input **input, struct strbuf *error) {
    struct syslog_input *syslog = xcalloc(1, sizeof *syslog);
    if (syslog_queue_init(&syslog->queue)) {
        free(syslog);
        strbuf_addf(error, "cannot listen at %s: out of file descriptors", address);
        return OE_IO;
    }
    json_init(&syslog->json);

    int err = start_listening(syslog, address, error);
    if (err) {
        syslog_close(&syslog->input);
        return err;
    }

    syslog->input = (struct collect_input){
        .name = SYSLOG_INPUT_NAME,
        .wake_fd = syslog->queue.wake[0],
        .read = syslog_read,
        .finish = syslog_finish,
        .report = syslog_report,
        .close = syslog_close,
    };
    *input = &syslog->input;
    return 0;
}
