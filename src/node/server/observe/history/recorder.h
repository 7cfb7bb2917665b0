/* Keeps the history of a node's figures, which the console draws: a thread that measures the node at every
 * step (sample.h) and writes the result to a file beside the metadata log (rings.h).
 *
 * A node that nobody asks pays nothing for it. Unless ottla.history.enable says otherwise, the recorder
 * starts with a node that has a console or the file, and on any other node with the first DescribeHistory.
 * Nothing else depends on it: if the file cannot be written, the history has a gap and the log has a
 * warning. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_RECORDER_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_RECORDER_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct recorder;
struct rings;
struct row;
struct strbuf;

/* Reads the settings and starts nothing. NULL: one of them is wrong, and *error says which. */
struct recorder *recorder_create(struct node *n, struct strbuf *error);
/* The node has started. The recorder does, too, if it is wanted already. */
void recorder_begin(struct recorder *r);
/* Ends the recording, and waits for its jobs. Call it before coordinators_end. */
void recorder_stop(struct recorder *r);
/* When the workers have ended. NULL: nothing. */
void recorder_free(struct recorder *r);

/* What a reader needs; valid until recorder_free. */
struct recording {
    int64_t step_ms;
    struct rings *rings;
};
/* Any thread that may wait for the disk. With may_start, starts the recorder if it does not run yet. 0;
 * OE_UNSUPPORTED: it does not run, or ottla.history.enable is false; OE_CLOSED: the node stops; otherwise the
 * reason why there is no file. */
int recorder_open(struct recorder *r, bool may_start, struct recording *to);
/* Measures the step in progress, which is not in the file yet. Any thread that may wait. False: the step has
 * only just begun, or the recorder does not run. */
bool recorder_peek(struct recorder *r, struct row *row);

/* A report (node/server/observe/endpoints/report.h) reads every part of the node, so it must not overlap the
 * start or the stop. False: the node is in one of them. Otherwise call recorder_end_report. Workers. */
bool recorder_begin_report(struct recorder *r);
void recorder_end_report(struct recorder *r);
/* Before any part of the node stops. Waits for a report that has begun. */
void recorder_refuse_reports(struct recorder *r);

#endif
