/* The gateway's figures, for ZooKeeper's tools and for Prometheus. */
#ifndef DECREE_ZK_REPORT_H
#define DECREE_ZK_REPORT_H

#include "zk_server.h"

/* Appends the answer to a word such as "ruok". False: these bytes are no four small letters. */
bool zk_report_word(const struct zk_server *z, struct bytes word, struct strbuf *out);
void zk_report_metrics(const struct zk_server *z, struct strbuf *out);

#endif
