#cloud-config
# Lets a new machine join as an agent. Replace the URL and the token, for example by the token of:
#
#     decree token create --agent --group web --ttl 8760h --forget-after 2h
#
# Any program that can read the user data can join with this token.
write_files:
  # With this role the package starts no store.
  - path: /etc/decree/decree.conf
    permissions: "0644"
    content: |
      secure = yes
      user = decree
      role = agent
      services-from-store = yes
  - path: /run/decree-token
    permissions: "0600"
    content: decree-agent-TOKEN
runcmd:
  - curl -fsS --retry 5 -o /var/tmp/decree.deb https://files.example.org/decree-0.4.0-linux-amd64.deb
  # For the RPM: dnf install -y /var/tmp/decree.rpm
  - DEBIAN_FRONTEND=noninteractive apt-get install -y /var/tmp/decree.deb
  - DECREE_JOIN=$(cat /run/decree-token) decreed
