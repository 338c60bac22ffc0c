/* Gives a single host its order to reboot, and follows its record until the reboot has a result.
 * The store may be away meanwhile, since the host may have its only member, or the command's
 * tunnel. */
#ifndef DECREE_CLI_REBOOT_TURN_H
#define DECREE_CLI_REBOOT_TURN_H

#include "commands.h"
#include "reboot_order_list.h"
#include "str_list.h"

enum [[nodiscard]] turn_end {
    TURN_REBOOTED,
    TURN_NOT_REQUIRED,
    TURN_OWN_HOST_GOES, /* the command's own host is shutting down */
    TURN_NOT_REBOOTED,  /* the host serves as before */
    TURN_LEFT_OUT,      /* it has gone down, and has not passed */
    TURN_INTERRUPTED,
};

struct reboot_turn {
    /* Given. */
    struct cli *cli;
    const struct reboot_target *target;
    struct reboot_order order; /* the turn sets since_ms */
    uint64_t patience_ms;      /* for each step */
    int name_width;

    /* Found. */
    struct err why; /* unless the host has passed; the caller clears it */
    bool has_gone_down, is_drained;

    /* Private. */
    uint64_t began_ms, news_ms;
    char *line;
    struct str_list said;
};

enum turn_end reboot_turn_take(struct reboot_turn *t);

#endif
