/* A service in a change of its own is left to this change. */
#include "bystanders.h"

#include "clock.h"

enum { AGAIN_MS = 250, CONNECT_MS = 2000, STORE_TIMEOUT_MS = 10 * 1000 };

enum standing { STANDING_UNKNOWN, STANDING_SOUND, STANDING_UNSOUND };

struct bystander {
    struct bystanders *owner;
    char *name;
    enum standing standing;
    bool is_doubted;
    uint64_t due_ms, failing_since_ms, timeout_ms;
    struct service_command command;
    struct health_probe *probe;
    char *url; /* of the probe */
};

static void take_result(struct bystander *x, bool ok, const struct reason *why)
{
    struct bystanders *b = x->owner;
    uint64_t now = clock_boot_ms();

    if (x->standing == STANDING_UNKNOWN) {
        x->standing = ok ? STANDING_SOUND : STANDING_UNSOUND;
    }
    x->is_doubted = !ok && x->standing == STANDING_SOUND;
    x->failing_since_ms = ok ? 0 : x->failing_since_ms != 0 ? x->failing_since_ms : now;
    x->due_ms = ok ? 0 : now + AGAIN_MS;
    if (x->is_doubted && now - x->failing_since_ms >= x->timeout_ms &&
        !finding_is_set(&b->failure)) {
        b->service = x->name;
        finding_setf(&b->failure, SERVICE_VERIFY_FAILED, why, "%s: %s",
            x->name[0] != '\0' ? "it has worked, and fails with the version in place"
                               : "no new connection reaches the store",
            why->cause);
    }
    b->on_news(b);
}

static void on_verify(struct service_command *c)
{
    struct reason why = service_command_reason(c);

    take_result(container_of(c, struct bystander, command), c->ok && !c->found_stopped, &why);
}

static void on_probe(void *data, enum catalog_status status, const char *output)
{
    struct bystander *x = data;

    take_result(x, status == CATALOG_PASSING, &(struct reason){.cause = output});
    x->probe = health_probe_free(x->probe);
}

static bool start_probe(struct bystander *x)
{
    const struct service_set *set = x->owner->set;
    const char *host = strstr(v3_client_endpoint(source_client(set->source)), "://");

    free(x->url);
    x->url = host != NULL && host[3] != '/' ? xasprintf("tcp%s", host) : NULL;
    x->timeout_ms = STORE_TIMEOUT_MS;
    if (x->url != NULL) {
        x->probe = announcer_probe(set->runners.announcer,
            &(struct health_probe_spec){
                .url = x->url, .timeout_ms = CONNECT_MS, .on_result = on_probe, .data = x});
    }
    return x->url != NULL;
}

static bool start_verify(struct bystander *x)
{
    const struct runner *r = x->owner->find(x->owner, x->name);

    x->timeout_ms = r != NULL ? runner_verify(r, &x->command, on_verify) : 0;
    return x->timeout_ms != 0;
}

static bool is_running(const struct bystander *x)
{
    return x->probe != NULL || service_command_is_running(&x->command);
}

void bystanders_add(struct bystanders *b, const char *name, bool is_sound)
{
    struct bystander *x;

    if (b->n == ARRAY_SIZE(b->all)) {
        return;
    }
    x = b->all[b->n++] = xmalloc(sizeof(*x));
    *x = (struct bystander){.owner = b,
        .name = xstrdup(name),
        .standing = is_sound ? STANDING_SOUND : STANDING_UNKNOWN,
        .is_doubted = !is_sound,
        .command = b->set->runners.command};
    x->command.program = NULL;
}

void bystanders_doubt(struct bystanders *b)
{
    for (size_t i = 0; i < b->n; i++) {
        b->all[i]->is_doubted = b->all[i]->standing != STANDING_UNSOUND;
    }
}

bool bystanders_step(struct bystanders *b, uint64_t now_ms)
{
    bool ret = true;

    for (size_t i = 0; i < b->n; i++) {
        struct bystander *x = b->all[i];

        if (x->is_doubted && !is_running(x) && now_ms >= x->due_ms &&
            !(x->name[0] != '\0' ? start_verify(x) : start_probe(x))) {
            x->is_doubted = false;
            x->failing_since_ms = 0;
            x->standing = x->standing == STANDING_UNKNOWN ? STANDING_UNSOUND : x->standing;
        }
        ret = ret && !x->is_doubted;
    }
    return ret;
}

bool bystanders_are_failing(const struct bystanders *b)
{
    bool ret = false;

    for (size_t i = 0; i < b->n; i++) {
        ret = ret || (b->all[i]->is_doubted && b->all[i]->failing_since_ms != 0);
    }
    return ret;
}

bool bystanders_clear(struct bystanders *b)
{
    size_t n_left = 0;

    for (size_t i = 0; i < b->n; i++) {
        struct bystander *x = b->all[i];

        x->probe = health_probe_free(x->probe);
        x->standing = STANDING_UNSOUND;
        if (is_running(x)) {
            service_command_cancel(&x->command);
            b->all[n_left++] = x;
        } else {
            service_command_deinit(&x->command);
            free(x->name);
            free(x->url);
            free(x);
        }
    }
    b->n = n_left;
    finding_clear(&b->failure);
    return n_left == 0;
}
