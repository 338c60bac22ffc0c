#cloud-config
# Lets a new machine join as an agent, and wait for its files. Replace the URL and the token, for
# example by the token of:
#
#     decree token create --agent --group web --ttl 8760h --forget-after 2h
#
# If the machine does not appear, read its /var/log/cloud-init-output.log.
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
  # cloud-init runs these commands only once. So each step is repeated for an hour, while the network
  # or the store is away, or while another program installs packages.
  - |
    retry() {
      deadline=$(($(cut -d. -f1 /proc/uptime) + 3600))
      until "$@"; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt $deadline ] || { echo "Decree: giving up on: $*" >&2; exit 1; }
        sleep 5
      done
    }
    join_and_write_files() {
      DECREE_JOIN=$(cat /run/decree-token) decreed-agent --once --services-from-store --state-dir /var/lib/decree-agent
    }
  - retry curl -fsS --connect-timeout 20 --speed-time 60 -o /var/tmp/decree.deb https://files.example.org/decree-0.10.0-linux-amd64.deb
  # For the RPM: retry dnf install -y /var/tmp/decree.rpm
  - retry env DEBIAN_FRONTEND=noninteractive apt-get install -y /var/tmp/decree.deb
  # Install the programs that Decree configures before this point.
  - systemctl stop decreed-agent
  # The agent starts after a failure too, so that `decree hosts` shows the reason.
  - (retry join_and_write_files); code=$?
  - systemctl start decreed-agent || exit
  - test $code = 0 || exit $code
  # The files do not prove that a service runs. Add your health check, such as:
  # - retry curl -fsS --max-time 5 http://localhost/health
  # Replace this line by the command that admits traffic, such as the signal for your autoscaler.
  - echo "Decree has written the files of this host"
