/* The figures of a web process. Under a node they lie in memory that both processes share, so the node serves
 * them at /metrics and judges them even while the web process is down, and counters outlast its restarts. The
 * node trusts none of them. Begins as zeros. Any thread. */
#ifndef OTTLA_BASE_METRICS_WEB_H
#define OTTLA_BASE_METRICS_WEB_H

#include <stdbool.h>
#include <stddef.h>

#include "base/metrics/histogram.h"

struct metric_text;

enum service { SERVICE_CONSOLE, SERVICE_REGISTRY, SERVICE_REST, SERVICE_CONNECT, SERVICE_SQL, SERVICES };
extern const char *const web_service_names[SERVICES]; /* "console", … */

enum { WEB_CLIENT_MAX = 48, WEB_SUBJECT_MAX = 256 };

/* What was done to a subject of the registry. The numbers are sent to clients. */
enum subject_event {
    SUBJECT_UNTOUCHED,
    SUBJECT_WAS_DELETED,
    SUBJECT_LOST_VERSION,
    SUBJECT_GOT_MODE,
    SUBJECT_GOT_CONFIG
};

/* The latest request that a client keeps repeating in vain (services/http/refusals.h). */
struct refusal_figures {
    _Atomic int64_t count, first_ms, last_ms; /* monotonic */
    _Atomic int32_t code;
    _Atomic char client[WEB_CLIENT_MAX], name[WEB_SUBJECT_MAX];
    _Atomic int32_t change;
    _Atomic int64_t change_ms;
};

struct service_figures {
    struct refusal_figures refusal;

    _Atomic int64_t requests, client_errors, server_errors;
    _Atomic int64_t burst_errors, burst_first_ms, burst_last_ms; /* struct error_burst; monotonic */
    /* how often the service's own processes were restarted */
    _Atomic int64_t restarts;
    struct histogram times; /* one writer at a time */

    _Atomic int64_t active;        /* requests */
    _Atomic int64_t request_bytes; /* that those hold in the web process */
    _Atomic int64_t processes, process_bytes, limit_bytes;
};

/* A service's latest server errors, with less than a minute between one and the next; or its refusals. */
struct error_burst {
    int64_t errors, lasted_ms, ago_ms; /* ago_ms: since the last one */
    int32_t code;                      /* the error_code of refusals; 0: these are server errors */
    char client[WEB_CLIENT_MAX];       /* the address that was refused */

    char name
        [WEB_SUBJECT_MAX]; /* the registry's subject, or the REST API's topic; "": none, or it is hidden */
    int32_t change;        /* enum subject_event: what came before the refusals, and explains them */
    int64_t change_ago_ms;
};

enum { WEB_FAILURE_MAX = 512, WEB_RULES_MAX = 128, WEB_WORD_MAX = 32 };

enum finding_state { FOUND_PENDING, FOUND_FIRING, FOUND_SILENCED, FOUND_UNKNOWN, FINDING_STATES };

/* What one rule of the alerts has found. */
struct rule_figures {
    _Atomic char name[WEB_WORD_MAX], severity[WEB_WORD_MAX];
    _Atomic int32_t counts[FINDING_STATES];
};

/* The metrics of connectors, as text. It is written only from the first scrape on, so that its memory stays
 * untouched otherwise. */
struct connect_figures {
    atomic_bool is_scraped, is_awaited; /* the latter: there are connectors, and the first text is to come */
    atomic_bool hides_names;            /* connectors are hidden-1, hidden-2, … */
    atomic_bool is_locked;              /* guards the rest; nobody waits long for it */
    int64_t at_ms;                      /* monotonic */
    size_t own_n, n;                    /* the aliases begin at own_n */
    char text[16 << 20];
};

struct web_figures {
    struct service_figures services[SERVICES];
    _Atomic int64_t tasks_running, tasks_waiting; /* connector tasks */
    _Atomic int64_t limit_bytes;                  /* for requests */
    _Atomic int64_t alive_ms; /* monotonic: when a supervised process last said that it serves; 0: not yet */
    _Atomic char failure[WEB_FAILURE_MAX];
    struct rule_figures rules[WEB_RULES_MAX];
    /* the numbers of alert rules and of failing alert receivers */
    _Atomic int32_t rules_n, failing_receivers;
    struct connect_figures connect;

    /* Whoever starts the process writes these. */
    _Atomic int32_t pid;        /* 0: it does not run */
    _Atomic int64_t started_ms; /* monotonic */
    _Atomic int64_t exits;
    _Atomic int32_t exits_in_row; /* without a long run in between */
    _Atomic int32_t last_signal, last_status;
};

enum { WEB_ALIVE_MS = 1000 }; /* how often it sets alive_ms */

/* now_ms is monotonic. */
void web_figures_note_start(struct web_figures *figures, int pid, int64_t now_ms);
/* signal 0: it has exited with that status. */
void web_figures_note_exit(struct web_figures *figures, int signal, int status, int64_t now_ms);

/* The process's own reason why its latest start has failed; "": it has not. A long text is cut, and what is
 * read is printable ASCII. */
void web_figures_note_failure(struct web_figures *figures, const char *text);
const char *web_figures_failure(const struct web_figures *figures, char text[WEB_FAILURE_MAX]);

/* The state of a supervised process. At its first start, it has a grace period before it counts as down. */
bool web_figures_is_serving(const struct web_figures *figures, int64_t now_ms);
bool web_figures_is_down(const struct web_figures *figures, int64_t now_ms);
/* How often it has exited lately; 0 once it has run for some minutes. */
int32_t web_figures_recent_exits(const struct web_figures *figures, int64_t now_ms);

/* Counts a request that has failed through no fault of its client. */
void service_figures_note_error(struct service_figures *service, int64_t now_ms);
void service_figures_note_refusals(struct service_figures *service, const struct error_burst *refusals,
                                   int64_t now_ms);
/* The server errors, unless refusals have outlasted them by a minute. */
struct error_burst service_figures_burst(const struct service_figures *service, int64_t now_ms);

void rule_figures_set(struct rule_figures *rule, const char *name, const char *severity,
                      const int32_t counts[FINDING_STATES]);

/* memory_bytes: of the web process itself. */
void web_figures_write(const struct web_figures *figures, bool is_serving, int64_t memory_bytes,
                       struct metric_text *to);
/* Writes nothing if they are out of date. The first call may sleep for 2 s. now_ms is monotonic. */
void connect_figures_write(struct connect_figures *figures, bool with_aliases, int64_t now_ms,
                           void (*sleep_ms)(int ms), struct metric_text *to);

#endif
