# For all hosts.
web:
  greeting: hello
heartbeat:
  seconds: 3600
