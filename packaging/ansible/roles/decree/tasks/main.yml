- name: Check the variables
  ansible.builtin.assert:
    that:
      - decree_packages is not string and decree_packages | length > 0
      - decree_packages | reject('search', '[.](deb|rpm)$') | list | length == 0
      - decree_token is match('decree-(agent|member|relay)-')
    fail_msg: >-
      Set decree_packages to a list of .deb or .rpm files, and decree_token to the last word of the
      output of decree token create.
    quiet: true

# The store's user must reach its options under any umask. An existing directory keeps its mode.
- name: Create the directories
  ansible.builtin.command:
    cmd: mkdir -m 755 {{ item }}
    creates: "{{ item }}"
  loop: [/etc/decree, /var/cache/decree]

# Without this file, the package would found a cluster. A token for members changes the role.
- name: Keep the store from starting before the join
  ansible.builtin.copy:
    dest: /etc/decree/decree.conf
    content: |
      # Options of the store and the agent on this host: see decree.conf(5).
      secure = yes
      user = decree
      role = agent
    mode: "0644"
    force: false

- name: Copy the packages
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /var/cache/decree/
    mode: "0644"
  loop: "{{ decree_packages }}"
  register: decree_copies

# In check mode a new package is not on the host. With "deb", the module does not wait for the lock of dpkg.
- name: Install the Debian packages
  ansible.builtin.apt:
    deb: /var/cache/decree/{{ item | basename }}
  loop: "{{ decree_packages | select('search', '[.]deb$') | list }}"
  register: decree_install
  until: decree_install is succeeded or decree_install | string is not search('(?i)[^a-z]lock')
  retries: "{{ decree_retries }}"
  delay: 5
  when: not (ansible_check_mode and decree_copies is changed)

- name: Install the RPM
  ansible.builtin.dnf:
    name: /var/cache/decree/{{ item | basename }}
    disable_gpg_check: true
    lock_timeout: "{{ decree_retries | int * 5 }}"
  loop: "{{ decree_packages | select('search', '[.]rpm$') | list }}"
  when: not (ansible_check_mode and decree_copies is changed)

# The token is in no command line, which all users of the host could see.
- name: Join the cluster
  ansible.builtin.shell:
    cmd: >-
      DECREE_JOIN=$(cat) /usr/sbin/decreed
      {{ '--role=agent' if decree_token is match('decree-agent-') else '' }}
      --services-from-store={{ 'yes' if decree_services_from_store | bool else 'no' }}
      {{ decree_flags | map('string') | map('quote') | join(' ') }}
    stdin: "{{ decree_token }}"
  no_log: true
  register: decree_join
  changed_when: decree_join.rc == 0 and 'has joined before' not in decree_join.stdout
  failed_when: false
  until: "'cannot reach the store' not in decree_join.stderr | default('')"
  retries: "{{ decree_retries }}"
  delay: 5
  ignore_errors: true # after the last try, the next task shows the reason

- name: Show why the host has not joined
  ansible.builtin.fail:
    msg: "{{ decree_join.stderr }}"
  when: decree_join.rc | default(0) != 0

# A member, or an agent with an expired token, keeps its options.
- name: Show what the join has left undone
  ansible.builtin.debug:
    msg: "{{ decree_join.stderr }}"
  when: "'decreed: ' in decree_join.stderr | default('')"
