#!/bin/sh
# Prints the kernel's rules, the rules in the file $1, and the users that the file allows. The line $2 separates them.
rules=$1 separator=$2
exec 2>/dev/null
list='nft -s list table inet primetime; nft -s list table inet primetime_users'

sh -c "$list"
echo "$separator"
# To get the same form, the file is loaded into a network namespace that ends with this command.
unshare --net sh -c "nft -f \"\$0\"; $list" "$rules"
echo "$separator"
sed -n 's/^# allow //p' "$rules" | while read -r user port; do
    # shellcheck disable=SC2046  # a missing user leaves no leading space
    echo $(id -u "$user") . "$port"
done
exit 0
