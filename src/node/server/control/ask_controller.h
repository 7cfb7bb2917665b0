/* Requests that only the active controller can answer: changes of topics, configurations, quotas, features …
 * Any other broker passes them on in an Envelope, together with the client's identity, and returns the answer
 * to its client unchanged; while the controller moves it tries again, for up to a minute. A controller that
 * is not the active one answers NOT_CONTROLLER. Source: ForwardingManager, ControllerApis. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ASK_CONTROLLER_H
#define OTTLA_NODE_SERVER_CONTROL_ASK_CONTROLLER_H

struct request;

/* Loop thread; `in` is the request's struct. Finishes the request later. */
void ask_controller(struct request *r, const void *in);
/* The same for a handler that builds the answer itself: asks `in`, of the same API, fills `out`, the
 * response's struct, and calls finish(r) on the loop. If the controller could not be asked, `out` has the
 * error. */
void ask_controller_for(struct request *r, const void *in, void *out, void (*finish)(struct request *r));

#endif
