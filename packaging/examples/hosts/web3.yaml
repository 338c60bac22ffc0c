# For the host web3 alone.
web:
  greeting: good day
