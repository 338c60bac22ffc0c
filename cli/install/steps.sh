#!/bin/sh
# The steps of decree install-hosts. The command has this file built in, and sends it with one call
# of on_host or here. Each step may be repeated. A step that asks prints lines of NAME=VALUE.
# shellcheck disable=SC2317 # the command appends the call

conf=/etc/decree/decree.conf
unpacked=/usr/local/lib/decree.new # until the installation is complete

# A step runs to its end even if the connection breaks, and the next run waits for it.
# Without a home, decree has the login of the host itself.
on_host() {
    trap '' HUP PIPE
    umask 022
    export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/nonexistent LC_ALL=C
    (umask 077 && : >>/run/decree-install.lock)
    exec 9>>/run/decree-install.lock && flock 9
    said=$(set -e; exec 2>&1 9>&-; "$@")
    code=$?
    printf '%s\n' "$said"
    exit $code
}

# On the workstation, with the user's login in the environment.
here() { # the command, a step
    set -e
    exec 2>&1
    own_decree=$1
    shift
    decree() { "$own_decree" "$@"; }
    "$@"
}

retry() { # seconds, a command
    end=$(($(date +%s) + $1))
    shift
    until "$@" >/dev/null 2>&1; do
        [ "$(date +%s)" -lt $end ] || { "$@"; return; }
        sleep 0.2
    done
}

option() { sed -n "s/^$1 *= *//p" $conf 2>/dev/null; }

set_option() {
    sed -i "/^$1 *=/d" $conf
    printf '\n%s = %s\n' "$1" "$2" >>$conf
}

port_for() { # client or peer, the usual port
    { option "listen-$1-urls" | grep -o 'https\?://[^, ]*' | sed -n 's/.*:\([0-9][0-9]*\)\/*$/\1/p'; echo "$2"; } | head -n 1
}
client_port() { port_for client 2379; }
peer_port() { port_for peer 2380; }

# ---- questions to a host ----

# Somebody may have installed the programs below another prefix.
is_uninstalled() {
    [ -e /var/lib/decree/wal ] || [ -e /var/lib/decree-agent/credentials/own.crt ] || return 1
    ! command -v decreed && ! systemctl cat decreed.service && ! grep -qx 'decreed\(-agent\)\?' /proc/[0-9]*/comm
} >/dev/null 2>&1

# A store without keys, groups and other hosts counts as new.
has_unused_store() {
    decreed-agent --internal-store-unused /var/lib/decree/agent.sock . 2>/dev/null || return 1
    keys=$(decree get --prefix _decree/ --keys-only) || [ $? = 1 ] || return 1
    ! echo "$keys" | grep -q ^_decree/site/ && [ "$(echo "$keys" | grep -c ^_decree/hosts/)" -le 1 ]
}

find_role() {
    if [ -e /var/lib/decree/credentials/cluster ]; then
        echo joining
    elif [ -e /var/lib/decree/wal ] || grep -qs '^data-dir' $conf; then
        if has_unused_store; then echo new; else echo member; fi
    elif [ -e /var/lib/decree-agent/credentials/own.crt ] || grep -qs '^endpoints\|^consul' $conf; then
        echo agent
    else
        echo new
    fi
}

host_facts() {
    set +e
    stop_listening
    echo
    echo "machine=$(uname -m)"
    echo "name=$({ option name; uname -n; } | head -n 1)"
    echo "routed=$(ip route get 192.0.2.1 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p')"
    echo "addresses=$({ ip -o address show scope global | sed -n '/temporary/!s/.* inet6\? \([^ /]*\).*/\1/p'; hostname -I; } 2>/dev/null | tr '\n' ' ')"
    echo "peer_url=$({ option initial-advertise-peer-urls; option listen-peer-urls; } | sed -n '1s/[, ].*//; 1p')"
    echo "release=$(decree version 2>/dev/null | sed -n '1s/^decree //p')"
    echo "build=$(cat /usr/local/lib/decree/build 2>/dev/null)"
    echo "date=$(cat /usr/local/share/doc/decreed/date 2>/dev/null)"
    [ ! -d /run/systemd/system ] || echo systemd=yes
    [ ! -e $unpacked ] || echo unfinished=yes
    [ ! -e /var/lib/decree-agent/pin ] || echo pinned=yes
    if [ -e /usr/sbin/decreed ] || dpkg-query --control-show decreed postrm >/dev/null 2>&1; then echo packaged=yes; fi
    echo "client_port=$(client_port)"
    echo "peer_port=$(peer_port)"
    for port in "$(client_port)" "$(peer_port)"; do
        ! ss -Hltnp "sport = :$port" 2>/dev/null | grep -qv 'decreed\|systemd' || echo "taken=$port"
    done
    role=$(find_role)
    echo "role=$role"
    if is_uninstalled; then
        echo uninstalled=yes
        if [ "$role" = agent ]; then kept=/var/lib/decree-agent; else kept=/var/lib/decree; fi
        echo "kept_ca=$(checksums 2>/dev/null <$kept/credentials/ca.crt)"
        [ ! -e /var/lib/decree/removed ] || echo expelled=yes
        return 0
    fi
    [ "$role" = member ] || [ "$role" = agent ] || return 0
    [ "$role" = agent ] || systemctl -q is-active decreed || echo stopped=decreed
    systemctl -q is-active decreed-agent || echo stopped=decreed-agent
    echo "members=$(decree member list -o json 2>/dev/null)"
    answer ca ca_checksum
}

connect() { # address, port
    # shellcheck disable=SC2016 # bash expands them
    timeout 3 bash -c ': </dev/tcp/$0/$1' "$1" "$2"
}

