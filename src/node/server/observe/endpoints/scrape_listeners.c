/* Connections, their bytes and their clients' software, by listener. */
#include <stdio.h>

#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

static int64_t traffic_of(const struct scrape *s, int listener, enum traffic_kind kind) {
    int64_t sum = 0;
    for (int loop = 0; loop < s->node->network->nets_n; loop++)
        sum += counter_get(&acceptor_traffic(s->listeners[listener], loop)->n[kind]);
    return sum;
}

static void add_sample(struct scrape *s, enum metric_id id, int listener, double value) {
    const struct metric_label labels[] = {{"listener", kstr_of(acceptor_name(s->listeners[listener]))}, {0}};
    metric_sample(&s->out, id, labels, value);
}

/* ---- counts and rates ---- */

void scrape_update_listener_rates(struct scrape *s, int64_t passed_ns) {
    struct listener_rates *kept = s->memory->listeners, now[LISTENERS_SHOWN] = {0};
    for (int i = 0; i < s->listeners_n; i++) {
        snprintf(now[i].name, sizeof now[i].name, "%s", acceptor_name(s->listeners[i]));
        const struct listener_rates *before = NULL;
        for (int k = 0; k < LISTENERS_SHOWN && !before; k++)
            if (!strcmp(kept[k].name, now[i].name)) before = &kept[k];

        for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
            int64_t total = now[i].totals[kind] = traffic_of(s, i, kind);
            bool is_new = !before || total < before->totals[kind]; /* it may have been opened again */
            now[i].per_second[kind] =
                (double)(total - (is_new ? 0 : before->totals[kind])) * 1e9 / (double)passed_ns;
        }
    }
    memcpy(kept, now, sizeof now);
}

static void add_totals(struct scrape *s, enum metric_id id, enum traffic_kind kind) {
    metric_head(&s->out, id);
    for (int i = 0; i < s->listeners_n; i++) add_sample(s, id, i, (double)traffic_of(s, i, kind));
}

static void add_rates(struct scrape *s, enum metric_id id, enum traffic_kind kind) {
    metric_head(&s->out, id);
    for (int i = 0; i < LISTENERS_SHOWN && *s->memory->listeners[i].name; i++) {
        const struct listener_rates *rates = &s->memory->listeners[i];
        const struct metric_label labels[] = {{"listener", kstr_of(rates->name)}, {0}};
        metric_sample(&s->out, id, labels, rates->per_second[kind]);
    }
}

bool scrape_open_connections(struct scrape *s) {
    add_totals(s, METRIC_CONNECTIONS, TRAFFIC_OPEN);
    return false;
}

/* ---- software ---- */

/* The two families differ in how they spell their labels. */
static const struct software_family {
    enum metric_id id;
    const char *name, *version, *loop;
} software_families[] = {
    {METRIC_CONNECTIONS_BY_SOFTWARE, "client_software_name", "client_software_version", "network_processor"},
    {METRIC_CONNECTIONS_BY_SOFTWARE_ALIAS, "clientSoftwareName", "clientSoftwareVersion", "networkProcessor"},
};

static void add_software(struct scrape *s, const struct software_family *f, int loop,
                         const struct software *of) {
    char number[16];
    snprintf(number, sizeof number, "%d", loop);
    const struct metric_label labels[] = {{f->name, kstr_of(of->name)},
                                          {f->version, kstr_of(of->version)},
                                          {"listener", kstr_of(acceptor_name(of->listener))},
                                          {f->loop, kstr_of(number)},
                                          {0}};
    if (of->connections > 0) metric_int(&s->out, f->id, labels, of->connections);
}

static void add_software_of_loop(struct scrape *s, const struct software_family *f, int loop) {
    struct measures *m = s->node->network->nets[loop]->measures;
    struct software named[MEASURED_SOFTWARE];
    mutex_lock(&m->software_lock);
    memcpy(named, m->software, sizeof named);
    mutex_unlock(&m->software_lock);

    for (int i = 0; i < s->listeners_n; i++) {
        int64_t open = counter_get(&acceptor_traffic(s->listeners[i], loop)->n[TRAFFIC_OPEN]);
        struct software rest = {"unknown", "unknown", s->listeners[i], (int32_t)open};
        for (int k = 0; k < MEASURED_SOFTWARE; k++) {
            if (named[k].listener != s->listeners[i]) continue;
            add_software(s, f, loop, &named[k]);
            rest.connections -= named[k].connections;
        }
        add_software(s, f, loop, &rest);
    }
}

bool scrape_listeners(struct scrape *s) {
    add_totals(s, METRIC_CONNECTIONS_MADE, TRAFFIC_OPENED);
    add_totals(s, METRIC_CONNECTIONS_CLOSED, TRAFFIC_CLOSED);
    add_totals(s, METRIC_LISTENER_BYTES_IN, TRAFFIC_BYTES_IN);
    add_totals(s, METRIC_LISTENER_BYTES_OUT, TRAFFIC_BYTES_OUT);
    add_rates(s, METRIC_CONNECTIONS_MADE_RATE, TRAFFIC_OPENED);
    add_rates(s, METRIC_CONNECTIONS_CLOSED_RATE, TRAFFIC_CLOSED);
    add_rates(s, METRIC_LISTENER_BYTES_IN_RATE, TRAFFIC_BYTES_IN);
    add_rates(s, METRIC_LISTENER_BYTES_OUT_RATE, TRAFFIC_BYTES_OUT);
    if (!s->options.aliases) return false;

    for (size_t i = 0; i < sizeof software_families / sizeof *software_families; i++) {
        metric_head(&s->out, software_families[i].id);
        for (int loop = 0; loop < s->node->network->nets_n; loop++)
            add_software_of_loop(s, &software_families[i], loop);
    }
    return false;
}
