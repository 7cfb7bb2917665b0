/* traffic: the producers and consumer groups of an application, in one thread that leaves the cores to the
 * brokers. They follow the leaders through restarts. bench/capacity drives it.
 *
 *   traffic -p PORT -t TOPIC -n PARTITIONS [-c producers] [-g groups] [-m members of each] [-s record bytes]
 *           [-b batch.size] [-l linger.ms] [-k] [-X NAME=VALUE]...
 *
 * -k spreads the records as keys would. -X takes a client's settings for TLS. The topic must exist, and
 * nobody else may write to it. It prints "ready", and answers each line of its input with a line of JSON:
 *
 *   rate N    From now on N records a second are due. The figures start again.
 *   status    How far the groups are behind the records that are due.
 *   stop      No more records become due. It answers when each is acknowledged and each group has read it.
 *   flood N   N records are due at once. It answers as to `stop`.
 *   skew N    The same, but higher partitions get more, so that their segments do not all roll together.
 *
 * The load is open-loop: a latency counts from when its record was due, however long a producer's buffer was
 * full. Exit status 0 at the end of the input, or 1 if a record was refused, damaged, repeated or lost. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "bench/traffic/traffic.h"

#define SECOND (1000 * MILLISECOND)
/* Records are taken up at most this often, which adds up to as much to their latency. */
#define TICK (MILLISECOND / 2)

enum { SETTINGS_MAX = 16, INPUT_MS = 20, STALL_S = 120, LINE_BYTES = 64 };

/* When the records of the current load are due. */
struct schedule {
    int64_t rate, start;
    int64_t total; /* INT64_MAX until it is known */
    bool is_stopping;
    double own_cpu_s; /* at the start */
};

static int64_t due_time(const struct schedule *schedule, int64_t record) {
    return schedule->start + (int64_t)((double)record * (double)SECOND / (double)schedule->rate);
}

static int64_t count_due(const struct schedule *schedule, int64_t now) {
    int64_t n = (int64_t)((double)(now - schedule->start) * (double)schedule->rate / (double)SECOND);
    return n < schedule->total ? n : schedule->total;
}

/* Returns when to call it again. */
static int64_t produce_due_records(struct traffic *t, const struct schedule *schedule, int64_t now) {
    for (int64_t due = count_due(schedule, now); t->produced < due;)
        if (!producers_add(t, due_time(schedule, t->produced + 1))) return INT64_MAX;
    if (t->produced == schedule->total) return INT64_MAX;

    int64_t next = due_time(schedule, t->produced + 1);
    return next > now + TICK ? next : now + TICK;
}

/* ---- commands ---- */

static void print_latencies(const char *name, const struct histogram *latency) {
    static const double percentiles[] = {50, 90, 99, 99.9, 99.99, 100};
    printf(", \"%s\": {", name);
    for (size_t i = 0; i < sizeof percentiles / sizeof *percentiles; i++)
        printf("%s\"%g\": %.3f", i ? ", " : "", percentiles[i], histogram_ms(latency, percentiles[i] / 100));
    printf("}");
}

static void print_figures(const struct traffic *t, const struct schedule *schedule) {
    printf("{\"records\": %lld, \"requests\": %lld, \"retries\": %lld, \"commits\": %lld, \"clients_cpu_s\": "
           "%.3f",
           (long long)t->produced, (long long)t->exchange.requests_n, (long long)t->retries,
           (long long)t->commits, own_cpu_s() - schedule->own_cpu_s);
    print_latencies("acknowledged_ms", &t->acknowledged_latency);
    print_latencies("consumed_ms", &t->consumed_latency);
    printf(", \"consumed_histogram\": ");
    histogram_print(&t->consumed_latency);
    puts("}");
}

static bool is_delivered(const struct traffic *t, const struct schedule *schedule) {
    return t->acknowledged == schedule->total && t->consumed == schedule->total * t->options.groups;
}

/* Is the line this word and a number? */
static bool is_command(const char *line, const char *word, int64_t *number) {
    size_t n = strlen(word);
    return !strncmp(line, word, n) && line[n] == ' ' &&
           !number_parse(kstr_of(line + n + 1), 1, INT32_MAX, number);
}

static void begin_load(struct traffic *t, struct schedule *schedule, int64_t rate, int64_t total,
                       int64_t now) {
    if (!is_delivered(t, schedule)) fail("the last load is not stopped yet");

    *schedule =
        (struct schedule){rate, now, total, .is_stopping = total < INT64_MAX, .own_cpu_s = own_cpu_s()};
    t->produced = t->acknowledged = t->consumed = t->retries = t->commits = t->exchange.requests_n = 0;
    t->acknowledged_latency = t->consumed_latency = (struct histogram){0};
    t->is_skewed = false;
}

