# Installs or updates the application, one host at a time, and then sets up the cluster. From the project's folder:
#   ansible-playbook -i deploy/hosts.yml deploy/playbook.yml -e package=$PWD/PACKAGE.deb -e @SECRETS.yml
# SECRETS.yml sets cluster_cookie and stateboard_password. Encrypt it with ansible-vault.
- name: Install the application
  hosts: all
  become: true
  serial: 1
  vars:
    app: "{{ .Name }}"
    copied: "/var/cache/{{ package | basename }}"
    units: "{{ instances.keys() | map('regex_replace', '^', app + '@') | list }}"
  tasks:
    - name: Copy the package
      ansible.builtin.copy: { src: "{{ package }}", dest: "{{ copied }}", mode: "0644" }

    - name: Install the deb
      ansible.builtin.apt: { deb: "{{ copied }}" }
      when: package.endswith('.deb')
      register: deb

    - name: Install the rpm
      ansible.builtin.dnf: { name: "{{ copied }}", disable_gpg_check: true }
      when: package.endswith('.rpm')
      register: rpm

    - name: Write the options
      ansible.builtin.template:
        src: instances.yml.j2
        dest: /etc/tonearm/conf.d/{{ app }}.yml
        group: tonearm
        mode: "0640"
      diff: false
      register: options

    - name: Start or restart the units
      ansible.builtin.systemd:
        name: "{{ item }}"
        enabled: true
        state: "{{ 'restarted' if deb.changed or rpm.changed or options.changed else 'started' }}"
      loop: "{{ ([app + '-stateboard'] if stateboard is defined else []) + units }}"

    - name: Wait until each instance is ready, or is waiting to be joined
      ansible.builtin.uri:
        url: http://127.0.0.1:{{ item.http_port }}/admin/status
        url_username: admin
        url_password: "{{ cluster_cookie }}"
        force_basic_auth: true
      loop: "{{ instances.values() | list }}"
      register: status
      until: status.json.state | default('') in ['Unconfigured', 'RolesConfigured']
      retries: 300
      delay: 2

- name: Set up the cluster
  hosts: localhost
  gather_facts: false
  vars:
    app: "{{ .Name }}"
    instances: "{{ groups.all | map('extract', hostvars, 'instances') | list | combine }}"
  tasks:
    - name: Make a private folder
      ansible.builtin.tempfile: { state: directory }
      register: folder
      changed_when: false

    - block:
        - name: List the instances of all hosts
          ansible.builtin.template: { src: instances.yml.j2, dest: "{{ folder.path }}/instances.yml", mode: "0600" }
          diff: false
          changed_when: false

        - name: Describe the replica sets and failover
          ansible.builtin.copy:
            content: "{{ lookup('vars', item) | to_nice_yaml(sort_keys=false) }}"
            dest: "{{ folder.path }}/{{ item }}.yml"
            mode: "0600"
          loop: [replicasets, failover]
          diff: false
          changed_when: false

        # Without --run-dir, the commands would look for instances that `tonearm start` runs in the project.
        - name: Apply them
          ansible.builtin.command:
            cmd: >-
              npx --no tonearm {{ item }} --name {{ app }}
              --cfg {{ folder.path | quote }}/instances.yml --run-dir {{ folder.path | quote }}
            chdir: "{{ playbook_dir }}/.."
          loop:
            - replicasets setup --bootstrap-vshard --file {{ folder.path | quote }}/replicasets.yml
            - failover setup --file {{ folder.path | quote }}/failover.yml
      always:
        - name: Remove the folder
          ansible.builtin.file: { path: "{{ folder.path }}", state: absent }
          changed_when: false
