# a proxy
log_level = "warn"
wait = "1s:4s"
consul {
  address = "127.0.0.1:9"
  ssl { enabled = false, verify = true }
}
/* the program */
exec {
  command = "nginx -g 'daemon off;' && echo ${A:-"b"}"
  reload_signal = "SIGHUP"
  env { custom = ["A=1", "B=\u00e9"] }
}
template {
  destination = "/run/ct-sample/a.conf"
  perms = 0640
  command = ["true", "x"] // a list
  contents = <<-EOF
    Grüße {{ "x" | toUpper }}
    EOF
}