static void obey(struct traffic *t, struct schedule *schedule, const char *line, int64_t now) {
    int64_t n;
    if (is_command(line, "rate", &n)) {
        begin_load(t, schedule, n, INT64_MAX, now);
        puts("{}");
    } else if (is_command(line, "flood", &n)) {
        begin_load(t, schedule, INT32_MAX, n, now);
    } else if (is_command(line, "skew", &n)) {
        begin_load(t, schedule, INT32_MAX, n, now);
        t->is_skewed = true;
    } else if (!strcmp(line, "status")) {
        int64_t missing = count_due(schedule, now) - t->consumed / t->options.groups;
        printf("{\"behind_s\": %.3f}\n", (double)missing / (double)schedule->rate);
    } else if (!strcmp(line, "stop")) {
        schedule->total = count_due(schedule, now);
        schedule->is_stopping = true;
    } else {
        fail("'%s' is not a command: expected rate N, status, stop, flood N or skew N", line);
    }
}

/* Each command waits for its answer, so one read has one line. False: the input has ended. */
static bool read_command(struct traffic *t, struct schedule *schedule, int64_t now) {
    char line[LINE_BYTES];
    ssize_t n = read(STDIN_FILENO, line, sizeof line - 1);
    if (n <= 0) return n < 0 && errno == EAGAIN;

    line[n] = 0;
    line[strcspn(line, "\n")] = 0;
    obey(t, schedule, line, now);
    return true;
}

static void run(struct traffic *t) {
    struct schedule schedule = {.rate = 1};
    int64_t next_input = 0, last_progress = clock_mono_ns(), done = 0;

    for (;;) {
        int64_t now = clock_mono_ns();
        if (now >= next_input) {
            if (!read_command(t, &schedule, now)) return;
            next_input = now + INPUT_MS * MILLISECOND;
        }

        bool is_idle = is_delivered(t, &schedule);
        if (is_idle && schedule.is_stopping) print_figures(t, &schedule);
        if (is_idle) schedule.is_stopping = false;
        if (is_idle || done != t->acknowledged + t->consumed) last_progress = now;
        done = t->acknowledged + t->consumed;
        if (now - last_progress > STALL_S * SECOND)
            fail("no progress for %d s: %lld records are produced, %lld acknowledged, and %lld read by %d "
                 "groups",
                 STALL_S, (long long)t->produced, (long long)t->acknowledged, (long long)t->consumed,
                 t->options.groups);

        int64_t next_record = produce_due_records(t, &schedule, now), next_batch = producers_work(t, now);
        consumers_work(t, now);
        leaders_work(t, now);

        int64_t next = next_record < next_batch ? next_record : next_batch;
        exchange_serve(&t->exchange, next < next_input ? next : next_input);
    }
}

/* ---- options ---- */

static int read_number(int low, int high) {
    int64_t n;
    if (number_parse(kstr_of(optarg), low, high, &n))
        fail("'%s' is not a number from %d to %d", optarg, low, high);
    return (int)n;
}

static struct client_security *read_options(struct traffic_options *options, int argc, char **argv) {
    const char *settings[SETTINGS_MAX];
    int settings_n = 0;
    *options = (struct traffic_options){.producers = 4,
                                        .groups = 2,
                                        .members = 2,
                                        .record_bytes = 1024,
                                        .batch_bytes = 16384,
                                        .linger_ms = 5};

    for (int c; (c = getopt(argc, argv, "p:t:n:c:g:m:s:b:l:kX:")) != -1;) {
        switch (c) {
        case 'p': options->port = read_number(1, UINT16_MAX); break;
        case 't': options->topic = optarg; break;
        case 'n': options->partitions = read_number(1, 100000); break;
        case 'c': options->producers = read_number(1, PRODUCERS_MAX); break;
        case 'g': options->groups = read_number(1, 100); break;
        case 'm': options->members = read_number(1, 1000); break;
        case 's': options->record_bytes = read_number(sizeof(int64_t), 500000); break;
        case 'b': options->batch_bytes = read_number(0, 500000); break;
        case 'l': options->linger_ms = read_number(0, 10000); break;
        case 'k': options->has_keys = true; break;
        case 'X':
            if (settings_n == SETTINGS_MAX) fail("more than %d settings", SETTINGS_MAX);
            settings[settings_n++] = optarg;
            break;
        default: exit(1);
        }
    }

    if (!options->port || !options->topic || !options->partitions || optind != argc)
        fail("usage: traffic -p PORT -t TOPIC -n PARTITIONS [options]; bench/traffic/main.c has the options");
    if (options->members > options->partitions) options->members = options->partitions;
    return target_security(settings, settings_n);
}

int main(int argc, char **argv) {
    static struct traffic traffic;
    struct traffic *t = &traffic;
    struct client_security *security = read_options(&t->options, argc, argv);
    if (security && security->mechanism) fail("logins are not supported");
    signal(SIGPIPE, SIG_IGN);
    setvbuf(stdout, NULL, _IOLBF, 0);
    fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK);

    target_open(&t->target, t->options.port, t->options.topic, t->options.partitions, security);
    target_wait(&t->target);
    exchange_open(&t->exchange, t->options.port);
    t->exchange.security = security;
    leaders_start(t);
    producers_start(t);
    consumers_start(t);

    puts("ready");
    run(t);
    return 0;
}