# Without a listener, a firewall that rejects would look like a port that nobody uses yet.
listen() {
    systemd-run --quiet --collect --unit decree-install-probe -p RuntimeMaxSec=600 \
        systemd-socket-activate --accept -l "$(client_port)" -l "$(peer_port)" true || return 0
    ! retry 2 connect 127.0.0.1 "$(peer_port)" || printf '\nlistens=yes\n'
}

stop_listening() { systemctl stop decree-install-probe 2>/dev/null || true; }

probe() { # ADDRESS/PORT…
    echo
    for target; do
        case $(connect "${target%/*}" "${target#*/}" 2>&1 && echo open) in
            open | *'No such file'*) echo "open=$target" ;; # a host without bash cannot tell
            *refused*) echo "refused=$target" ;;
        esac &
    done
    wait
}

# ---- changes on a host ----

make_room() {
    rm -rf "${unpacked:?}"/*
    mkdir -p $unpacked /etc/decree
}

# The agent's other files stay, above all the originals of the files that it has replaced.
set_aside() {
    [ ! -e $conf ] || sed -i '/^role *=/d; /^initial-cluster-state *=/d' $conf
    rm -f /etc/decree/store-started
    for old in /var/lib/decree-agent/credentials /var/lib/decree; do
        [ ! -e $old ] || mv -T --backup=numbered $old $old.old
    done
}

# Until it joins, a new host is an agent, and so founds no cluster of its own. Its operator may have
# written single options, such as other ports.
prepare_options() {
    [ -e $conf ] || cat $unpacked/share/decree/decree.conf >$conf
    [ -n "$(option secure)" ] || set_option secure yes
    [ -n "$(option user)" ] || set_option user decree
    [ -n "$(option role)" ] || set_option role agent
}

install_files() {
    if [ ! -e /var/lib/decree/wal ] && [ "$(find_role)" = new ]; then prepare_options; fi
    $unpacked/install
    rm -r $unpacked
}

# The advertised URLs keep loopback out of tokens and logins.
set_address() { # the address for others, the address to listen on
    client=$(client_port) peer=$(peer_port)
    clients=https://$2:$client
    [ "$1" != "$2" ] || [ "$2" = 127.0.0.1 ] || clients=$clients,https://127.0.0.1:$client
    set_option listen-client-urls "$clients"
    set_option listen-peer-urls "https://$2:$peer"
    set_option advertise-client-urls "https://$1:$client"
    set_option initial-advertise-peer-urls "https://$1:$peer"
}

take_services() {
    ! option services-from-store | grep -q '^yes\|^true' || return 0
    set_option services-from-store yes
    systemctl restart decreed-agent
}

found() { # name, group
    sed -i '/^role = agent$/d' $conf
    systemctl restart decreed || { journalctl -u decreed -n 5 -o cat; false; }
    take_services
    retry 60 decree hosts show "$1"
    # A new store offers a token for further members in its log.
    for id in $(decree token list -o json | grep -o '"id":"[^"]*' | cut -d '"' -f 4); do
        decree token revoke "$id"
    done
    retry 60 decree group add "$2" "$1"
}

join() { # token, flags
    export DECREE_JOIN="$1"
    shift
    decreed "$@"
}

# ---- the cluster ----

ca_checksum() { decree ca show 2>/dev/null | cksum; }

# A word for each certificate of the input, which may be JSON.
checksums() {
    sed 's/\\n//g' | tr -d '\n' | grep -o 'BEGIN CERTIFICATE-*[^-]*' | while read -r certificate; do
        printf '%s ' "$(echo "$certificate" | cksum | tr ' ' -)"
    done
}

# A host without programs has missed each rotation.
all_ca_checksums() { decree ca show -o json 2>/dev/null | checksums; }

statuses() { decree status -o json 2>/dev/null || true; }

get_json() { decree get -o json "$@" || [ $? = 1 ]; }

answer() { # name, a command
    name=$1
    shift
    value=$("$@")
    printf '\n%s=%s\n' "$name" "$value"
}

cluster_facts() { # the prefix of noted tokens
    answer members decree member list -o json
    answer ca ca_checksum
    answer cas all_ca_checksums
    answer statuses statuses
    answer name get_json _decree/cluster/name
    answer groups get_json --prefix _decree/site/hosts/
    answer records get_json --prefix _decree/hosts/ --keys-only
    answer alive get_json --prefix _decree/alive/ --keys-only
    answer tokens get_json --prefix "$1" --keys-only
}

# The note lets the next run revoke the token, if this run is killed.
create_token() { # the prefix of noted tokens, flags
    notes=$1
    shift
    answer token decree token create -o json "$@"
    id=${value##*\"id\":\"}
    decree put "$notes${id%%\"*}" ''
}

# A token may be used up or expired.
revoke_tokens() { # the prefix of noted tokens, ids
    notes=$1
    shift
    noted=$(decree get --prefix "$notes" --keys-only) || [ $? = 1 ]
    for id in "$@" $noted; do decree token revoke "${id##*/}" || [ $? = 4 ]; done
    decree del --prefix "$notes" || [ $? = 1 ]
}

# The removal offers a token with which the host could stay as an agent.
remove_member() { # name
    removal=$(decree member remove "$1" 2>&1) || { echo "$removal" && false; }
    offered=$(echo "$removal" | sed -n "s/.*--join '\?\(decree-[^ ']*\).*/\1/p")
    [ -z "$offered" ] || retry 30 decree token revoke "$offered"
}

# As after the removal of a member, the name keeps its groups, for a host with a fitting token.
vacate_name() { # name, its entry
    decree put "_decree/site/hosts/$1" "$2"
    decree user delete "host:$1" || [ $? = 4 ]
    decree role delete "host:$1" || [ $? = 4 ]
}

reports() { # name, group
    decree get "_decree/alive/$1" && decree get "_decree/hosts/$1" | grep -F "\"$2\""
}
