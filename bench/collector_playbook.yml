# The roles base and collector for Ansible. bench/playbook.py gives each host its files, already rendered.
- hosts: all
  gather_facts: false
  tasks:
    - name: Mask the distribution's nginx
      ansible.builtin.systemd_service: {name: nginx, masked: true, state: stopped}
    - name: Check that the packages are installed
      ansible.builtin.command: "dpkg-query --show {{ packages | join(' ') }}"
      changed_when: false
    - name: Make the group that shares the spool
      ansible.builtin.group: {name: primetime-spool, system: true}
    - name: Make the users
      ansible.builtin.user: {name: "{{ item }}", system: true, home: /nonexistent, create_home: false}
      loop: [primetime-firewall, collector]
    - name: Make the folders
      ansible.builtin.file:
        {path: "{{ item.path }}", state: directory, owner: "{{ item.user }}", group: "{{ item.group }}", mode: "{{ item.mode }}"}
      loop: "{{ folders }}"
    - name: Write the files
      ansible.builtin.copy:
        src: "{{ rendered }}{{ item.path }}"
        dest: "{{ item.path }}"
        owner: "{{ item.user }}"
        group: "{{ item.group }}"
        mode: "{{ item.mode }}"
      loop: "{{ files }}"
      notify: changed files
    - ansible.builtin.meta: flush_handlers
    - name: Keep the services running
      ansible.builtin.systemd_service: {name: "{{ item }}", state: started, enabled: true}
      loop: [ssh, primetime-firewall, primetime-collector]
  handlers:
    - name: Apply the kernel settings
      ansible.builtin.command: /usr/lib/systemd/systemd-sysctl /etc/sysctl.d/60-primetime.conf
      listen: changed files
    - name: Read the units
      ansible.builtin.systemd_service: {daemon_reload: true}
      listen: changed files
    - name: Restart the services
      ansible.builtin.systemd_service: {name: "{{ item }}", state: restarted}
      loop: [systemd-journald, ssh, primetime-firewall, primetime-collector]
      listen: changed files
