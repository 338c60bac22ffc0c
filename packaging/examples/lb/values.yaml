lb:
  balance: roundrobin
