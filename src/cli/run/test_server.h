/* `ottla server --test`: a Kafka that belongs to a test.
 *
 * The system chooses its ports. Its data is in memory and gone afterwards (ephemeral_dir.h). It ends with
 * the process that has started it, even if that was killed: then its standard input, a pipe, ends. Its log
 * goes to standard error, and one line of JSON for each of these to standard output:
 *
 *   it serves     {"bootstrap":"127.0.0.1:40001","http":"http://127.0.0.1:40002","pid":7,
 *                  "data":"/dev/shm/test-ottla-x","nodes":[{"id":1,"pid":7,"bootstrap":…,"http":…}]}
 *   advance MS    {"advanced_ms":3600000}: time was moved forward (node/server/lifecycle/advance.h)
 *   clear         {"deleted":["orders"]}: what the test has left is gone (test_clear.h), and the time is the
 *                  real one again
 *   registry      {"registry":"http://127.0.0.1:40003"}: the schema registry runs (test_registry.h)
 *   stop ID       {"stopped":2}: a controlled shutdown of one node of a cluster
 *   kill ID       {"killed":2}: as by kill -9
 *   start ID      {"started":2}: it serves again, with its data and at its address
 *   all else      {"error":"…"}
 *
 * If its input is not a pipe, socket or terminal, only a signal stops it. */
#ifndef OTTLA_CLI_RUN_TEST_SERVER_H
#define OTTLA_CLI_RUN_TEST_SERVER_H

enum { TEST_NODES = 9 };

/* Runs it to its end. file: settings as in server.properties, or NULL; overrides: "key=value". Neither may
 * contain the settings of a real cluster's node, so that a real node never becomes a test node by mistake.
 * Returns an exit status. */
int test_server(const char *file, const char *const *overrides, int n, int nodes);

#endif
