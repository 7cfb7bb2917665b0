/* ElectLeaders requests that wait a moment. An unclean election takes the best replica, and a client may ask
 * for one before the running replicas have reported their logs. Control thread. */
#ifndef OTTLA_NODE_SERVER_CONTROL_HELD_ELECTIONS_H
#define OTTLA_NODE_SERVER_CONTROL_HELD_ELECTIONS_H

struct control;
struct decision;
struct held_elections;

struct held_elections *held_elections_create(struct control *c);
/* Calls control_decide_now: at once if no report is expected, otherwise when the reports are there, and after
 * five seconds at the latest. */
void held_elections_decide(struct held_elections *h, struct decision *d);
/* The node stops, and is no longer the active controller: ends all requests that wait. */
void held_elections_release(struct held_elections *h);
void held_elections_destroy(struct held_elections *h);

#endif
