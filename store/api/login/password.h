/* Hashes passwords with bcrypt, and compares them with hashes. This takes some ten milliseconds by
 * intention, so worker threads do it. */
#ifndef DECREE_STORE_API_PASSWORD_H
#define DECREE_STORE_API_PASSWORD_H

#include <uv.h>

#include "list.h"
#include "macros.h"

enum {
    PASSWORD_BYTES_MAX = 72, /* bcrypt ignores everything behind */
    BCRYPT_COST = 10,        /* as in etcd */
};

/* All jobs of an API server. They wait in the order of their arrival. */
struct passwords {
    uv_loop_t *loop;
    unsigned cost;
    struct list held, waiting;
    unsigned running;
    /* The last job has ended, and no other waits. */
    void (*idle)(struct passwords *p);
};

struct password_job;

/* hash: the new hash; after a comparison NULL if the password is wrong. Valid during the callback.
 */
typedef void (*password_cb)(void *data, const char *hash);

void passwords_init(struct passwords *p, uv_loop_t *loop, unsigned cost);

/* Hashes the password, or compares it with a hash. Copies both. hash "": a user without a password
 * or no user; the comparison fails, after the same time. cb runs once, later. A job with is_held
 * waits for passwords_release. */
struct password_job *password_hash(
    struct passwords *p, const char *password, password_cb cb, void *data);
struct password_job *password_compare(struct passwords *p, const char *password, const char *hash,
    bool is_held, password_cb cb, void *data);
/* Lets the oldest held job go on, if there is any. Returns whether more jobs are held. */
bool passwords_release(struct passwords *p);
/* cb will not run. NULL is accepted. Returns NULL. */
struct password_job *password_cancel(struct password_job *job);

#endif
