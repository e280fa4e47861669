/* SPDX-License-Identifier: Apache-2.0 */
/* Which signals stop the broker, and what the others ask for. */
#ifndef TOKKI_MAIN_SIGNALS_H
#define TOKKI_MAIN_SIGNALS_H

#include <signal.h>

/* Owner: main. */
struct signals {
    sigset_t waited;
    /* The broker was started in a terminal and not by nohup: it ends with the terminal. */
    bool ends_with_terminal;
};

/* Block all that signals_wait takes, in this thread and those that it starts from now on. */
void signals_block(struct signals *signals);

/* What signals ask for besides a stop. */
struct signal_answers {
    void *context;
    void (*reload)(void *context); /* SIGHUP */
    void (*report)(void *context); /* SIGUSR1 */
    void (*rest)(void *context);   /* nothing came for a while */
};

/* Answer signals until one asks the broker to stop: SIGTERM, SIGINT, or SIGHUP because the terminal
 * closed. Returns why it stops, as words for the log; NULL: signals_wake was called. */
const char *signals_wait(const struct signals *signals, const struct signal_answers *answers);
/* Has one come that ends the program? For a main thread that waits for something else. */
bool signals_end_is_due(void);
/* Have signals_wait return. Any thread. */
void signals_wake(void);

#endif
