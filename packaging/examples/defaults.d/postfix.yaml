# Any other file of values may override these.
postfix:
  domain: example.org
  hostname: !template '{{hostname}}.{{value "/postfix/domain"}}'
  destinations:
    - !template '{{value "/postfix/hostname"}}'
    - localhost
  networks: [127.0.0.0/8, "[::1]/128"]
  # Without a relay, Postfix delivers directly. To use a relay, set in values.yaml or for a host:
  #   relay: {host: smtp.example.org, user: shop}
  # and supply /postfix/relay_password with --secrets.
