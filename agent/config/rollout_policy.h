/* The value of `rollout` in a service file. */
#ifndef DECREE_AGENT_ROLLOUT_POLICY_H
#define DECREE_AGENT_ROLLOUT_POLICY_H

enum rollout_mode { ROLLOUT_ALL, ROLLOUT_CANARY, ROLLOUT_COUNT, ROLLOUT_PERCENT };

struct rollout_policy {
    enum rollout_mode mode;
    unsigned width; /* COUNT, PERCENT: so many hosts at a time follow the canary */
};

#endif
