/* The value of `rollout` in a service file. */
#ifndef DECREE_AGENT_ROLLOUT_POLICY_H
#define DECREE_AGENT_ROLLOUT_POLICY_H

enum rollout_mode { ROLLOUT_ALL, ROLLOUT_CANARY, ROLLOUT_COUNT, ROLLOUT_PERCENT };

struct rollout_policy {
    enum rollout_mode mode;
    unsigned width; /* COUNT, PERCENT: so many hosts at a time follow the canary */
    bool is_chosen; /* by a line; so ALL also means that a version has no canary for the service */
    bool is_paced;  /* a restart without such a line: a version goes on in quarters */
};

#endif
