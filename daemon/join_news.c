/* An agent asks by its own ways to the store, since the addresses in an old token may be gone. If
 * these ways fail, the token's addresses are news. Only a member can read the groups of a token; an
 * agent learns of a missing group from the refusal of a dry join. */
#include "join_news.h"

#include <stdio.h>

#include "agent_identity.h"
#include "cert.h"
#include "credentials.h"
#include "file.h"
#include "options.h"
#include "question.h"
#include "site_keys.h"

static json_t *ask(
    const struct credentials *c, const char *endpoints, const char *path, json_t *request_consume)
{
    struct question q = {0};

    question_ask(&q, &(struct v3_options){.endpoints = endpoints, .tls = credentials_files(c)},
        path, request_consume);
    return q.reply;
}

/* ---- an agent ---- */

/* The caller's; NULL if there is none. The option `endpoints` wins, as for the agent. */
static char *endpoints_of_agent(const struct credentials *c)
{
    _cleanup_(options_deinit) struct options o = {0};
    char name[] = "decreed-agent";

    (void)unsetenv("DECREE_ENDPOINTS"); /* of root's shell, not of the unit */
    if (options_read(&o, FOR_AGENT_PROGRAM, 1, (char *const[]){name, NULL}, NULL) == 0 &&
        option_is_set(&o, OPT_ENDPOINTS)) {
        return option_endpoints(&o);
    }
    return credentials_endpoints(c);
}

static enum join_news news_for_agent(
    struct credentials *c, const char *name, struct join_token *token)
{
    _cleanup_free_ char *endpoints = endpoints_of_agent(c);
    json_auto_t *status = NULL;
    int rc;

    status = endpoints != NULL ? ask(c, endpoints, "/maintenance/status", json_object()) : NULL;
    if (status == NULL) {
        return JOIN_NEWS_SOME;
    }
    free(token->endpoints);
    token->endpoints = TAKE_PTR(endpoints);
    rc = credentials_join(
        c, &(struct credentials_request){.token = token, .name = name, .is_dry = true}, NULL);
    if (rc == CREDENTIALS_TOKEN_EXPIRED) {
        return JOIN_NEWS_EXPIRED;
    }
    if (rc == 0) {
        return JOIN_NEWS_NONE;
    }
    if (!credentials_are_from(c, token)) {
        return JOIN_NEWS_SOME;
    }
    /* The host has had all that this token gives. It may have left a group since. */
    return rc == CREDENTIALS_NEWS && c->secret.len > 0 ? JOIN_NEWS_NONE : JOIN_NEWS_EXPIRED;
}

/* ---- a member ---- */

static const json_t *find_token(const json_t *list, const struct join_token *token)
{
    const struct digest digest = cert_token_digest(token);

    v3_for_each (listed, json_object_get(list, "tokens")) {
        if (strcmp(v3_text(listed, "id"), digest_id(&digest).text) == 0) {
            return listed;
        }
    }
    return NULL;
}

/* The caller's. */
static json_t *read_membership(const struct credentials *c, const char *endpoints, const char *name)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", name), *memory = NULL;
    json_auto_t *reply = ask(c, endpoints, "/kv/range", v3_keys(bytes_str(key), BYTES_LITERAL("")));
    const json_t *kv = json_array_get(json_object_get(reply, "kvs"), 0);
    struct bytes value = v3_bytes(kv, "value", &memory);

    return json_loadb((const char *)value.data, value.len, 0, NULL);
}

static bool is_in_group(const json_t *membership, const char *group)
{
    v3_for_each (own, json_object_get(membership, "groups")) {
        if (json_is_string(own) && strcmp(json_string_value(own), group) == 0) {
            return true;
        }
    }
    return false;
}

static enum join_news news_for_member(const struct credentials *c, const struct join_token *token)
{
    _cleanup_free_ char *name = file_load(c->dir, KEPT_NAME_FILE);
    json_auto_t *list = ask(c, token->endpoints, "/auth/token/list", json_object());
    const json_t *listed = find_token(list, token);
    json_auto_t *membership = NULL;
    enum join_news news = JOIN_NEWS_NONE;

    if (listed == NULL || name == NULL) {
        return JOIN_NEWS_EXPIRED;
    }
    membership = read_membership(c, token->endpoints, name);
    v3_for_each (prefix, json_object_get(listed, "read")) {
        const char *role = json_is_string(prefix) ? json_string_value(prefix) : "";
        const size_t n = strlen(SITE_GROUP_ROLE);

        if (strncmp(role, SITE_GROUP_ROLE, n) == 0 && !is_in_group(membership, role + n)) {
            (void)fprintf(stderr,
                "decreed: a token adds no member to a group. Run: decree group add %s %s\n",
                role + n, name);
            news = JOIN_NEWS_SOME;
        }
    }
    return news;
}

enum join_news join_news_main(const char *dir)
{
    const char *text = getenv(JOIN_VARIABLE);
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_free_ char *agent = NULL;

    if (join_token_parse(text != NULL ? text : "", &token, NULL) < 0 ||
        !credentials_init(&c, dir)) {
        return JOIN_NEWS_SOME;
    }
    agent = agent_identity_name(c.dir);
    return agent != NULL ? news_for_agent(&c, agent, &token) : news_for_member(&c, &token);
}
