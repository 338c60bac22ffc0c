/* The facts about a version and its command by which the rules of a plan decide: whom the plan asks
 * (plan_invitation.h), and whether the answers let it pass (plan_verdict.h). All is borrowed. */
#ifndef DECREE_FLEET_PLAN_TERMS_H
#define DECREE_FLEET_PLAN_TERMS_H

#include "fleet_json.h"
#include "tree.h"

struct plan_terms {
    /* The version. */
    const struct tree *writes; /* the keys that it changes */
    struct texts groups;       /* all its groups */
    struct texts proposed;     /* the groups with a new bundle */
    struct texts lacking;      /* the groups that still lack a permission for its keys */
    bool has_bundles;          /* the plan shows at least one bundle to the hosts */
    bool is_signed;
    bool would_leak; /* the plan would show a secret to a group that must not read it */

    /* The live version. */
    struct texts failed; /* the hosts that have failed it */
    bool was_signed;

    /* The command. */
    bool is_rollback, is_strict;
    bool stores_version; /* false for `decree plan` */
    bool skips_checks;   /* --no-plan */
    bool needs_answers;  /* each running host must answer, and must be able to read its keys */
    bool wants_edits;    /* unchanged services report their edited files too */
    bool retries;        /* the site is unchanged, and its failed hosts try again */
    bool runs_setups;    /* the site is unchanged, and hosts run the setups that were left */
};

#endif
