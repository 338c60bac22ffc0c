/* A token for members is worth as much as root, so the agent's key proves no permission. It only
 * tells the cluster that the new member is the same host, and not another host with the same name.
 */
#include "promotion.h"

#include <errno.h>
#include <stdio.h>

#include "agent_identity.h"
#include "base64.h"
#include "cert.h"
#include "file.h"
#include "log.h"

/* --secure sets the host name, or the name of an earlier store. */
static bool is_named(const struct options *o)
{
    const char *origin = option_origin(o, OPT_NAME);

    return option_is_set(o, OPT_NAME) && strcmp(origin, KEPT_NAME_FILE) != 0 &&
        strcmp(origin, "--secure") != 0;
}

char *promotion_agent_name(const struct options *o, const char *state_dir)
{
    _cleanup_free_ char *dir = xasprintf("%s/" CREDENTIALS_DIR, state_dir);
    _cleanup_free_ char *name = agent_identity_name(dir);

    if (name == NULL || agent_identity_is_copied(dir)) {
        return NULL;
    }
    if (is_named(o) && strcmp(name, option_string(o, OPT_NAME)) != 0) {
        return NULL;
    }
    return TAKE_PTR(name);
}

/* With role = store, the agent goes on under its own certificate. */
static bool becomes_member(const struct options *o)
{
    _cleanup_free_ char *data_dir = option_data_dir(o);

    if (!option_is_set(o, OPT_JOIN) || strcmp(option_string(o, OPT_ROLE), "both") != 0) {
        return false;
    }
    return !file_exists(data_dir, CREDENTIALS_DIR "/" CREDENTIALS_AUTHORITY);
}

void promotion_prepare(struct options *o, const char *state_dir)
{
    _cleanup_free_ char *name = becomes_member(o) ? promotion_agent_name(o, state_dir) : NULL;
    _cleanup_free_ char *key = file_load(state_dir, CREDENTIALS_DIR "/" CREDENTIALS_KEY);
    _cleanup_strbuf_ struct strbuf public_key = {0}, text = {0};

    if (name == NULL || key == NULL || !cert_key_public(key, &public_key)) {
        return;
    }
    base64_encode(&text, strbuf_bytes(&public_key));
    o->agent_key = strbuf_take_cstr(&text);
    free(o->values[OPT_NAME]);
    o->values[OPT_NAME] = TAKE_PTR(name);
}

void promotion_finish(const struct options *o, const char *state_dir)
{
    _cleanup_free_ char *dir = xasprintf("%s/" CREDENTIALS_DIR, state_dir);
    _cleanup_free_ char *aside = xasprintf("%s/replaced-XXXXXX", state_dir);

    if (o->agent_key == NULL || !file_exists(dir, CREDENTIALS_CA)) {
        return;
    }
    if (mkdtemp(aside) == NULL || rename(dir, aside) < 0) {
        log_warn("cannot move the revoked credentials away: %s. Remove %s", strerror(errno), dir);
    }
}
