/* Does a token bring anything new to a host that has joined before? The agent's program has the
 * client to ask, and changes nothing:
 *
 *     JOIN_VARIABLE=TOKEN decreed-agent JOIN_NEWS_WORD DIR
 *
 * DIR is the state directory of an agent, or the data directory of a member. */
#ifndef DECREE_DAEMON_JOIN_NEWS_H
#define DECREE_DAEMON_JOIN_NEWS_H

#define JOIN_NEWS_WORD "--internal-join-news"

/* The exit codes. A crash must not look like the first two. */
enum join_news {
    JOIN_NEWS_NONE = 10,
    JOIN_NEWS_EXPIRED, /* the cluster accepts the host, but no longer the token */
    JOIN_NEWS_SOME,    /* also if the cluster does not accept the certificate of an agent */
};

/* If a member lacks a group of the token, it prints the remedy. */
enum join_news join_news_main(const char *dir);

#endif
