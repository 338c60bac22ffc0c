/* The keys of decree-zk beside the data of its znodes. client/zookeeper/zk_marker.h has the rest.
 */
#ifndef DECREE_BASE_ZK_KEYS_H
#define DECREE_BASE_ZK_KEYS_H

#define ZK_MARKERS "_decree/zk/"
/* With the id in 16 hex digits: a hash of the session's password, on the session's lease. */
#define ZK_SESSIONS ZK_MARKERS "session/"

#endif
