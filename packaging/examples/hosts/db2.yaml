# A list replaces the whole list of the group: db2 admits nobody from the network.
db:
  rules:
    - {user: postgres, method: peer}
    - {from: 0.0.0.0/0, method: reject}
