db:
  rules:
    - {user: postgres, method: peer}
    - {method: peer}
    - {database: replication, method: peer}
    - &password {from: 127.0.0.1/32, method: scram-sha-256}
    - {<<: *password, from: "::1/128"}
    - {<<: *password, from: 10.0.1.0/24, database: replication, user: standby}
    - {from: 0.0.0.0/0, user: postgres, method: reject}
    - {<<: *password, from: 10.0.2.0/24, database: shop, user: shop}
    - {<<: *password, from: 10.0.2.0/24, database: blog, user: blog}
    - {<<: *password, from: 10.0.3.0/24, database: shop, user: reports}
    - {<<: *password, from: 10.0.9.9/32, user: monitor}
    - {from: 0.0.0.0/0, method: reject}
