#!/bin/sh
# Starts nginx so that it follows the ready pods by DNS, which needs nginx 1.27.3 or newer. nginx does not read resolv.conf, and so
# has to be told the name server, and the whole name of the service.
set -eu
server=$(awk '$1 == "nameserver" { print $2; exit }' /etc/resolv.conf)
domain=$(awk '$1 == "search" { print $2; exit }' /etc/resolv.conf)
case $server in *:*) server="[$server]" ;; esac

# The first three pods stand in nginx.conf too, under addresses that never change. The weight keeps them from getting a double share.
# Where nginx.conf gives them weights of their own, it asks them in order, and that order stays.
if grep -q 'weight=' /config/nginx.conf; then weight=1; else weight=1000; fi
# After a failed lookup, nginx keeps the old list of pods for `resolver_timeout`, which is 30 s by default.
cat >/tmp/ready-pods.conf <<END
zone pods 256k;
resolver $server valid=2s;
resolver_timeout 2s;
server kassa-ready.$domain:8000 resolve weight=$weight max_fails=1 fail_timeout=1s;
END
echo 'server kassa:8000 backup max_fails=0;' >/tmp/any-pod.conf

# nginx exits if a name in its configuration does not resolve, as when a node starts nginx before the cluster's name server.
# Kubernetes would then wait longer before each restart. A container's first process ignores the signals that it does not trap.
trap 'exit 0' QUIT TERM
until said=$(nginx -t -q -e stderr -c /config/nginx.conf 2>&1); do
  echo "$said" >&2
  case $said in *'host not found'*) sleep 1 ;; *) exit 1 ;; esac
done
exec nginx -e stderr -c /config/nginx.conf
