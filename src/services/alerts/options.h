/* The settings ottla.alerts.… of a web process, checked. docs/reference/operate/alerting.md lists them. */
#ifndef OTTLA_SERVICES_ALERTS_OPTIONS_H
#define OTTLA_SERVICES_ALERTS_OPTIONS_H

#include "kafka/config/alerts.h"
#include "kafka/config/config.h"
#include "services/alerts/receiver.h"
#include "services/host/users.h"

enum { RECEIVERS_MAX = 16 };

struct alerts_options {
    bool enabled;
    int64_t interval_ms, timeout_ms, start_delay_ms, topic_timeout_ms;
    bool has_fixed_delay;     /* the operator has set start.delay.ms, so nothing cuts it short */
    const char *cluster_name; /* NULL: its id */
    const char *bootstrap;
    bool has_bad_login; /* alerts_options_read has failed, but only because of the login */
    /* Users log in, and the web process has no login of its own. Otherwise: */
    bool lacks_login;
    bool shares_login;                /* with all visitors */
    struct client_security *security; /* NULL: in the clear */
    struct receiver receivers[RECEIVERS_MAX];
    int receivers_n; /* at least 1: without any, RECEIVER_NOBODY */
    struct sending sending;
    /* private */
    const struct web_cluster *cluster;
    uint8_t tls_digest[32];
};

/* all: every setting of the web process, which outlives the options, as do c and console. users_log_in: c has
 * no login. 0, or OE_INVALID with one line in *error. Call alerts_options_free in either case. */
int alerts_options_read(struct alerts_options *o, const struct web_cluster *c, const struct config_layer *all,
                        bool users_log_in, const char *console, struct strbuf *error);
void alerts_options_free(struct alerts_options *o);
/* One thread: if the files of the client's certificate have changed, new connections use them. */
void alerts_options_follow(struct alerts_options *o);

#endif
