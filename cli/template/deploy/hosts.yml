# An Ansible inventory. Each host lists its instances, with the options of instances.yml.
all:
  vars:
    replicasets:
      router:
        instances: [router]
        roles: [failover-coordinator, app.roles.api]
      s-1:
        instances: [s1-master, s1-replica]
        roles: [app.roles.storage]
        weight: 1
    failover:
      mode: stateful
      state_provider: stateboard
      stateboard_params:
        uri: a.example.com:4401
        password: "{{ stateboard_password }}"
  hosts:
    a.example.com:
      stateboard: { listen: "0.0.0.0:4401" }
      instances:
        router: { advertise_uri: "a.example.com:3301", http_port: 8081 }
    b.example.com:
      instances:
        s1-master: { advertise_uri: "b.example.com:3301", http_port: 8081 }
    c.example.com:
      instances:
        s1-replica: { advertise_uri: "c.example.com:3301", http_port: 8081 }
