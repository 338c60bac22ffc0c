# The private halves of these keys do not exist. Put your own keys here.
ssh:
  tries: 4
  x11: no
  users:
    - login: deploy
      keys:
        - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOXAM/NdlKlxmhOS/ClCgw8plP1daRpP0ScGDsJ3qoFi first
        - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHQQ0RkzKgmGe2jvKpYY/KN0cK1c2szB51EEIjcuGn8G second
    - login: backup
      restricted: yes
      keys:
        - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJhYlkH6JDscGoKoDcT2dDTy//18V0pTW2Gt94aQcwFU nightly
