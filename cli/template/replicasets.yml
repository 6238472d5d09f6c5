# Apply it with `tonearm replicasets setup --bootstrap-vshard`.
router:
  instances: [router]
  roles: [failover-coordinator, app.roles.api]
s-1:
  instances: [s1-master, s1-replica]
  roles: [app.roles.storage]
  weight: 1
s-2:
  instances: [s2-master, s2-replica]
  roles: [app.roles.storage]
  weight: 1
