redis:
  port: 6379
  bind: [127.0.0.1]
  # A host that overrides dir also gets its log there.
  dir: /var/lib/redis
  logfile: !template '{{value "/redis/dir"}}/redis.log'
  appendonly: no
  # No password, until --secrets supplies /redis/password.
  password: ""
