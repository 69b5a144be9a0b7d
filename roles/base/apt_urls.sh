#!/bin/sh
# Prints the sources and proxies of apt that name a port, without their logins. apt's own tools take ten times as long.

print_lines_with_urls() {
    grep -i _proxy= /etc/environment
    cd /etc/apt || return
    grep -h :// sources.list sources.list.d/*.list sources.list.d/*.sources mirror*.* mirrors/* apt.conf apt.conf.d/*
}

comment='(^|\s)(#|//).*'
login='://[^/[:space:]]*@'
with_port='\w+://[^/[:space:]]+:[0-9]+'
print_lines_with_urls 2>/dev/null | sed -E "s,$comment,,; s,$login,://,g" | grep -oE "$with_port" || true
