# The demo in one container: as processes by default, on real hosts with --privileged. See docs/start/demo.md.
ARG BASE=docker.io/library/debian:12
FROM $BASE AS packages

RUN apt-get -qq update \
    && { DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends \
        ca-certificates git iproute2 mmdebstrap nftables openssh-client procps python3 systemd-container tini \
        >/tmp/apt.log 2>&1 || { cat /tmp/apt.log && false; }; } \
    && : >/etc/machine-id && rm -f /var/lib/dbus/machine-id /tmp/apt.log

# Debian's own Python is too old. This one is part of the image, so that no container fetches it again.
COPY bin/get-python /tmp/
RUN python=$(XDG_DATA_HOME=/usr/local/share sh /tmp/get-python) && ln -s "$python" /usr/local/bin/ && rm /tmp/get-python

FROM packages
COPY . /opt/primetime
RUN ln -s /opt/primetime/bin/primetime /usr/local/bin/primetime
# Mount a project folder here to show that project.
WORKDIR /project

# Hosts are overlays, and Linux refuses to keep their layers on the container's own overlay.
VOLUME /var/lib/primetime /root/.cache/primetime
EXPOSE 8300
ENTRYPOINT ["tini", "-sg", "--", "sh", "/opt/primetime/vm/container.sh"]
