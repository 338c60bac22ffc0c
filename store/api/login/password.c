/*     held --passwords_release--> waiting --a thread is free--> running --> cb
 *
 * A cancelled job that is running goes on without a callback: crypt(3) cannot be interrupted. */
#include "password.h"

#include <string.h>

#include <crypt.h>

#include <openssl/crypto.h>

#include "alloc.h"

enum {
    /* Threads. Other work needs the rest of libuv's pool, and the processors. */
    RUNNING_MAX = 2,
};

struct password_job {
    uv_work_t work;
    struct list link; /* in passwords->held or ->waiting */
    struct passwords *p;
    char *password;                  /* owned, wiped at the end */
    char setting[CRYPT_OUTPUT_SIZE]; /* of crypt(3): the hash to compare with, or method and salt */
    char result[CRYPT_OUTPUT_SIZE];  /* "": it has failed */
    bool compares, is_dummy, is_running;
    password_cb cb; /* NULL: cancelled */
    void *data;
};

void passwords_init(struct passwords *p, uv_loop_t *loop, unsigned cost)
{
    *p = (struct passwords){.loop = loop, .cost = cost};
    list_init(&p->held);
    list_init(&p->waiting);
}

static void job_free(struct password_job *job)
{
    list_del(&job->link);
    explicit_bzero(job->password, strlen(job->password));
    free(job->password);
    explicit_bzero(job, sizeof(*job));
    free(job);
}

/* Runs in a thread. */
static void run(uv_work_t *work)
{
    struct password_job *job = container_of(work, struct password_job, work);
    struct crypt_data *data = xcalloc(1, sizeof(*data));
    const char *hash = crypt_rn(job->password, job->setting, data, (int)sizeof(*data));

    if (hash != NULL && hash[0] != '*') {
        (void)snprintf(job->result, sizeof(job->result), "%s", hash);
    }
    explicit_bzero(data, sizeof(*data));
    free(data);
}

static const char *outcome(const struct password_job *job)
{
    size_t n = strlen(job->result);

    if (!job->compares) {
        return n != 0 ? job->result : NULL;
    }
    return !job->is_dummy && n != 0 && n == strlen(job->setting) &&
            CRYPTO_memcmp(job->result, job->setting, n) == 0
        ? job->setting
        : NULL;
}

static void start_next(struct passwords *p);

static void on_done(uv_work_t *work, int status _unused_)
{
    struct password_job *job = container_of(work, struct password_job, work);
    struct passwords *p = job->p;

    decree_assert(p->running > 0);
    p->running--;
    start_next(p);
    if (job->cb != NULL) {
        job->cb(job->data, outcome(job));
    }
    job_free(job);
    if (p->running == 0 && p->idle != NULL) {
        p->idle(p); /* may free p */
    }
}

static void start_next(struct passwords *p)
{
    while (p->running < RUNNING_MAX && !list_empty(&p->waiting)) {
        struct password_job *job = list_entry(p->waiting.next, struct password_job, link);
        int r = uv_queue_work(p->loop, &job->work, run, on_done);

        decree_assert(r == 0); /* it fails only without a function */
        list_del(&job->link);
        job->is_running = true;
        p->running++;
    }
}

static struct password_job *start(
    struct passwords *p, struct list *queue, const char *password, password_cb cb, void *data)
{
    struct password_job *job = xcalloc(1, sizeof(*job));

    job->p = p;
    job->password = xstrdup(password);
    job->cb = cb;
    job->data = data;
    list_add_tail(queue, &job->link);
    return job;
}

/* A fresh salt from the kernel's random numbers. */
static void set_new_salt(struct password_job *job)
{
    char *made =
        crypt_gensalt_rn("$2b$", job->p->cost, NULL, 0, job->setting, (int)sizeof(job->setting));

    if (made == NULL) {
        decree_fatal("this system's libcrypt has no bcrypt, which passwords need");
    }
}

struct password_job *password_hash(
    struct passwords *p, const char *password, password_cb cb, void *data)
{
    struct password_job *job = start(p, &p->waiting, password, cb, data);

    set_new_salt(job);
    start_next(p);
    return job;
}

struct password_job *password_compare(struct passwords *p, const char *password, const char *hash,
    bool is_held, password_cb cb, void *data)
{
    struct password_job *job = start(p, is_held ? &p->held : &p->waiting, password, cb, data);

    job->compares = true;
    job->is_dummy = hash[0] == '\0' || password[0] == '\0' || strlen(hash) >= sizeof(job->setting);
    if (job->is_dummy) {
        set_new_salt(job);
    } else {
        (void)snprintf(job->setting, sizeof(job->setting), "%s", hash);
    }
    start_next(p);
    return job;
}

bool passwords_release(struct passwords *p)
{
    if (!list_empty(&p->held)) {
        struct list *oldest = p->held.next;

        list_del(oldest);
        list_add_tail(&p->waiting, oldest);
        start_next(p);
    }
    return !list_empty(&p->held);
}

struct password_job *password_cancel(struct password_job *job)
{
    if (job != NULL && job->is_running) {
        job->cb = NULL;
    } else if (job != NULL) {
        job_free(job);
    }
    return NULL;
}
