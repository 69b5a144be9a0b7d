#!/bin/sh
# Prints why this host cannot take its work back, or nothing. fitness.py sets the variables.
# It compares the host with its own last converge, because the topology may have changed since. A service without a
# unit is of a role that was added during the maintenance.
# shellcheck disable=SC2154,SC2013,SC2016
title() { echo "$titles" | sed -n "s/^$1 //p"; }
unfit() {
    echo "$1"
    exit 0
}
[ -n "$(title "$running")" ] || unfit "it runs $running, which is not supported"
[ -s /etc/primetime/version ] || unfit "it has no roles yet"
converged=$(cat "$release_file" 2>/dev/null)
if [ "${converged:-$running}" != "$running" ]; then
    unfit "it runs $(title "$running"), but was converged for $(title "$converged")"
fi
installed=$(dpkg-query -W -f '${db:Status-Status} ${Package} ${Provides}\n' | grep ^installed | tr ',\n' '  ')
missing=''
for package in $(grep -sv '^#' "$packages_file"); do
    case $installed in *" $package "*) ;; *) missing="$missing, $package" ;; esac
done
[ -z "$missing" ] || unfit "it lacks packages of its roles:${missing#,}"
stopped=$(eval "$name_stopped") || unfit "the state of its services cannot be read"
[ "$stopped" = '""' ] || unfit "these do not run: $(echo "$stopped" | tr -d '"')"
