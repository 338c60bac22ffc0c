/* Decides whether a host lets an apply store its version. Pure.
 *
 * A turn can end in many ways: a host refuses, is busy, is denied a key, loses its link, or is shut
 * down. If each way had a rule of its own, a forgotten way would store a version that nobody has
 * tested. So there is one rule. A changed host must confirm the version after the last wave, and
 * anything else is a failure. The rule has two exceptions:
 *
 * - The host has left (enum departure), either before it swapped a file, or while its new files
 *   were passing their tests.
 * - Each changed service of the host has failed, and is *excused*: it was failing before the apply
 *   too. An earlier edit by hand or a failed write excuses only the writing of the files. A canary
 *   has no excuse.
 *
 * The coordinator limits the first exception; see "Hosts that leave" in coordinator.h. Above all, a
 * pass does not excuse a host whose lease then expires. Such a host fails as lost, apart from a
 * small share of hosts after the canaries.
 *
 * For example, web3 answers that it is busy with a put. It has not left, and its nginx was working.
 * So web3 is unconfirmed, and the apply fails. */
#ifndef DECREE_FLEET_CONFIRMATION_H
#define DECREE_FLEET_CONFIRMATION_H

#include "apply_host.h"

enum confirmation {
    CONFIRMATION_NEEDLESS, /* the version changes nothing on the host */
    CONFIRMATION_GIVEN,
    CONFIRMATION_EXCUSED,
    CONFIRMATION_LEFT,
    CONFIRMATION_MISSING,
};

/* Returns how the host stands to the version. Only CONFIRMATION_MISSING counts as a failure.
 * last_round is the number of the newest round in which all hosts were asked to verify again. */
enum confirmation confirmation_of(const struct apply_host *h, int64_t last_round);
/* Returns whether each failure of this service in the host's current call is excused. This needs a
 * host of a wave on which the service did not work with the live version. A canary has no
 * excuse. */
bool confirmation_excuses_service(const struct apply_host *h, const char *service);
/* Returns whether the answer says that the files of a service could not be written, as they could
 * not before the apply. The host then knows nothing about the version. */
bool confirmation_finds_stuck(const struct apply_host *h, const struct call_answer *answer);
/* Returns whether the failure in this answer is excused. */
bool confirmation_excuses_answer(const struct apply_host *h, const struct call_answer *answer);

#endif
